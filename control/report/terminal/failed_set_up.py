"""A run whose set-up failed has one thing to say: that error.

Its checkers had no operation to look at. That they saw too little, and that a longer run might
help, would only mislead.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final

from labrys.checkers.verdict import CheckResult, Verdict

_STEP: Final = "set-up"
"""The name of the step, with which its errors begin."""
_FAILED: Final = f"{_STEP} failed"
_AGAIN: Final = "beginning again"


def as_sentence(error: str) -> str | None:
    """Return an error of a run as its cause; None if it is not of the set-up."""
    step, _, reason = error.partition(": ")
    return f"The {_FAILED}: {reason}" if step == _STEP else None


def worth_showing(
    checkers: Mapping[str, CheckResult], errors: Iterable[Any]
) -> dict[str, CheckResult]:
    """Return the checkers; after a failed set-up only those that found something."""
    has_failed = any(as_sentence(str(error)) for error in errors)
    found = (Verdict.INVALID, Verdict.ERROR)
    return {name: one for name, one in checkers.items() if not has_failed or one.verdict in found}


def leaving_error_to_verdict(say: Callable[[str], None]) -> Callable[[str], None]:
    """Return how to print the progress of a run without the error of its set-up.

    If the run begins again, no verdict will have that error, and it is printed then.
    """
    held: list[str] = []

    def shorter(line: str) -> None:
        if line.startswith(f"{_FAILED}: "):
            held.append(line)
            return
        if held and _AGAIN in line:
            say(held.pop())
        say(line)

    return shorter
