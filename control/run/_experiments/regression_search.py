"""After a regression test has played its exact steps, it searches their variations for the bug."""

import time
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import msgspec

from labrys.checkers.run.coverage import FaultCoverage
from labrys.checkers.text import counted
from labrys.checkers.verdict import Verdict
from labrys.control.environments._backends.table import backend_of
from labrys.control.errors import EXIT_INTERRUPTED, UsageError
from labrys.control.interruption import Interruption
from labrys.control.judging._failures.known_bugs import accepted, known_bugs
from labrys.control.judging._failures.names import sentences_of
from labrys.control.judging._failures.suspects import is_harmless
from labrys.control.report import text
from labrys.control.report.page import write_report
from labrys.control.run._experiments.variations import variations_of
from labrys.control.run.lifecycle import Outcome, run_test
from labrys.control.spec.spec import Spec

_ALWAYS: Final = 3
"""This number of variations is played on every machine, however long it takes."""
SEARCH_S: Final = 3.0
"""Further variations begin only within this time."""


def searched_around(
    exact: Outcome,
    spec: Spec,
    runs_dir: Path,
    interruption: Interruption,
    say: Callable[[str], None],
) -> Outcome:
    """Return the run that decides a test, given the run of its `exact` steps.

    For a simulated regression test, that is the first variation that fails. If none does, and the
    steps no longer fit the program, a wide variation passes in their place.
    """
    if not spec.regression:
        return exact
    is_missed = is_harmless(exact.results)
    has_passed = exact.results["verdict"] == Verdict.VALID and not exact.results["interrupted"]
    if not (has_passed or is_missed):
        return exact
    if not backend_of(spec.env).is_simulated:
        say("regression: only the exact steps were played; --env sim also searches around them")
        return exact
    if is_missed:
        say(f"regression: the exact steps prove nothing: {text.reason(exact.results)}")
    known, until_s = known_bugs(), time.monotonic() + SEARCH_S
    decisive, played = exact, 0
    for variation in variations_of(spec):
        if played >= _ALWAYS and time.monotonic() > until_s:
            break
        outcome = _played(variation, runs_dir, interruption, to_the_end=bool(known))
        if outcome is None:
            continue
        played += 1
        if _has_new_bug(outcome.results, known):
            say(f"regression: the exact steps did not fail, but variation {played} does")
            return _instead_of(decisive, outcome)
        if is_missed and decisive is exact and _can_stand_in(variation, outcome.results, spec):
            decisive = _instead_of(exact, outcome)
            continue
        if outcome.results["verdict"] == Verdict.ERROR:
            say(f"regression: variation {played} has no verdict: {text.reason(outcome.results)}")
        outcome.run.remove()
        if interruption.count:
            results = {**decisive.results, "verdict": Verdict.UNKNOWN.value, "interrupted": True}
            return msgspec.structs.replace(decisive, results=results, exit_code=EXIT_INTERRUPTED)
    say(f"regression: no failure in {counted(played, 'variation')} of these steps")
    return decisive


def _played(
    spec: Spec, runs_dir: Path, interruption: Interruption, *, to_the_end: bool
) -> Outcome | None:
    """Run a variation. Returns None if the system refuses its faults."""
    if not interruption.count:
        interruption.asked.clear()  # a run that ends at a violation sets it
    try:
        return run_test(
            spec,
            runs_dir,
            interruption=interruption,
            say=lambda line: None,
            keep=lambda verdict: True,
            draw=False,
            to_the_end=to_the_end,
        )
    except UsageError:
        return None


def _has_new_bug(results: Mapping[str, Any], known: Collection[str]) -> bool:
    failures = sentences_of(results)
    return len(accepted(failures, known)) < len(failures)


def _can_stand_in(variation: Spec, results: Mapping[str, Any], spec: Spec) -> bool:
    """Whether a wide variation has passed, and its faults have met events as those of `spec` do."""
    if variation.regression or results["verdict"] != Verdict.VALID or results["interrupted"]:
        return False
    events = results["checkers"][FaultCoverage.name].get("data", {}).get("events", ())
    aimed = {fault.kind for fault in spec.fault_plan if "at" in (fault.plan or {})}
    return aimed <= {each["kind"] for each in events if each["came"]}


def _instead_of(old: Outcome, new: Outcome) -> Outcome:
    if old.run.path.exists():
        old.run.remove()
    with suppress(Exception):  # an error in the report never changes a verdict
        write_report(new.run.path)
    return new
