"""Helpers for results that are `unknown`."""

from collections.abc import Iterable
from typing import Any

from labrys.checkers.budget import BudgetSpent
from labrys.checkers.verdict import Cause, CheckResult, Verdict


def main_cause(causes: Iterable[Cause | None]) -> Cause | None:
    """Return the cause that most suggests a bug, for a result that is made of several."""
    seen = set(causes)
    return next((cause for cause in Cause if cause in seen), None)


def at_limit(
    spent: BudgetSpent, summary: str = "", data: dict[str, Any] | None = None
) -> CheckResult:
    """Return the result of a check that has reached a limit."""
    summary = summary or f"reached {spent.limit}"
    return CheckResult(Verdict.UNKNOWN, summary, spent.hint, data=data or {}, cause=Cause.LIMIT)
