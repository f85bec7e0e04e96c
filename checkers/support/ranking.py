"""The order of a run's findings. Every command and every report leads with the first."""

from collections.abc import Mapping
from typing import Any, Final

from msgspec.structs import replace

from labrys.checkers import kinds
from labrys.checkers.run.errors import FAILED_ASSERT
from labrys.checkers.verdict import CheckResult, Finding, Verdict

_OTHERS: Final = "*"
_STRONGEST_FIRST: Final = (
    (kinds.VIOLATION,),  # It ended the run, so the other findings may be its consequences.
    (FAILED_ASSERT,),  # It says what is wrong in the user's own words.
    (kinds.LOST, kinds.DIVERGENCE, kinds.STATES_DIFFER, kinds.TWO_LEADERS),
    (_OTHERS,),
    (kinds.STALE, kinds.TOO_EARLY, kinds.CRASH, kinds.ASSERTION),
    (kinds.MISSING,),
    (kinds.NO_ORDER,),
    (kinds.NOT_RECOVERED, kinds.STALL, "unavailable"),  # These often follow from a crash.
    (kinds.STUCK_FOLLOWER, kinds.MEMBERS_DIFFER),
)
_STRENGTH: Final = {kind: rank for rank, alike in enumerate(_STRONGEST_FIRST) for kind in alike}
_DOUBTS: Final = ("undecided", "unproven", "too-deep", "checks-disagree", "unreadable-assertion")
"""The kinds of findings that say what a check could not judge."""


def ranked_findings(checkers: Mapping[str, CheckResult]) -> list[tuple[str, Finding]]:
    """Return the findings of the invalid checks, each after its checker, the most important first.

    A finding whose cause has been proved comes first, and then the strongest kind. Within a kind,
    the finding with the shortest proof comes first. Otherwise the findings keep their order.
    """
    found = [
        (name, finding)
        for name, check in checkers.items()
        if check.verdict is Verdict.INVALID
        for finding in check.findings
    ]
    first_of_kind: dict[tuple[str, str], int] = {}
    for place, (name, finding) in enumerate(found):
        first_of_kind.setdefault((name, finding.kind), place)

    def rank(pair: tuple[str, Finding]) -> tuple[int, ...]:
        name, finding = pair
        return (
            not convicts(checkers[name], finding),
            "needs" not in finding.data,
            _STRENGTH.get(finding.kind, _STRENGTH[_OTHERS]),
            first_of_kind[name, finding.kind],
            *_proof_size(finding.data),
        )

    return sorted(found, key=rank)


def in_ranked_order(checkers: Mapping[str, CheckResult]) -> dict[str, CheckResult]:
    """Return the results with the invalid checks and their findings in the order of their rank.

    The other checks keep their places.
    """
    findings: dict[str, list[Finding]] = {}
    for name, finding in ranked_findings(checkers):
        findings.setdefault(name, []).append(finding)
    invalid = [name for name, check in checkers.items() if check.verdict is Verdict.INVALID]
    moved = dict(zip(invalid, dict.fromkeys([*findings, *invalid]), strict=True))
    ranked = {name: replace(checkers[name], findings=(*own,)) for name, own in findings.items()}
    names = (moved.get(name, name) for name in checkers)
    return {name: ranked.get(name, checkers[name]) for name in names}


def convicts(check: CheckResult, finding: Finding) -> bool:
    """Whether a finding of an invalid check is a reason for its verdict."""
    forbidden = check.data.get("forbidden")
    return finding.kind not in _DOUBTS and (forbidden is None or finding.kind in forbidden)


def _proof_size(data: Mapping[str, Any]) -> tuple[bool, int, int]:
    """Return whether a finding lacks a valid order to show, its operations, and their distance."""

    def listed(name: str) -> list[Any]:
        return value if isinstance(value := data.get(name), list) else []

    window = [index for index in listed("window") if isinstance(index, int)]
    width = max(window, default=0) - min(window, default=0)
    return not listed("rejected"), len(listed("core")) + len(listed("cycle")), width
