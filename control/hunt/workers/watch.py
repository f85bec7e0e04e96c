"""What a hunt does while it waits for its seeds: it keeps to its time, and shows its progress."""

import math
import threading
from collections.abc import Callable, Mapping

from labrys.control.base.terminal import Progress
from labrys.control.hunt.tally import Tally


class HuntStop(threading.Event):
    """The request to stop a hunt, which a signal or the end of its time makes.

    Every pool looks at it several times a second, and each look also renews the line of progress.
    So a hunt needs no thread of its own, whose locks a fork could copy while they are held.
    """

    def __init__(
        self, tally: Tally, asked: threading.Event, budget_s: float | None, *, is_quiet: bool
    ) -> None:
        """A signal sets `asked`. With `is_quiet`, no progress is shown."""
        super().__init__()
        self._tally = tally
        self._asked = asked
        self._budget_s = budget_s or math.inf
        self._progress = None if is_quiet else Progress(self._line)
        self.doing: Callable[[], Mapping[int, str]] = dict
        """Returns what some of the seeds under way are doing, if the pool knows that."""

    @property
    def is_out_of_time(self) -> bool:
        """Whether the time of the hunt is over."""
        return self._tally.taken_s >= self._budget_s

    def is_set(self) -> bool:
        """Return whether to stop, and show the progress if that is due."""
        if self._progress:
            self._progress.show()
        return super().is_set() or self._asked.is_set() or self.is_out_of_time

    def clear_line(self) -> None:
        """Remove the progress, so that something else can be printed."""
        if self._progress:
            self._progress.clear()

    def _line(self) -> str:
        doing = "".join(f"; {words}" for _, words in sorted(self.doing().items())[:1])
        return self._tally.line().removesuffix("; no result yet") + doing
