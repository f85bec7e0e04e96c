"""What a real run collects for its final phase, against reading the whole history again."""

from pathlib import Path
from typing import Any

import pytest
from tests.control.judging.test_long_run import RUNS

from labrys.checkers.fault import FaultEvent
from labrys.checkers.history import encode_op
from labrys.checkers.long.pairing import operations_of
from labrys.checkers.run.facts.after_heal import AfterHeal
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.run import lifecycle
from labrys.control.run.final.recap import Recap
from labrys.control.run.options import RunOptions
from labrys.control.run.steps.recording import Recording
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.stored import spec_of
from labrys.control.store.run_directory import RunDirectory
from labrys.workloads.final_writes import Past
from labrys.workloads.keyed_workload import last_used


def state(value: Any) -> Any:
    """Return the content of an object, with dictionaries in their order."""
    if isinstance(value, dict):
        return [(key, state(each)) for key, each in value.items()]
    return state(vars(value)) if hasattr(value, "__dict__") else value


@pytest.mark.parametrize("path", RUNS, ids=lambda path: path.parent.name)
def test_a_recap_knows_what_the_whole_history_says(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("labrys.control.run.final.recap._BATCH_LINES", 7)
    run = RunDirectory(path)
    scenario, history, faults = (
        Scenario(spec_of(run)),
        run.read_history(),
        read_ledger(run.ledger),
    )
    ledger: list[FaultEvent] = []
    recap = Recap(scenario, lambda: ledger)
    for op in history.ops:
        ledger[:] = [event for event in faults if event.time <= op.time]
        recap.see(encode_op(op) + b"\n")

    after = AfterHeal(faults, scenario.workload.has_no_effect, scenario.declared)
    for operation in operations_of(history.ops):
        after.see(operation, history.phases.of(operation.call))
    past = Past(scenario.workload, scenario.options)
    past.read(history.ops)
    assert recap.used_keys()[::-1] == last_used(history.ops)
    assert state(recap.after_heal()) == state(after)
    assert state(recap.past()) == state(past)


def test_a_recap_leaves_malformed_lines_to_the_check() -> None:
    recap = Recap(Scenario(resolve({"env": "sim"})), tuple)
    recap.see(b'{"type":"invoke","process":0,"f":"read","key":7}\n')
    recap.see(b'{"type":"nonsense"}\n')
    recap.see(b'{"type":"ok","process":1,"f":"read","key":"k"}\n')
    assert recap.used_keys() == ["7", "k"]


@pytest.mark.integration
def test_with_a_recap_the_same_final_phase_needs_no_history(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    spec = resolve({"env": "sim", "seed": 1, "nodes": 1, "time_limit": 1.0})

    def history() -> bytes:
        outcome = lifecycle.run_test(spec, tmp_path, RunOptions(say=print, draw=False))
        assert outcome.exit_code == 0
        return outcome.run.history.read_bytes()

    class AsOnRealNodes(Recording):
        def __init__(self, *arguments: Any) -> None:
            super().__init__(*arguments)
            self.recap = Recap(Scenario(spec), tuple)
            self._recorder._see_line = self.recap.see

        def so_far(self) -> Any:
            pytest.fail("the history was read again")

    expected = history()
    monkeypatch.setattr(lifecycle, "Recording", AsOnRealNodes)
    assert history() == expected
