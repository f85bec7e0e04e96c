"""Chooses the lines at the end of a log that say why a process gave up."""

import re
from collections.abc import Sequence
from signal import Signals
from typing import Final

ABORTS: Final = (Signals.SIGABRT, Signals.SIGILL, Signals.SIGTRAP)
SEARCHED_LINES: Final = 500
"""How many of the last lines of a log `last_words` should get."""
_OF_STACK: Final = re.compile(
    r"\s|$|goroutine \d|created by |\[signal |#\d+ |at |stack (back)?trace|runtime stack:"
    r"|Traceback \(|exit status \d+$|\S+\(.*\)$",
    re.IGNORECASE,
)
_FATAL: Final = re.compile(r"\b(fatal|panic|panicked|critical|emerg)\b", re.IGNORECASE)
_ERROR: Final = re.compile(r"(error|exception)\b", re.IGNORECASE)
_OF_RUNTIME: Final = re.compile(
    r"^\s*what\(\): |^terminate called |\bterminating (due to|with) uncaught exception"
    r"|^(\w+\(\): |double free|corrupted )|^\*\*\* .* \*\*\*|^memory allocation of "
    r"|^fatal runtime error: |\bCheck failed: "
)
"""What C and C++ libraries and Rust print before they abort."""
_COMPLAINT: Final = re.compile(
    r"\b(fatal|critical|error|abort\w*|bug|corrupt\w*|fail\w*|cannot|unable|invalid|unexpected\w*"
    r"|unreachable|impossible|giving up)\b",
    re.IGNORECASE,
)


def reason_of_abort(last_lines: Sequence[str], signal: Signals | None) -> str | None:
    """Return the line that says why a process aborted, if one of its last lines does.

    Other threads may have logged anything just before, so an ordinary line is not a reason.
    """
    reasons = [line for line in last_lines if _OF_RUNTIME.search(line)]
    if signal in ABORTS:
        reasons = reasons or [line for line in last_lines[-1:] if _COMPLAINT.search(line)]
    elif signal is not Signals.SIGSEGV:  # `abort` ends process 1 of a container with it.
        return None
    return " ".join(reasons[-1].split()) if reasons else None


def last_words(log: Sequence[str], count: int) -> list[str]:
    """Return the last `count` lines, and before them the reason if they have displaced it.

    The reason is the line above the stack that they begin in, or else the last line about an error.
    """
    earlier, last = log[:-count], log[-count:]
    if not earlier:
        return [*last]
    outside = [place for place, line in enumerate(earlier) if not _OF_STACK.match(line)]
    reasons = outside[-1:] if _OF_STACK.match(last[0]) else []
    for sign in (_FATAL, _ERROR):
        if any(sign.search(line) and not _OF_STACK.match(line) for line in last):
            break
        if found := [place for place in outside if sign.search(earlier[place])]:
            reasons.append(found[-1])
            break
    shown = sorted({*reasons})
    is_apart = shown and shown[-1] < len(earlier) - 1
    return [*(earlier[place] for place in shown), *(["..."] if is_apart else []), *last]
