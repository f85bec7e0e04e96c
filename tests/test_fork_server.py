"""Commands that the tests fork draw repeatable seeds."""

import pytest
from tests.control.suite.suite_command import SHORT, Suite
from tests.fork_server import pin_seeds


@pytest.mark.integration
def test_drawn_seeds_differ_between_commands_and_repeat_with_the_test(tmp_path):
    suite = Suite(tmp_path, SHORT + "matrix: {faults: [none]}")

    def drawn():
        suite.run("--time-budget", "0.000001")
        return suite.summary()["seed"]

    pin_seeds("a test")
    first, second = drawn(), drawn()
    pin_seeds("a test")
    assert drawn() == first != second
