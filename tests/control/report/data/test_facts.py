"""The facts of a finding are in the order in which they happened."""

import pytest

from labrys.checkers.verdict import Finding
from labrys.control.report.data.facts import facts
from labrys.control.report.data.operations import Timeline
from labrys.control.store.timed_logs import NodeLog


@pytest.mark.parametrize(("arrived_ns", "logged_us"), [(4_000, 4), (9_000, 5)])
def test_last_words_come_before_the_exit_even_if_they_arrive_late(arrived_ns, logged_us):
    crash = Finding("n1 crashed", data={"node": "n1", "line": 1, "ended_ns": 5_000})
    told = facts(crash, Timeline(()), [], [NodeLog("n1", ((arrived_ns, "no room"),))])
    assert [(fact.says, fact.at) for fact in told] == [("logged", logged_us), ("exited", 5)]
