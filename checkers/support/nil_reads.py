"""Judges a history of Jepsen for which nobody has said what a read of null means."""

from collections.abc import Callable

from msgspec.structs import replace

from labrys.checkers.verdict import Cause, CheckResult, Verdict


def under_both_readings(judge: Callable[[str], CheckResult]) -> CheckResult:
    """Return the verdict on which both values of `nil_read` agree, or else `unknown`."""
    strict = judge("absent")
    if strict.verdict is Verdict.VALID:
        return strict
    lenient = judge("any")
    if lenient.verdict is not Verdict.VALID:
        return lenient
    if strict.verdict is not Verdict.INVALID:
        return strict
    return replace(
        strict,
        verdict=Verdict.UNKNOWN,
        summary="invalid if a read of null found no value, but valid if it matches any value",
        hint="add --nil-read absent if null means not found, or --nil-read any if it says nothing",
        cause=Cause.UNSTATED,
    )
