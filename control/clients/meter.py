"""Measures where the time of an interpreter goes, which shows what limits the rate."""

import time
from typing import NamedTuple

from labrys.control.clients.worker import Crew


class Reading(NamedTuple):
    """The totals of an interpreter at one moment, or their growth during a run."""

    seconds: float
    completed: int
    """The number of client operations that have ended."""
    blocked_s: float
    """The time for which the interpreter waited while every client had an operation in flight."""
    awake_s: float = 0.0
    """The time for which the loop was not asleep, including any wait for a core."""
    cpu_s: float = 0.0
    """The CPU time of this process, which includes the threads of clients."""

    @classmethod
    def now(cls, now_ns: int, completed: int, blocked_ns: int, crew: Crew) -> "Reading":
        """Return the current totals. Only a real crew sleeps; simulated work takes no time."""
        seconds, slept_s = now_ns / 1e9, getattr(crew, "slept_s", None)
        if slept_s is None:
            return cls(seconds, completed, blocked_ns / 1e9)
        return cls(seconds, completed, blocked_ns / 1e9, seconds - slept_s, time.process_time())

    def since(self, earlier: "Reading") -> "Reading":
        """Return how much each total has grown."""
        return Reading._make(new - old for new, old in zip(self, earlier, strict=True))
