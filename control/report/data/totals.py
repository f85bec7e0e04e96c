"""What a page says of all operations of a run, even if it draws only some of them."""

import math
from bisect import bisect_left
from collections import Counter
from collections.abc import Iterable
from typing import Final

from labrys.control.report.data.batches import Batch
from labrys.control.report.data.latencies import Latencies
from labrys.control.report.data.seconds import BySecond
from labrys.control.report.schema import Rate

RATE_BUCKETS_MAX: Final = 1_200
RECOVERY_OPS_MAX: Final = 10_000
"""Operations after an undo among which the first ok one is looked for."""
_SECOND_US: Final = 1_000_000


class Totals:
    """Takes the operations in order of invocation, and keeps none of them."""

    def __init__(self, end_us: int, undone_us: Iterable[int]) -> None:
        """For a run until `end_us`, in which faults were undone at these times."""
        self.count = 0
        self.outcomes: Counter[str] = Counter()
        self.rate = _Rates(end_us)
        self.seconds = BySecond(end_us)
        self.latencies = Latencies()
        self.recovered = _Recoveries(undone_us)

    def add(self, batch: Batch) -> None:
        self.count += len(batch.calls)
        self.outcomes.update(["info" if end is None else end.type for end in batch.completions])
        self.rate.add(batch)
        self.seconds.add(batch)
        self.latencies.add(batch)
        self.recovered.add(batch)


class _Rates:
    """Completed operations by time."""

    def __init__(self, end_us: int) -> None:
        bucket = 100_000 if end_us < 20 * _SECOND_US else _SECOND_US
        self._bucket = bucket * -(-(end_us // bucket + 1) // RATE_BUCKETS_MAX)
        count = end_us // self._bucket + 1
        self._columns = {name: [0] * count for name in ("ok", "fail", "info")}

    def add(self, batch: Batch) -> None:
        columns, bucket_ns = self._columns, self._bucket * 1000
        last = len(columns["ok"]) - 1
        for end in batch.completions:
            if end is not None:
                place = end.time // bucket_ns
                columns[end.type][0 if place < 0 else last if place > last else place] += 1

    def told(self) -> Rate:
        return Rate(bucket=self._bucket, **self._columns)


class _Recoveries:
    """Finds the end of the first ok operation that was invoked after each undo."""

    def __init__(self, undone_us: Iterable[int]) -> None:
        self._coming = sorted(undone_us, reverse=True)
        self._open: dict[int, int] = {}
        """By time of an undo: how many operations came since."""
        self._ends: dict[int, int] = {}
        self.settled: list[int] = []
        """The undos whose recovery no later operation can change."""

    def add(self, batch: Batch) -> None:
        while self._coming and self._coming[-1] <= batch.calls[-1]:
            self._open[self._coming.pop()] = 0
        for undone_us in [*self._open]:
            self._follow(undone_us, batch)

    def _follow(self, undone_us: int, batch: Batch) -> None:
        for place in range(bisect_left(batch.calls, undone_us), len(batch.calls)):
            call_us, end_us = batch.calls[place], self._ends.get(undone_us, math.inf)
            if self._open[undone_us] == RECOVERY_OPS_MAX or call_us >= end_us:
                del self._open[undone_us]  # Nor does any later one end before.
                self.settled.append(undone_us)
                return
            self._open[undone_us] += 1
            if (took := batch.latencies[place]) is not None and call_us + took < end_us:
                self._ends[undone_us] = call_us + took

    def after(self, undone_us: int | None) -> int | None:
        """Return that end; None if there is none."""
        return None if undone_us is None else self._ends.get(undone_us)
