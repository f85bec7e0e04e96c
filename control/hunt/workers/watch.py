"""What a hunt does while it waits for its seeds: it keeps to its time, and shows its progress."""

import math
import threading
import time
from collections.abc import Callable, Mapping

from labrys.control.base.terminal import show_status
from labrys.control.hunt.tally import Tally


class HuntStop(threading.Event):
    """The request to stop a hunt, which a signal or the end of its time makes.

    Every pool looks at it several times a second, and each look also renews the line of progress.
    So a hunt needs no thread of its own, whose locks a fork could copy while they are held.
    """

    def __init__(
        self, tally: Tally, asked: threading.Event, budget_s: float | None, every_s: float | None
    ) -> None:
        """A signal sets `asked`. The progress is shown `every_s` seconds, or never."""
        super().__init__()
        self._tally = tally
        self._asked = asked
        self._budget_s = budget_s or math.inf
        self._every_s = every_s
        self._shown_s = -math.inf
        self.doing: Callable[[], Mapping[int, str]] = dict
        """Returns what some of the seeds under way are doing, if the pool knows that."""

    @property
    def is_out_of_time(self) -> bool:
        """Whether the time of the hunt is over."""
        return self._tally.taken_s >= self._budget_s

    def is_set(self) -> bool:
        """Return whether to stop, and show the progress if that is due."""
        if self._every_s and time.monotonic() - self._shown_s > self._every_s:
            self._shown_s = time.monotonic()
            doing = "".join(f"; {words}" for _, words in sorted(self.doing().items())[:1])
            show_status(self._tally.line().removesuffix("; no result yet") + doing)
        return super().is_set() or self._asked.is_set() or self.is_out_of_time

    def clear_line(self) -> None:
        """Remove the progress, so that something else can be printed."""
        if self._every_s:
            show_status("")
