"""Who sees first that something is wrong: the clients or the invariants."""

from pathlib import Path

import pytest

from labrys.checkers.checker import Limits
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.judging.first_seen import first_seen_by
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario

SPEC = resolve({"env": "sim", "seed": 1})
INVALID = CheckResult(Verdict.INVALID, "wrong")
BOTH = {"linearizable": INVALID, "raft": INVALID}
STALE = History(
    [
        Op(OpType.INVOKE, 0, "write", time=0, value=1, key="k"),
        Op(OpType.OK, 0, "write", time=10, value=1, key="k"),
        Op(OpType.INVOKE, 1, "read", time=20, key="k"),
        Op(OpType.OK, 1, "read", time=30, key="k"),
    ]
)


def test_a_read_that_ended_after_the_invariant_was_broken_came_second() -> None:
    seen = [first_seen_by(Scenario(SPEC), BOTH, STALE, at_ns, Limits()) for at_ns in (None, 30, 25)]
    assert seen == ["history", "history", "invariants"]


def test_what_only_one_of_them_sees() -> None:
    assert first_seen_by(Scenario(SPEC), {"raft": INVALID}, STALE, 30, Limits()) == "invariants"
    assert (
        first_seen_by(Scenario(SPEC), {"linearizable": INVALID}, STALE, None, Limits()) == "history"
    )
    assert first_seen_by(Scenario(SPEC), {"logs": INVALID}, STALE, None, Limits()) is None
    without = resolve({"env": "sim", "seed": 1, "no_invariants": True})
    assert (
        first_seen_by(Scenario(without), {"linearizable": INVALID}, STALE, None, Limits()) is None
    )


@pytest.mark.integration
def test_without_invariants_a_run_is_judged_by_what_clients_saw(tmp_path: Path) -> None:
    fields = {
        "env": "sim", "seed": 1, "nodes": 3, "bug": "early-ack", "time_limit": 3.0, "rate": 40.0,
        "faults": ["kill"], "fault_interval": 1.0,
    }  # fmt: skip
    found = {}
    for no_invariants in (False, True):
        outcome = run_test(
            resolve({**fields, "no_invariants": no_invariants}), tmp_path, RunOptions(draw=False)
        )
        found[no_invariants] = outcome.results.as_dict()
    assert found[False]["first_seen_by"] == "invariants"
    assert found[False]["duration_s"] < 3
    assert found[True]["duration_s"] > 3
    assert not {"raft", "agreement", "logs"} & found[True]["checkers"].keys()
    assert "--no-invariants" in found[True]["rerun"]
