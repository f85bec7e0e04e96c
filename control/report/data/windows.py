"""Collects the operations around some moments, while all operations pass by once."""

from bisect import bisect_right
from collections.abc import Hashable, Iterator, Sequence
from heapq import heappop, heappush
from itertools import count
from typing import NamedTuple

from labrys.control.report.data.batches import Batch, Paired


class Moment(NamedTuple):
    """A time around which operations are kept, in microseconds."""

    at: int
    start: int
    end: int
    count_max: int
    """How many are kept before it, and how many after it."""


class Windows:
    """Takes batches in order of invocation. A moment must be added before it has passed."""

    def __init__(self, count_max: int) -> None:
        """`count_max` is the largest one of any moment."""
        self._count_max = count_max
        self._recent: list[Paired] = []
        self._numbers = count()
        self._coming: list[tuple[Moment, int, list[Paired]]] = []
        """A heap of the moments whose operations have not all passed yet."""
        self._kept: dict[Hashable, list[Paired]] = {}

    def add(self, name: Hashable, moment: Moment) -> None:
        """Keep the operations around a moment, instead of any earlier moment of this name."""
        self._kept[name] = []
        heappush(self._coming, (moment, next(self._numbers), self._kept[name]))

    def drop(self, name: Hashable) -> None:
        """Forget a moment and its operations."""
        self._kept.pop(name, None)

    def see(self, batch: Batch) -> None:
        """Take the next operations."""
        recent = self._recent
        recent += batch.operations
        if len(recent) > 2 * self._count_max:
            while self._coming and self._coming[0][0].at < _call_us(recent[-self._count_max]):
                self._collect_next()
            del recent[: -2 * self._count_max]

    def finish(self) -> Iterator[Paired]:
        """Yield the operations of all moments, some of them more than once."""
        while self._coming:
            self._collect_next()
        for operations in self._kept.values():
            yield from operations

    def _collect_next(self) -> None:
        moment, _, kept = heappop(self._coming)
        kept += _around(moment, self._recent)


def _around(moment: Moment, operations: Sequence[Paired]) -> list[Paired]:
    middle = bisect_right(operations, moment.at, key=_call_us)
    near = operations[max(0, middle - moment.count_max) : middle + moment.count_max]
    return [each for each in near if moment.start <= _call_us(each) <= moment.end]


def _call_us(operation: Paired) -> int:
    return operation.invoke.time // 1000
