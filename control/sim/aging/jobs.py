"""Notices the jobs that long timers start, so that skipping time does not slow them down.

A batch that pauses between its pages advances in ticks. If its ticks fired late, it would miss a
deadline that it meets on a real machine, and labrys would blame the program for that. A job is
therefore simulated exactly. It begins when a long timer expires, and lasts for as long as its
machine has more short timers than usual. A thread shows no timer while it is awake or delayed, so
a single look decides neither what is usual nor that a job has ended.
"""

import math
from collections import deque
from collections.abc import Iterable
from statistics import median_low
from typing import Any, Final
from weakref import WeakKeyDictionary

from labrys.control.sim.aging.deadlines import SAME_NS, WATCHED_MAX_NS, near
from labrys.control.sim.simulator import SECOND_NS

_TICK_MAX_NS: Final = 10 * SECOND_NS
_LOOKS: Final = 15
"""The usual number of short timers is the median of this many looks between jobs."""
_QUIET_NS: Final = SECOND_NS
"""A job has ended if none of its timers was seen for this long."""
_TICKS_MAX: Final = 5000
"""Something that still ticks after this many steps is not a job, but a new periodic timer."""


class Job:
    """Follows the timers of one machine. A job may outlast the fault that has skipped to it."""

    def __init__(self) -> None:
        self._lengths_ns: dict[int, int] = {}
        """By deadline: how far away it was when it was first seen."""
        self._idle_counts: deque[int] = deque(maxlen=_LOOKS)
        self._seen_ns: int | None = None
        """During a job: when it was last seen at work."""
        self._ticks = 0

    @classmethod
    def of(cls, machine: Any) -> "Job":
        """Return the same object for as long as the machine exists."""
        if machine not in _JOBS:
            _JOBS[machine] = cls()
        return _JOBS[machine]

    def look(self, now_ns: int, deadlines_ns: Iterable[int]) -> None:
        """Take the pending deadlines, which are times on the machine's own clock."""
        before, known = self._lengths_ns, sorted(self._lengths_ns)
        self._lengths_ns = {}
        for each in deadlines_ns:
            same = near(known, each)
            self._lengths_ns[each] = each - now_ns if same is None else before[same]
        count = sum(length_ns <= _TICK_MAX_NS for length_ns in self._lengths_ns.values())
        if any(each <= now_ns + SAME_NS and before[each] > WATCHED_MAX_NS for each in known):
            self._seen_ns, self._ticks = now_ns, 0
        if self._seen_ns is None:
            self._idle_counts.append(count)
            return
        self._ticks += 1
        if count > median_low(self._idle_counts):
            self._seen_ns = now_ns
        if now_ns - self._seen_ns >= _QUIET_NS or self._ticks > _TICKS_MAX:
            self._seen_ns = None

    def next_tick_ns(self, now_ns: int) -> float:
        """Return the time until the machine's next deadline, or infinity if no job is running."""
        if self._seen_ns is None:
            return math.inf
        return min(self._lengths_ns, default=math.inf) - now_ns


_JOBS: Final[WeakKeyDictionary[Any, Job]] = WeakKeyDictionary()
