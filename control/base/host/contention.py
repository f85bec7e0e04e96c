"""Measures how much other work on this machine slows a thread down."""

from contextlib import suppress
from pathlib import Path


def contention() -> float | None:
    """Return the time that this thread has wanted a core, divided by the time that it had one.

    That is 1 on an idle machine. Returns None if the kernel does not count it.
    """
    with suppress(OSError, ValueError, ZeroDivisionError):
        ran_ns, waited_ns, *_ = map(int, Path("/proc/thread-self/schedstat").read_text().split())
        return round(1 + waited_ns / ran_ns, 2)
    return None
