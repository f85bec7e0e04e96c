"""Ends a check that is past its time limit, whatever it is doing.

Checkers poll their budget and stop by themselves, with what they know. This is for all that does
not: reading, a model of the user's, an explanation.
"""

import signal
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType
from typing import Final

from labrys.checkers.budget import Overdue
from labrys.checkers.verdict import Cause, CheckResult, Verdict

_GRACE_S: Final = 0.5
"""For a checker to stop by itself, and once more to tell a violation without its explanation."""
_AT_ONCE_S: Final = 0.001


@contextmanager
def deadline(seconds: float) -> Iterator[None]:
    """Raise `Overdue` in this block shortly after so many seconds. Only in the main thread."""
    if seconds <= -_GRACE_S:
        raise Overdue
    theirs_s, interval_s = signal.getitimer(signal.ITIMER_REAL)
    is_main = threading.current_thread() is threading.main_thread()
    if not is_main or 0 < theirs_s <= seconds + _GRACE_S or seconds > threading.TIMEOUT_MAX / 2:
        yield  # another alarm comes first, or this one never
        return
    has_rung = False

    def ring(number: int, frame: FrameType | None) -> None:
        nonlocal has_rung
        if not has_rung:
            has_rung = True
            signal.setitimer(signal.ITIMER_REAL, _GRACE_S)
        raise Overdue

    began = time.monotonic()
    before = signal.signal(signal.SIGALRM, ring)
    try:
        signal.setitimer(signal.ITIMER_REAL, seconds + _GRACE_S)
        yield
    finally:
        if signal.getsignal(signal.SIGALRM) is ring:  # Ctrl-C may have set an alarm of its own
            signal.setitimer(signal.ITIMER_REAL, 0)
            signal.signal(signal.SIGALRM, before)
            if theirs_s:
                left_s = max(_AT_ONCE_S, theirs_s - (time.monotonic() - began))
                signal.setitimer(signal.ITIMER_REAL, left_s, interval_s)


def out_of_time(seconds: float) -> CheckResult:
    """Return the result of a check that reached its time limit."""
    return CheckResult(
        Verdict.UNKNOWN,
        f"reached {seconds:g} s of checking",
        hint="raise --check-timeout (seconds)",
        cause=Cause.LIMIT,
    )
