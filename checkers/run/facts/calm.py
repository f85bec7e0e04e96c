"""Which errors of clients no fault can account for.

A fault can cut a response short, and a careless client then fails in any way. That can also happen
long after the fault, because a client notices a dead connection only when it uses it again. So
after a fault, an error is only held against the system once the same process has succeeded again.
"""

from bisect import bisect_right
from collections.abc import Sequence
from typing import Final

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import FINAL, FOREVER, Operation
from labrys.checkers.support.fault_effects import without_commands

FAILED_REQUEST: Final = "failed-request"
"""The error code for an assertion that failed because of a server error or a closed connection. It
is a violation only if no fault can account for it."""
GRADUAL: Final = frozenset({"restart", "age"})
"""The faults that act on the nodes for seconds before the ledger calls them applied."""
_LOSES_NOTHING: Final = "fragment"
"""This fault only does what a healthy network may do, so it accounts for no error."""
SETTLE_NS: Final = 2_000_000_000
"""For this long after a fault, nodes may still be starting or changing their leader."""


class FaultPeriods:
    """The periods during which at least one fault was active."""

    def __init__(self, faults: Sequence[FaultEvent]) -> None:
        undone = {event.id: event.time for event in faults if event.stage is FaultStage.UNDONE}
        first = {event.id: event for event in reversed(faults)}
        self.first_faults: list[FaultEvent] = []
        """The fault with which each period began."""
        self.ends_ns: list[int] = []
        for event in sorted(first.values(), key=lambda event: (event.time, event.id)):
            end_ns = undone.get(event.id, FOREVER)
            if self.ends_ns and event.time <= self.ends_ns[-1]:
                self.ends_ns[-1] = max(self.ends_ns[-1], end_ns)
            else:
                self.first_faults.append(event)
                self.ends_ns.append(end_ns)
        self.starts_ns = [event.time for event in self.first_faults]

    def count_before(self, operation: Operation) -> int | None:
        """Return how many periods ended before an operation; None if it overlaps a period."""
        if operation.completion is None:
            return None
        count = bisect_right(self.starts_ns, operation.completion.time)
        return None if count and self.ends_ns[count - 1] > operation.invoke.time else count


class Calm:
    """Takes the operations of a run in order of invocation."""

    def __init__(self, faults: Sequence[FaultEvent]) -> None:
        faults = without_commands(faults)
        self._periods = FaultPeriods([each for each in faults if each.kind != _LOSES_NOTHING])
        self._periods_over = 0
        self._reconnected: set[int | str] = set()
        """The processes that have succeeded since the end of the last period."""

    def see_success(self, operation: Operation, end_ns: int) -> None:
        """Take a successful operation, as `is_undisturbed` does, but in less time."""
        invoke = operation.invoke
        count = bisect_right(self._periods.starts_ns, end_ns)
        if not count or self._periods.ends_ns[count - 1] > invoke.time:
            return
        if count != self._periods_over:
            self._periods_over, self._reconnected = count, set()
        self._reconnected.add(invoke.process if operation.client is None else operation.client)

    def is_undisturbed(self, operation: Operation, phase: str) -> bool:
        """Take one more operation, and return whether no fault can have affected it."""
        count = self._periods.count_before(operation)
        if not count:
            return count is not None
        if count != self._periods_over:
            self._periods_over, self._reconnected = count, set()
        is_connected = operation.process in self._reconnected
        if operation.is_ok:
            self._reconnected.add(operation.process)
        elif not operation.is_fail:
            self._reconnected.discard(operation.process)  # it is never used again
        since_ns = operation.invoke.time - self._periods.ends_ns[count - 1]
        return is_connected and (phase == FINAL or since_ns >= SETTLE_NS)
