"""Puts the answers for parts of a long history together: each has all operations of some keys."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import msgspec

from labrys.checkers.budget import BudgetSpent
from labrys.checkers.support.causes import at_limit
from labrys.checkers.verdict import CheckResult, Verdict, combine


def those_that_count(parts: Sequence[CheckResult]) -> Sequence[CheckResult]:
    """Return the answers that decide the verdict.

    It does not matter where too little was seen, if enough was seen elsewhere.
    """
    seen = [part for part in parts if not part.is_vacuous]
    verdict = combine(part.verdict for part in seen)
    return [part for part in seen if part.verdict is verdict] or parts


def stopped(so_far: CheckResult, spent: BudgetSpent) -> CheckResult:
    """Return the answer of a check that reached a limit before its last part."""
    if so_far.verdict in (Verdict.VALID, Verdict.UNKNOWN):
        return at_limit(spent)
    summary = f"{so_far.summary}; the rest was not judged: reached {spent.limit}"
    return msgspec.structs.replace(so_far, summary=summary)


def summed(figures: Iterable[Mapping[str, Any]]) -> dict[str, Any]:
    """Return figures as one: numbers are added, lists joined and objects united."""
    total: dict[str, Any] = {}
    for one in figures:
        for name, value in one.items():
            known = total.get(name)
            if known is None:
                total[name] = value
            else:
                total[name] = known | value if isinstance(value, dict) else known + value
    return total


def hints(some: Iterable[str | None]) -> str | None:
    """Return all hints as one."""
    return "; ".join(dict.fromkeys(filter(None, some))) or None
