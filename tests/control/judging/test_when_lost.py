"""What lost elements have in common: the moment of a fault at which they were acknowledged."""

from collections.abc import Sequence

import pytest

from labrys.checkers.by_key import LOST_AT
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.judging.rules.when_lost import with_time_of_loss

S = 1_000_000_000
LOST = (4.0, 4.5, 6.8)


def fault(number: int, kind: str, began_s: float, ended_s: float) -> list[FaultEvent]:
    return [
        FaultEvent(time=round(began_s * S), id=number, kind=kind, stage=FaultStage.APPLIED),
        FaultEvent(time=round(ended_s * S), id=number, kind=kind, stage=FaultStage.UNDONE),
    ]


def summary(faults: Sequence[FaultEvent], *, per_key: bool = False) -> str:
    """The summary of a checker that found the elements lost that were acknowledged at LOST."""
    ops, ends = [], []
    for number, second in enumerate(LOST):
        time = round(second * S)
        ops.append(Op(OpType.INVOKE, number, "add", value=number, time=time))
        ops.append(Op(OpType.OK, number, "add", value=number, time=time))
        ends.append(2 * number + 1)
    data = {"per_key": {"k0": {LOST_AT: ends[:1]}, "k1": {LOST_AT: ends[1:]}}}
    result = CheckResult(Verdict.INVALID, "3 lost", data=data if per_key else {LOST_AT: ends})
    return with_time_of_loss({"set-full": result}, History(ops), faults)["set-full"].summary


@pytest.mark.parametrize("per_key", [False, True])
def test_loss_during_one_kind_of_fault_is_timed_from_its_beginning(per_key: bool) -> None:
    said = (
        "3 lost; all 3 lost writes were acknowledged 0.0 to 2.8 s "
        "after the beginning of a partition fault"
    )
    assert summary(fault(1, "partition", 4.0, 9.0), per_key=per_key) == said


def test_loss_before_a_fault_is_timed_back_from_it() -> None:
    said = "3 lost; all 3 lost writes were acknowledged 0.2 to 3.0 s before a power fault"
    assert summary([*fault(1, "kill", 1, 2), *fault(2, "power", 7, 8)]) == said


def test_nothing_is_said_where_they_have_nothing_in_common() -> None:
    assert summary([*fault(1, "kill", 4, 4.2), *fault(2, "pause", 4.4, 9)]) == "3 lost"
    assert summary([]) == "3 lost"
