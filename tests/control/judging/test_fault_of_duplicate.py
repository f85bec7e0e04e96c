"""The headline of a duplicate names the fault during its write, not only those near its read."""

import pytest
from tests.checkers.test_headlines import first
from tests.checkers.test_named_writes import WRITES, history_of

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.judging.rules.in_force import with_faults


@pytest.mark.parametrize("pause_s", [2.1, 3.1])
@pytest.mark.parametrize("model", WRITES)
def test_a_pause_is_named_only_if_it_overlaps_the_write(model, pause_s):
    history = history_of(model, [1, 2, 3, [1, 2, 2, 3]], times_out=False)
    events = [
        FaultEvent(number, stage, round((at_s + after_s) * 1e9), kind, ("n2",))
        for number, (kind, at_s) in enumerate([("pause", pause_s), ("kill", 4.1)])
        for stage, after_s in ((FaultStage.APPLIED, 0), (FaultStage.UNDONE, 0.2))
    ]
    result = CheckResult(Verdict.INVALID, "", findings=(first(history, model),))
    (finding,) = with_faults({model: result}, history, events, lambda *_: None)[model].findings
    assert ("The fault during the write: pause n2" in finding.message) is (pause_s < 3)
