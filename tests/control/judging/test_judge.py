"""Which checkers a run gets, beyond those that every run has."""

from typing import Any

import pytest
from msgspec import structs

from labrys.checkers.checker import Limits
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import FINAL, HEAL, MAIN, PHASE, History
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Verdict
from labrys.control.errors import UsageError
from labrys.control.judging.judge import judge_run
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario

ONE, OTHER = {"applied": 5, "state_hash": "x"}, {"applied": 5, "state_hash": "y"}


WRITE = (
    Op(OpType.INVOKE, 0, "write", value=1, key="k0", time=1, index=1),
    Op(OpType.INFO, 0, "write", value=1, key="k0", time=2, index=2),
)
MAIN_MARK = Op(OpType.INFO, "nemesis", PHASE, value=MAIN, time=0, index=0)
APPLIED = FaultEvent(1, FaultStage.APPLIED, 0, "kill")


@pytest.mark.parametrize(
    ("ops", "faults", "stats", "coverage"),
    [
        (WRITE, [APPLIED], Verdict.VALID, Verdict.VALID),
        ((), [APPLIED], Verdict.UNKNOWN, Verdict.VALID),
        (WRITE, [], Verdict.VALID, Verdict.UNKNOWN),
    ],
)
def test_a_regression_test_needs_only_what_the_failure_needed(
    ops: tuple[Op, ...], faults: list[FaultEvent], stats: Verdict, coverage: Verdict
) -> None:
    fields = {
        "env": "netns", "seed": 1, "fault_plan": [{"at_s": 0, "hold_s": 1, "kind": "kill"}],
        "operations": [{"at_s": 0, "worker": 0, "f": "write", "key": "k0", "value": 1}],
    }  # fmt: skip
    verdicts = {}
    for regression in (True, False):
        results = judge_run(
            Scenario(resolve({**fields, "regression": regression})), History([MAIN_MARK, *ops]),
            faults=faults, logs={}, end_states={}, budget=Limits(),
        )  # fmt: skip
        verdicts[regression] = [results[name].verdict for name in ("stats", "coverage")]
        assert results["availability"].verdict is Verdict.UNKNOWN
    assert verdicts == {True: [stats, coverage], False: [Verdict.UNKNOWN] * 2}
    with pytest.raises(UsageError, match="--regression: needs the steps of a failed run"):
        resolve({"regression": True})


@pytest.mark.parametrize(
    ("workload", "change", "read", "empty"),
    [("set", "add", "read", []), ("queue", "enqueue", "dequeue", None)],
)
@pytest.mark.parametrize(
    ("answer", "verdict"), [(OpType.OK, Verdict.VALID), (OpType.INFO, Verdict.UNKNOWN)]
)
def test_a_regression_test_is_valid_if_the_change_is_refused_and_reads_are_answered(
    workload: str, change: str, read: str, empty: Any, answer: OpType, verdict: Verdict
) -> None:
    spec = resolve(
        {
            "env": "netns", "seed": 1, "workload": workload, "regression": True,
            "operations": [{"at_s": 0, "worker": 0, "f": change, "key": "k0", "value": 1}],
        }
    )  # fmt: skip
    ops = [
        MAIN_MARK,
        Op(OpType.INVOKE, 0, change, value=1, key="k0", time=1),
        Op(OpType.FAIL, 0, change, value=1, key="k0", time=2, error="no-primary"),
        Op(OpType.INFO, "nemesis", PHASE, value=HEAL, time=3),
        Op(OpType.INFO, "nemesis", PHASE, value=FINAL, time=4),
        Op(OpType.INVOKE, 0, read, key="k0", time=5),
        Op(answer, 0, read, value=empty, key="k0", time=6),
    ]
    history = History(structs.replace(op, index=index) for index, op in enumerate(ops))
    results = judge_run(Scenario(spec), history, faults=(), logs={}, end_states={}, budget=Limits())
    assert next(iter(results.values())).verdict is verdict


@pytest.mark.parametrize(
    ("states", "fields", "verdict"),
    [
        ({"n1": ONE, "n2": OTHER}, {}, Verdict.INVALID),
        ({"n1": ONE, "n2": ONE}, {}, Verdict.VALID),
        ({"n1": ONE, "n2": None}, {}, Verdict.UNKNOWN),
        ({"n1": ONE}, {}, None),  # one alone cannot disagree
        ({}, {}, None),  # as in runs of older releases
        ({"n1": ONE, "n2": OTHER}, {"no_invariants": True}, None),
    ],
)
def test_nodes_that_say_what_they_hold_are_compared(
    states: dict[str, Any], fields: dict[str, Any], verdict: Verdict | None
) -> None:
    spec = resolve({"env": "netns", "system": "etcd", "seed": 1, **fields})
    results = judge_run(
        Scenario(spec), History([]), faults=(), logs={}, end_states=states, budget=Limits()
    )
    found = results.get("agreement")
    assert (found.verdict if found else None) is verdict
