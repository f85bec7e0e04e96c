"""A process may exit a few seconds after its disk was repaired."""

import pytest
from tests.control.sim.routine.notes_runs import notes_with, run_notes

from labrys.control.store.run_directory import RunDirectory

PLAN = "[{at_s: 0.3, hold_s: 0.5, kind: disk, options: {modes: [error], operations: [name]}}]"


@pytest.mark.nightly_cases("netns")
@pytest.mark.parametrize(
    "env",
    [
        pytest.param("sim", marks=pytest.mark.integration(needs="simulator")),
        pytest.param("netns", marks=pytest.mark.integration(needs=["netns", "fuse"])),
    ],
)
def test_it_is_restarted_before_the_heal(tmp_path, env):
    file = notes_with(tmp_path, "def data_dir(self, node): return f'{self.home(node)}/notes'")
    words = ("--time-limit", "7", "--fault-plan", PLAN)
    results, _ = run_notes(tmp_path, "stops-late", *words, system=file, env=env)
    (end,) = results["checkers"]["logs"]["data"]["ends"]
    assert (results["verdict"], end["how"]) == ("valid", "exit code 1")
    ops = RunDirectory(tmp_path / "runs/latest").read_history()
    assert [one for one in ops if ops.phase_of(one.call) == "main"][-1].is_ok
