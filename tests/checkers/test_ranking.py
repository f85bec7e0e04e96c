"""All commands put the findings of a run in one order."""

import pytest

from labrys.checkers.support.ranking import in_ranked_order, ranked_findings
from labrys.checkers.verdict import CheckResult, Finding, Verdict


def invalid(*findings: Finding, **data: object) -> CheckResult:
    return CheckResult(Verdict.INVALID, "wrong", findings=findings, data=data)


def finding(kind: str, **data: object) -> Finding:
    return Finding(kind, data=data, kind=kind)


@pytest.mark.parametrize(
    ("first", "second"),
    [
        (finding("violation"), finding("failed-assert")),
        (finding("failed-assert"), finding("lost")),
        (finding("lost"), finding("stale")),
        (finding("duplicated"), finding("missing")),
        (finding("crash"), finding("not-recovered")),
        (finding("stale", needs={}), finding("lost")),
        (finding("no-order"), finding("undecided")),
        (finding("stale", core=[1, 2]), finding("stale", core=[1, 2, 3])),
        (finding("stale", window=[5, 7]), finding("stale", window=[1, 4])),
    ],
)
def test_the_more_important_finding_comes_first(first: Finding, second: Finding) -> None:
    assert [each for _, each in ranked_findings({"a": invalid(second, first)})] == [first, second]


def test_an_anomaly_that_the_level_allows_comes_last() -> None:
    check = invalid(finding("lost"), finding("G1c"), forbidden=["G1c"])
    assert [each.kind for _, each in ranked_findings({"a": check})] == ["G1c", "lost"]


def test_only_invalid_checks_change_places_and_only_once() -> None:
    valid = CheckResult(Verdict.VALID, "fine")
    checkers = {"a": valid, "b": invalid(), "c": invalid(finding("stall")), "d": valid}
    ranked = in_ranked_order(checkers | {"e": invalid(finding("stale"), finding("lost"))})
    assert [*ranked] == ["a", "e", "c", "d", "b"]
    assert [each.kind for each in ranked["e"].findings] == ["lost", "stale"]
    assert [*in_ranked_order(ranked).items()] == [*ranked.items()]
