"""`--availability`: the fraction of the operations that has to succeed."""

import json

import pytest
from tests.whole_runs import labrys

from labrys.checkers.checker import Evidence
from labrys.checkers.history import FINAL, MAIN, PHASE, History
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.run.availability import Availability
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.errors import UsageError
from labrys.control.scenario.resolve import resolve


def judged(least: float, *, main: str, final: str = "") -> CheckResult:
    """Judge operations with these outcomes; `open` never ends."""
    ops = []
    for phase, outcomes in ((MAIN, main), (FINAL, final)):
        ops.append(Op(OpType.INFO, NEMESIS, PHASE, time=0, value=phase))
        for outcome in outcomes.split():
            process = len(ops)
            ops.append(Op(OpType.INVOKE, process, "add", time=0, node="n2"))
            if outcome != "open":
                error = None if outcome == "ok" else "timeout"
                ops.append(Op(OpType(outcome), process, "add", time=0, error=error, node="n2"))
    return Availability(least).check(History(ops), Evidence())


@pytest.mark.parametrize("failure", ["fail", "info"])
def test_one_failure_breaks_total_availability(failure: str) -> None:
    (finding,) = judged(1, main=f"ok {failure} ok").findings
    assert finding.kind == "unavailable"
    assert finding.message == (
        "Unavailable: 2 of 3 operations were answered, but all must be; the first unanswered one "
        "is the add on n2 at 0.000 s (timeout)."
    )


def test_a_fraction_that_is_just_reached_is_enough() -> None:
    assert judged(0.7, main="ok " * 7 + "fail " * 3).verdict is Verdict.VALID
    assert judged(0.71, main="ok " * 7 + "fail " * 3).verdict is Verdict.INVALID


def test_final_reads_and_operations_without_an_end_do_not_count() -> None:
    assert judged(1, main="ok ok open", final="fail ok").verdict is Verdict.VALID


@pytest.mark.integration
def test_the_flag_convicts_a_run_and_its_check(tmp_path) -> None:
    test = "test --env sim --nodes 3 --workload set --faults kill:all --time-limit 4 --rate 20"
    test += f" --fault-interval 1 --seed 1 --availability total --runs-dir {tmp_path}"
    assert labrys(*test.split()).returncode == 1
    checked = json.loads(labrys("check", "--json", str(next(tmp_path.glob("*/latest")))).stdout)
    assert checked["checkers"]["availability"]["findings"][0]["kind"] == "unavailable"


@pytest.mark.parametrize("value", [-0.1, 2, float("nan"), "most"])
def test_anything_but_total_or_a_fraction_is_refused(value: object) -> None:
    with pytest.raises(UsageError, match=r"availability.*total"):
        resolve({"availability": value})
