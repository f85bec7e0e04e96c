"""Which unknown runs of a hunt point at the database.

Among many seeds some are always inconclusive: too few operations succeeded, a fault had no effect,
or a search reached its limit. That says nothing about the other seeds. Any other reason may be a
bug that could not be proven, so a reason counts unless it is listed here as harmless.
"""

from collections.abc import Mapping
from typing import Any, Final

import msgspec

from labrys.checkers.run import evidence, liveness
from labrys.checkers.run.coverage import FaultCoverage
from labrys.checkers.run.errors import UnhandledErrors
from labrys.checkers.run.logs import LogPatterns
from labrys.checkers.run.stats import Stats
from labrys.checkers.verdict import CheckResult, Verdict

_LIMITS: Final = ("--check-timeout", "--check-memory", "--moves")
"""The hint of a check that has reached a limit names the flag that raises it."""
_NOTHING_TO_COMPARE: Final = ("one node alone", "no log mentions a term")
"""How the checkers of replicas end their summary if the set-up gives them nothing to compare."""
_OPEN_KEYS: Final = frozenset({"undecided", "unproven"})
_REPEATED_ITEMS: Final = frozenset({"whole", "ends", "faults", "checkers"})
"""The items of the evidence that only repeat what another checker says."""
_BLAMES_CLIENT: Final = ("the client raised", "the answers have a wrong form")
"""These doubts about a recovery are suspect themselves: the responses may have been corrupt."""


def suspect_checks(results: Mapping[str, Any]) -> dict[str, CheckResult]:
    """Return the unknown checks of a run whose reason is not known to be harmless."""
    checkers = msgspec.convert(results["checkers"], dict[str, CheckResult])
    unknown = {name: each for name, each in checkers.items() if each.verdict is Verdict.UNKNOWN}
    if results["interrupted"] or _is_excused(unknown):
        # The other checkers lack only what a complete run of a healthy cluster would have shown.
        unknown = {name: unknown[name] for name in unknown.keys() & {UnhandledErrors.name}}
    items = checkers[evidence.NAME].data if evidence.NAME in checkers else {}
    of_history = items.get("checkers", {}).get("undecided", ())
    return {
        name: check
        for name, check in unknown.items()
        if not (_is_harmless(name, check) or (name in of_history and _saw_too_little(check)))
    }


def _is_excused(unknown: Mapping[str, CheckResult]) -> bool:
    """Whether a fault, the machine or the simulation may have broken even a correct cluster."""
    recovery = unknown.get(liveness.NAME)
    if recovery is None:
        return LogPatterns.name in unknown
    return not any(doubt.startswith(_BLAMES_CLIENT) for doubt in recovery.data.get("doubts", ()))


def _is_harmless(name: str, check: CheckResult) -> bool:
    if name == FaultCoverage.name or any(flag in (check.hint or "") for flag in _LIMITS):
        return True
    if check.summary.endswith(_NOTHING_TO_COMPARE):
        return True
    if name == Stats.name:
        return "never_works" not in check.data
    if name == evidence.NAME:
        if any(facts.get("was_given_up") for facts in check.data.values()):
            return False  # a cluster that is stuck often recovers when the next fault is undone
        missing = {item for item, facts in check.data.items() if facts["holds"] is False}
        return missing <= _REPEATED_ITEMS and "unusable" not in check.data["checkers"]
    return False


def _saw_too_little(check: CheckResult) -> bool:
    """Whether a checker of the data had too few, or too ambiguous, operations to judge."""
    kinds = {finding.kind for finding in check.findings}
    return check.is_vacuous or bool(kinds and kinds <= _OPEN_KEYS)
