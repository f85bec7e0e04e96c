"""Gives results of earlier releases the fields that these had only in words."""

from collections.abc import Iterable, Mapping
from typing import Any, Final

import msgspec

from labrys.checkers import kinds
from labrys.checkers.run.facts.evidence_cause import evidence_cause
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict

GUESSED_KIND: Final = "kind_is_guessed"
"""In the data of a finding that was stored without its kind. Its failure keeps its name."""
_KINDS: Final = {
    "Lost": kinds.LOST,
    "Stale read": kinds.STALE,
    "Read too early": kinds.TOO_EARLY,
    "Value that was never": kinds.UNWRITTEN,
    "No valid order": kinds.NO_ORDER,
    "Crash": kinds.CRASH,
    "Failed assertion": kinds.ASSERTION,
}
"""By how a message began."""
_VAGUE: Final = ("", "unexpected")
"""Anomalies of which only the message told more."""
_LIMIT_FLAGS: Final = ("--check-timeout", "--check-memory", "--moves")
_NOTHING_TO_COMPARE: Final = ("one node alone", "no log mentions a term")
_FLOOD_HINT: Final = "look for a loop that keeps writing output"
_BLAMES_CLIENT: Final = ("the client raised", "the answers have a wrong form")
_DAMAGED: Final = "files were damaged"


def migrated_checkers(
    checkers: Mapping[str, CheckResult], *, is_stored: bool = True
) -> dict[str, CheckResult]:
    """Return what the checkers concluded, with the kinds and causes that they did not name."""
    mark = {GUESSED_KIND: True} if is_stored else {}
    return {name: _migrated(result, name, mark) for name, result in checkers.items()}


def migrated_outage(stuck: dict[str, Any], liveness: CheckResult | None) -> dict[str, Any]:
    """Return the record of a cluster that did not recover, as today's release would store it."""
    if "lost" in stuck:
        return stuck
    doubts = [*stuck.get("doubts", ())]
    # Such a run did not record which damaged nodes were down, so any may have been the cause.
    if liveness is not None and _DAMAGED in liveness.data.get("doubts", ()):
        doubts.append(_DAMAGED)
    has_client_failed = any(doubt.startswith(_BLAMES_CLIENT) for doubt in doubts)
    return stuck | {"doubts": doubts, "lost": [], "has_client_failed": has_client_failed}


def with_reason(headline: str, refused: Iterable[tuple[int, str]]) -> str:
    """Add to a headline why its operation was `refused`, which once stood only in the data."""
    for op, reason in refused:
        if f": {op} " in headline:
            return f"{headline.replace(f': {op} ', f': op {op} ', 1)}: {reason}"
    return headline


def counted_operations(checkers: Mapping[str, CheckResult]) -> int | None:
    """Return how many operations a run had whose evidence does not say it; None if unknown."""
    if "stats" not in checkers or "phases" not in checkers["stats"].data:
        return None
    phases = checkers["stats"].data["phases"].values()
    return sum(sum(counts.values()) for of_phase in phases for counts in of_phase.values())


def _migrated(result: CheckResult, checker: str, mark: Mapping[str, bool]) -> CheckResult:
    was_vacuous = result.verdict is Verdict.UNKNOWN and result.summary.startswith("vacuous")
    result = msgspec.structs.replace(
        result,
        saw_too_little=result.saw_too_little or was_vacuous,
        findings=tuple(_with_kind(each, mark) for each in result.findings),
    )
    if result.verdict is Verdict.UNKNOWN and result.cause is None:
        return msgspec.structs.replace(result, cause=_cause(result, checker))
    return result


def _cause(result: CheckResult, checker: str) -> Cause:
    hint, data = result.hint or "", result.data
    if any(flag in hint for flag in _LIMIT_FLAGS):
        return Cause.LIMIT
    if hint.startswith(_FLOOD_HINT):
        return Cause.FLOOD
    if result.summary.endswith(_NOTHING_TO_COMPARE):
        return Cause.NOTHING_TO_COMPARE
    if result.findings and all(one.kind in ("undecided", "unproven") for one in result.findings):
        return Cause.AMBIGUOUS
    match checker:
        case "coverage":
            return Cause.FAULT_WITHOUT_EFFECT
        case "errors":
            return Cause.UNCHECKED_RESPONSES
        case "logs":
            return Cause.UNSUPPORTED
        case "stats":
            return Cause.NOT_SERVING if "never_works" in data else Cause.TOO_LITTLE
        case "evidence":
            return evidence_cause(data)
        case "liveness":
            blames = any(doubt.startswith(_BLAMES_CLIENT) for doubt in data.get("doubts", ()))
            return Cause.UNCHECKED_RESPONSES if blames else Cause.EXCUSED
    return Cause.TOO_LITTLE if result.saw_too_little else Cause.OTHER


def _with_kind(finding: Finding, mark: Mapping[str, bool]) -> Finding:
    if finding.kind in _VAGUE:
        for words, kind in _KINDS.items():
            if finding.message.startswith(words):
                return msgspec.structs.replace(finding, kind=kind, data={**finding.data, **mark})
    return finding
