"""What a test demands of its faults decides their coverage."""

import pytest

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import History
from labrys.checkers.run.coverage import Demands, FaultCoverage, Repetition

AT_FILE = {("kill", "file"): None}
WAITED = {"event": "file"}
MET = {"event": "file", "place": "rename log"}


def fault(number, kind, took_effect=True, at=None):
    return [
        FaultEvent(number, FaultStage.APPLIED, 1, kind, at=at or {}),
        FaultEvent(number, FaultStage.EVIDENCE, 2, kind, took_effect=took_effect),
    ]


def repeated(kills=1, **more):
    return Demands(repetition=Repetition({"kill": kills}, **more))


@pytest.mark.parametrize(
    ("demands", "kill", "has_paused", "verdict"),
    [
        (Demands(), {"took_effect": False}, True, "unknown"),
        (Demands(optional={"kill"}), {"took_effect": False}, True, "valid"),
        (Demands(optional={"kill"}), {"took_effect": False}, False, "unknown"),
        (Demands(optional={"kill", "pause"}), {"took_effect": False}, False, "unknown"),
        (Demands(events=AT_FILE), {"at": MET}, True, "valid"),
        (Demands(events=AT_FILE), {"at": WAITED}, True, "unknown"),
        (Demands(optional={"pause"}, events=AT_FILE), {"at": WAITED}, False, "unknown"),
        (repeated(), {"took_effect": False}, False, "valid"),
        (repeated(kills=2), {"took_effect": False}, False, "unknown"),
        (repeated(needs_places=True), {"took_effect": False, "at": MET}, False, "valid"),
        (repeated(needs_places=True), {"took_effect": False, "at": WAITED}, False, "unknown"),
        (repeated(needs_places=True), {"at": WAITED}, True, "unknown"),
        (repeated(crashes={"file": 1}), {"at": MET | {"role": "leader"}}, True, "valid"),
        (repeated(crashes={"file": 2}), {"at": MET | {"role": "leader"}}, True, "unknown"),
    ],
)
def test_a_fault_is_covered_as_far_as_the_test_demands(demands, kill, has_paused, verdict):
    faults = [*fault(1, "kill", **kill), *fault(2, "pause", has_paused)]
    result = FaultCoverage(demands).check(History([]), Evidence(faults, ("kill", "pause")))
    assert result.verdict == verdict
