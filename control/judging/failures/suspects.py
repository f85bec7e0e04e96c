"""Which unknown runs of a hunt or a suite point at the database.

Among many seeds some are always inconclusive: too few operations succeeded, a fault had no effect,
or a search reached its limit. That says nothing about the other seeds. Any other cause may be a
bug that could not be proven, so a cause counts unless it is listed here as harmless.
"""

from collections.abc import Mapping
from typing import Final

from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.run import evidence, liveness
from labrys.checkers.run.errors import UnhandledErrors
from labrys.checkers.run.stats import Stats
from labrys.checkers.verdict import Cause, CheckResult, Verdict
from labrys.control.store.results import Results

_HARMLESS: Final = frozenset(
    {Cause.LIMIT, Cause.FAULT_WITHOUT_EFFECT, Cause.NOTHING_TO_COMPARE, Cause.FOLLOWS_OTHERS}
)
_HARMLESS_IN_HISTORY: Final = frozenset({Cause.TOO_LITTLE, Cause.AMBIGUOUS})
"""Harmless if it is the operations that are too few or too ambiguous, rather than other facts."""
_EXCUSES: Final = frozenset({Cause.EXCUSED, Cause.UNSUPPORTED})


def unknown_checks(results: Results) -> dict[str, CheckResult]:
    """Return the unknown checks of a run, each with its cause."""
    checkers = results.checkers
    return {name: each for name, each in checkers.items() if each.verdict is Verdict.UNKNOWN}


def suspect_checks(results: Results) -> dict[str, CheckResult]:
    """Return the unknown checks of a run whose cause is not known to be harmless."""
    unknown = unknown_checks(results)
    failure = unknown.get(liveness.NAME) or unknown.get(LogPatterns.name)
    if results.interrupted or (failure is not None and failure.cause in _EXCUSES):
        # The other checkers lack only what a complete run of a healthy cluster would have shown.
        unknown = {name: unknown[name] for name in unknown.keys() & {UnhandledErrors.name}}
    items = results.data_of(evidence.NAME)
    of_history = {Stats.name, *items.get("checkers", {}).get("undecided", ())}
    # A user's further checker may look for an event, such as a snapshot, that not every seed has.
    main = next(iter(results.checkers), None)
    return {
        name: check
        for name, check in unknown.items()
        if check.cause not in _HARMLESS
        and not (name != main and check.cause is Cause.OTHER)
        and not (name in of_history and check.cause in _HARMLESS_IN_HISTORY)
    }


def is_harmless(results: Results) -> bool:
    """Whether a run is unknown for a reason that says nothing about the system."""
    is_unknown = results.verdict is Verdict.UNKNOWN and not results.interrupted
    return is_unknown and not suspect_checks(results)


def is_otherwise_valid(results: Results) -> bool:
    """Whether all checks of a run that have not found a failure are valid."""
    others = {each.verdict for each in results.checkers.values()} - {Verdict.INVALID}
    return others <= {Verdict.VALID} and not results.errors


def is_excused_outage(unknown: Mapping[str, CheckResult]) -> bool:
    """Whether the cluster did not recover, and a fault, the machine or the simulator excuses it."""
    return liveness.NAME in unknown and unknown[liveness.NAME].cause in _EXCUSES
