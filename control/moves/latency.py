"""How long a write usually takes. Moves measure their waits and their slow disks in this unit."""

import statistics
from collections import deque
from typing import Final

_KEPT: Final = 9
_JUMP_MAX: Final = 10
"""A median that grows by more than this factor at once consists of waits for elections. Some stores
keep a write until they have a leader, and many moves have only that one write."""


class Latency:
    """The median of the recent writes."""

    def __init__(self, least_ns: int) -> None:
        self.ns = self._least_ns = least_ns
        self._recent_ns: deque[int] = deque(maxlen=_KEPT)
        self._fastest_ns: int | None = None

    @property
    def is_measured(self) -> bool:
        """Whether it has seen a write."""
        return bool(self._recent_ns)

    @property
    def slow_file_ns(self) -> int:
        """How long a slow file operation takes. Writes that had to be repeated do not add to it."""
        return min(self.ns, _JUMP_MAX * (self._fastest_ns or self.ns)) // 2

    def add(self, taken_ns: int) -> None:
        """Take the duration of a write into account."""
        taken_ns = max(taken_ns, self._least_ns)
        self._fastest_ns = min(taken_ns, self._fastest_ns or taken_ns)
        self._recent_ns.append(taken_ns)
        median_ns = statistics.median_low(self._recent_ns)
        if len(self._recent_ns) < _KEPT or median_ns <= _JUMP_MAX * self.ns:
            self.ns = median_ns
