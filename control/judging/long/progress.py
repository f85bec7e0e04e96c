"""Says how far a long check has come, and notices when the user no longer waits for it."""

import math
import mmap
import os
from collections.abc import Callable, Iterable, Iterator
from threading import Event
from typing import Final, TypeVar

from labrys.checkers.checker import Limits
from labrys.control.base.interruption import Interrupted

T = TypeVar("T")
SAY_EVERY_S: Final = 10.0


class CheckProgress(Event):
    """Is set once the user does not want to wait. Each look at that may say a line."""

    def __init__(
        self, limits: Limits, say: Callable[[str], None], events: int, passes: int
    ) -> None:
        super().__init__()
        self._clock = limits.clock or (lambda: 0.0)
        self._say = say
        self._events = events
        self._pid = os.getpid()
        self._began_s = self._said_s = self._clock()
        self._percent = mmap.mmap(-1, passes)
        """Of each pass, which may be in a forked process."""

    def is_set(self) -> bool:
        if (now_s := self._clock()) == math.inf:
            return True
        if now_s >= self._said_s + SAY_EVERY_S and os.getpid() == self._pid:
            self._said_s, percent = now_s, sum(self._percent[:]) // len(self._percent)
            taken_s = now_s - self._began_s
            self._say(f"check: {percent}% of {self._events:,} events after {taken_s:.0f} s")
        return False

    def through(
        self, parts: Iterable[T], size: Callable[[T], float], place: int, share: float = 1
    ) -> Iterator[T]:
        """Yield parts whose sizes add up to one, and which are this share of a pass.

        Raises Interrupted.
        """
        percent: float = self._percent[place]
        for part in parts:
            if self.is_set():
                raise Interrupted
            percent += 100 * share * size(part)
            yield part
            del part  # A portion must not be held while the next one is read.
            self._percent[place] = min(99, int(percent))
