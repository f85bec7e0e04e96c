"""Many equal additions with unknown outcomes can take a number far from where it began."""

import pytest

from labrys.checkers.checker import Evidence, run_checker
from labrys.checkers.history import History
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.models.mixed import Mixed
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Verdict


@pytest.mark.parametrize("delta", [1, -1])
@pytest.mark.parametrize(("times", "verdict"), [(6, Verdict.VALID), (9, Verdict.INVALID)])
def test_a_sum_may_include_each_timed_out_addition_once(delta, times, verdict):
    ops = []
    for process in range(8):
        is_last = process == 7
        end = (OpType.OK, {"ok": times * delta}) if is_last else (OpType.INFO, ["k", delta])
        ops += [Op(OpType.INVOKE, process, "add", value=["k", delta])]
        ops += [Op(end[0], process, "add", value=end[1])]
    assert run_checker(Linearizable(Mixed()), History(ops), Evidence()).verdict is verdict
