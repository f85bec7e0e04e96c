"""How the run fared second by second: the share of calls that succeeded, and how long they took."""

from bisect import bisect_left
from collections.abc import Iterable
from typing import Final

from labrys.checkers.run.quantiles import SHARES, quantile
from labrys.control.report.data.batches import Batch
from labrys.control.report.data.operations import Operation
from labrys.control.report.schema import Seconds

SECONDS_MAX: Final = 1_200
"""Longer runs are told in buckets of several seconds."""
_SECOND_US: Final = 1_000_000


def seconds(operations: Iterable[Operation], end_us: int) -> Seconds:
    """Return the share of ok and the quantiles of ok latencies, by time of invocation."""
    found = BySecond(end_us)
    for operation in operations:
        found.see(operation)
    return found.told()


class BySecond:
    """Takes operations in order of invocation."""

    def __init__(self, end_us: int) -> None:
        self._bucket = _SECOND_US * -(-(end_us // _SECOND_US + 1) // SECONDS_MAX)
        count = end_us // self._bucket + 1
        self._invoked = [0] * count
        self._ok = [0] * count
        self._quantiles: dict[str, list[int | None]] = {name: [None] * count for name in SHARES}
        self._place = 0
        self._took: list[int] = []
        """Of the ok operations that were invoked in the present bucket."""

    def see(self, operation: Operation) -> None:
        self.add(Batch([operation]))

    def add(self, batch: Batch) -> None:
        calls, first = batch.calls, 0
        while first < len(calls):
            place = min(calls[first] // self._bucket, len(self._ok) - 1)
            if place > self._place:
                self._close()
                self._place = place
            end = bisect_left(calls, (self._place + 1) * self._bucket, first + 1)
            self._invoked[self._place] += end - first
            self._took += [took for took in batch.latencies[first:end] if took is not None]
            first = end

    def _close(self) -> None:
        self._took.sort()
        self._ok[self._place] = len(self._took)
        for name, share in SHARES.items() if self._took else ():
            self._quantiles[name][self._place] = quantile(self._took, share)
        self._took.clear()

    def told(self) -> Seconds:
        self._close()
        return Seconds(
            bucket=self._bucket, invoked=self._invoked, ok=self._ok,
            share=[
                round(ok / n, 4) if n else None
                for ok, n in zip(self._ok, self._invoked, strict=True)
            ],
            p50=self._quantiles["p50"], p95=self._quantiles["p95"], p99=self._quantiles["p99"],
        )  # fmt: skip
