"""What a page says of all operations of a run, even if it draws only some of them."""

from collections import Counter
from collections.abc import Iterable
from typing import Final

from labrys.control.report.data.latencies import Latencies
from labrys.control.report.data.operations import OUTCOME_NAMES, Operation
from labrys.control.report.data.seconds import BySecond
from labrys.control.report.schema import OK, Rate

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

    def see(self, operation: Operation) -> None:
        """Take one more operation."""
        self.count += 1
        self.outcomes[OUTCOME_NAMES[operation.outcome]] += 1
        self.rate.see(operation)
        self.seconds.see(operation)
        self.latencies.see(operation)
        self.recovered.see(operation)


class _Rates:
    """Completed operations by time."""

    def __init__(self, end_us: int) -> None:
        bucket = 100_000 if end_us < 20 * _SECOND_US else _SECOND_US
        self._bucket = bucket * -(-(end_us // bucket + 1) // RATE_BUCKETS_MAX)
        count = end_us // self._bucket + 1
        self._columns = {name: [0] * count for name in ("ok", "fail", "info")}

    def see(self, operation: Operation) -> None:
        if (ret_us := operation.ret_us) is not None:
            column = self._columns[OUTCOME_NAMES[operation.outcome]]
            column[min(max(0, ret_us) // self._bucket, len(column) - 1)] += 1

    def told(self) -> Rate:
        return Rate(bucket=self._bucket, **self._columns)


class _Recoveries:
    """Finds the end of the first ok operation that was invoked after each undo."""

    def __init__(self, undone_us: Iterable[int]) -> None:
        self._coming = sorted(undone_us, reverse=True)
        self._open: dict[int, int] = {}
        """By time of an undo: how many operations came since."""
        self._ends: dict[int, int] = {}

    def see(self, operation: Operation) -> None:
        call_us, ret_us = operation.call_us, operation.ret_us
        while self._coming and self._coming[-1] <= call_us:
            self._open[self._coming.pop()] = 0
        for undone_us, count in list(self._open.items()):
            end_us = self._ends.get(undone_us)
            if count == RECOVERY_OPS_MAX or (end_us is not None and call_us >= end_us):
                del self._open[undone_us]  # Nor does any later one end before.
                continue
            self._open[undone_us] = count + 1
            if operation.outcome == OK and ret_us is not None:
                self._ends[undone_us] = ret_us if end_us is None else min(end_us, ret_us)

    def after(self, undone_us: int | None) -> int | None:
        """Return that end; None if there is none."""
        return None if undone_us is None else self._ends.get(undone_us)
