"""Does not convict a store for preloaded keys that were old enough to expire."""

from msgspec.structs import replace

from labrys.checkers.history import History
from labrys.checkers.run.preload import NAME, PreloadChecker, preloaded_in
from labrys.checkers.verdict import Cause, Verdict
from labrys.control.judging.rules.expiry import HINT
from labrys.control.judging.rules.facts import Facts, Results


def excuse_expiry(results: Results, facts: Facts) -> Results:
    """Accept their loss after a stated lifetime, and ask for one if much time has passed."""
    if not facts.spec.preload or facts.lifetimes is None:
        return results
    loaded, lifetimes = preloaded_in(results), facts.lifetimes
    are_gone = {one.found for one in loaded.mismatches} == {None}
    if not (are_gone and lifetimes.is_too_old(loaded.began_ns, loaded.read_ns or 0)):
        return results
    result = PreloadChecker(replace(loaded, mismatches=())).check(History(()), facts.evidence)
    if result.verdict is Verdict.VALID and lifetimes.is_stated:
        result = replace(result, summary="not checked: the writes were older than keeps_data_s")
    elif result.verdict is Verdict.VALID:
        summary = "preloaded keys are gone, but they may have expired"
        result = replace(
            result, verdict=Verdict.UNKNOWN, summary=summary, hint=HINT, cause=Cause.UNSTATED
        )
    return results | {NAME: replace(result, data=results[NAME].data)}
