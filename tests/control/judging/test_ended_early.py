"""What is said of a run that ended at its first violation."""

import pytest

from labrys.checkers.counting.set_full import SetFull
from labrys.checkers.verdict import CheckResult, Finding, Verdict
from labrys.control.judging.judge import ended_early


@pytest.mark.parametrize(("kind", "is_told"), [("lost", True), ("duplicated", False)])
def test_what_was_lost_may_only_be_missing_in_stale_reads(kind: str, is_told: bool) -> None:
    finding = Finding("in any words", data={"anomaly": kind})
    result = CheckResult(Verdict.INVALID, "1 lost", hint="look", findings=(finding,))
    main = SetFull("linearizable")
    hint = ended_early({main.name: result}, main)[main.name].hint
    assert hint is not None
    assert hint.startswith("look")
    assert ("; the values reported as lost may still exist" in hint) is is_told
