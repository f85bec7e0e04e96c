"""Every supervisor does the same to a program."""

import pytest
from tests.matrix.table import marks_of

from labrys.control.environments.process import State
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario
from labrys.control.store.run_directory import RunDirectory
from labrys.control.testing.nodes import StagedNodes


@pytest.mark.parametrize("flaw", ["none"])
@pytest.mark.parametrize(
    "place",
    [
        *(pytest.param(each, marks=marks_of(each)) for each in ("docker", "compose", "sim")),
        pytest.param("image", marks=[*marks_of("image"), pytest.mark.nightly]),  # as in compose
    ],
)
def test_a_program_of_the_user(store_fields, tmp_path):
    assert first_lines_of_a_new_life(store_fields, tmp_path) == ("n1 has 0 lists",)


@pytest.mark.integration
def test_the_simulated_engine_of_raftkv(tmp_path):
    lines = first_lines_of_a_new_life({"env": "sim", "nodes": 3}, tmp_path)
    assert sum("event=start" in line for line in lines) == 1


def first_lines_of_a_new_life(fields, folder):
    """Take n1 through all states, each step twice; return what it logs after its second start."""
    nodes = StagedNodes(
        Scenario(resolve({**fields, "faults": ["partition"]})), RunDirectory(folder), print
    )
    system = nodes.stage.system

    def assert_leads_to(state, *steps):
        for step in steps * 2:
            step("n1")
            assert system.state("n1") is state, step

    try:
        nodes.begin()
        assert_leads_to(State.RUNNING, system.start, system.resume)
        assert_leads_to(State.STOPPED, nodes.pause, system.start)
        # Unlike `system.kill`, this keeps labrys from restarting a program that may exit by itself.
        assert_leads_to(State.DEAD, nodes.kill, system.pause, system.resume, system.stop)
        nodes.sleep(1.5)
        assert system.state("n1") is State.DEAD
        end = system.log_end("n1")
        assert_leads_to(State.RUNNING, system.start)
        nodes.await_healthy()
        assert_leads_to(State.DEAD, system.stop)
        lines = system.log_since("n1", end)
        assert system.log_tail("n1", 1) == lines[-1:]
    finally:
        nodes.end()
    assert "ended by itself" not in (folder / "nodes/n1/log").read_text()
    return lines
