"""A run has its own stop, and only reads its caller's `Interruption`."""

import pytest

from labrys.checkers.history import FINAL
from labrys.control.base.interruption import Interruption
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.run.steps.stop import Reason, Stop
from labrys.control.scenario.resolve import resolve

TEST = {"env": "sim", "nodes": 3, "faults": [], "time_limit": 1, "rate": 100, "seed": 3}


def run(tmp_path, interruption, fields=None, **arguments):
    spec = resolve(TEST | (fields or {}))
    return run_test(
        spec, tmp_path, RunOptions(interruption=interruption, say=print, draw=False, **arguments)
    )


def test_withdrawing_one_reason_leaves_the_others():
    interruption = Interruption()
    stop = Stop(interruption)
    stop.request(Reason.VIOLATION, "first")
    stop.request(Reason.VIOLATION, "second")
    stop.request(Reason.FULL_DISK)
    stop.withdraw(Reason.VIOLATION)
    assert stop.is_set()
    stop.withdraw(Reason.FULL_DISK)
    assert not stop.is_set()
    assert stop.detail(Reason.VIOLATION) == "first"
    assert not interruption.asked.is_set()
    interruption.asked.set()
    assert stop.is_set()


@pytest.mark.integration
@pytest.mark.parametrize("no_invariants", [False, True])
def test_a_run_that_stops_at_a_bug_does_not_stop_the_next_one(tmp_path, no_invariants):
    interruption = Interruption()
    bug = {"bug": "ack-on-forward", "no_invariants": no_invariants, "time_limit": 5}
    first = run(tmp_path, interruption, bug, to_the_end=False)
    assert first.results.verdict == "invalid"
    assert all(op.time < 5e9 for op in first.run.read_history().ops)
    assert not interruption.asked.is_set()
    assert run(tmp_path, interruption).results.verdict == "valid"


@pytest.mark.integration
def test_the_caller_ends_a_run_by_setting_its_interruption(tmp_path):
    interruption = Interruption()

    def watch(op):
        if op.index == 20:
            interruption.asked.set()

    history = run(tmp_path, interruption, watch=watch).run.read_history()
    assert len(history.operations) < 25
    assert FINAL not in history.phases.began_ns
    assert interruption.asked.is_set()
