"""What the numbers of messages mean for a verdict."""

import pytest

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import FINAL, MAIN, PHASE, History
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.logs.marks import ENDED, STARTED, UNKNOWN_CALL
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.run.coverage import FaultCoverage
from labrys.checkers.run.errors import UnhandledErrors
from labrys.checkers.run.messages import Counts, Messages
from labrys.control.judging.demands import demands_of
from labrys.control.spec.spec import Spec


def history(**operations):
    events = []
    for phase, count in operations.items():
        events.append((OpType.INFO, NEMESIS, PHASE, phase))
        events += [(kind, 0, "read", None) for kind in (OpType.INVOKE, OpType.OK)] * count
    return History([Op(*event[:3], at, at, value=event[3]) for at, event in enumerate(events)])


def judged(counts, per_op_max=None, main=10):
    logs = {"n0": [f"half a line{counts.line()}"], "n1": [Counts().line()]}
    return Messages(per_op_max).check(history(**{MAIN: main, FINAL: 90}), Evidence(logs=logs))


@pytest.mark.parametrize(("most", "verdict"), [(None, "valid"), (3, "valid"), (2.9, "invalid")])
def test_the_limit_is_for_nodes_and_services_by_operation_of_the_main_phase(most, verdict):
    result = judged(Counts(nodes=20, services=10, clients=1000), most)
    assert (result.verdict, result.data["per_op"]) == (verdict, 3)


def test_a_limit_that_could_not_be_checked_is_unknown():
    assert judged(Counts(nodes=20), 100, main=0).verdict == "unknown"
    logs = {"n0": [Counts().line()], "n1": ["killed with labrys"]}
    assert Messages().check(history(main=1), Evidence(logs=logs)).verdict == "unknown"


@pytest.mark.parametrize(
    ("kind", "stage", "counts", "verdict"),
    [
        ("partition", FaultStage.APPLIED, Counts(nodes=5, services=9), "valid"),
        ("duplicate", FaultStage.APPLIED, Counts(), "valid"),
        ("partition", FaultStage.APPLIED, Counts(nodes=5, since_fault=1), "unknown"),
        ("partition", FaultStage.PLANNED, Counts(), "unknown"),
        ("answers", FaultStage.APPLIED, Counts(), "unknown"),
        ("kill", FaultStage.APPLIED, Counts(), "unknown"),
    ],
)
def test_only_a_fault_between_silent_nodes_needs_no_effect(kind, stage, counts, verdict):
    faults = [FaultEvent(id=1, time=1, stage=stage, kind=kind)]
    coverage = FaultCoverage(demands_of(Spec(faults=[kind]), None))

    def verdict_with(**logs):
        return coverage.check(History([]), Evidence(faults, (kind,), logs)).verdict

    assert verdict_with(n0=[f"half a line{counts.line()}"], n1=[Counts().line()]) == verdict
    assert verdict_with(n0=[counts.line()], n1=["not counted"]) == verdict_with() == "unknown"


def test_a_crash_after_an_unknown_call_names_no_environment_that_is_refused():
    log = [STARTED, f"{UNKNOWN_CALL} 425", f"{ENDED}: life=1 code=139 age_ms=2130"]
    result = LogPatterns().check(history(main=1), Evidence(logs={"n0": log}))
    assert (result.verdict, result.hint.rpartition("; ")[2]) == (
        "unknown",
        "test it on real processes",
    )


@pytest.mark.parametrize(("successes", "hint"), [(0, "op 2 ended with timeout: why"), (1, None)])
def test_why_nothing_has_succeeded_is_said_beside_the_verdict(successes, hint):
    ops = [*history(main=successes).ops]
    for kind, error in ((OpType.INVOKE, None), (OpType.INFO, ["timeout", "why"])):
        ops.append(Op(kind, 0, "write", len(ops), len(ops), error=error))
    assert UnhandledErrors().check(History(ops), Evidence()).hint == hint
