"""Finds the latencies that neither a fault nor the recovery from one accounts for.

Successes and timeouts count under the same conditions. Otherwise a store could improve its figures
by letting its slow requests time out.
"""

from bisect import bisect_right
from collections.abc import Sequence

from labrys.checkers.fault import FaultEvent
from labrys.checkers.history import Operation
from labrys.checkers.op import Op
from labrys.checkers.run.errors import error_code, was_answered
from labrys.checkers.run.facts.calm import SETTLE_NS, FaultPeriods
from labrys.checkers.run.facts.times import Interval, Times
from labrys.checkers.support.fault_effects import losing_requests


class Latencies:
    """Takes completed operations in order of invocation."""

    def __init__(
        self, faults: Sequence[FaultEvent], standstills: Sequence[Interval], timeout_s: float
    ) -> None:
        """Clients name their errors freely, so a failure after half of `timeout_s` counts too."""
        self._periods = FaultPeriods(losing_requests(faults))
        self._standstills = Times(standstills)
        self.excuses_some = bool(self._periods.ends_ns or standstills)
        self._least_ns = timeout_s * 1e9 / 2
        self._served_ns: dict[tuple[str | None, str], int] = {}
        """By node and function: when the last request was sent that succeeded."""
        self._used_ns: dict[int | str, int] = {}
        """By process: when it sent its last request, if that succeeded."""

    def of_success(self, invoke: Op, end_ns: int) -> int | None:
        """Take a successful operation, and return its latency if that counts."""
        took_ns = self._counted(invoke, end_ns)
        self._served_ns[invoke.node, invoke.f] = self._used_ns[invoke.process] = invoke.time
        return took_ns

    def of_timeout(self, operation: Operation) -> int | None:
        """Take any other operation, and return its latency if it is a timeout that counts."""
        invoke, end = operation.invoke, operation.completion
        assert end is not None, "only completed operations have a latency"
        is_late = end.time - invoke.time >= self._least_ns or "timeout" in error_code(end).lower()
        is_timeout = is_late and not was_answered(operation)
        took_ns = self._counted(invoke, end.time) if is_timeout else None
        self._used_ns.pop(invoke.process, None)
        return took_ns

    def _counted(self, invoke: Op, end_ns: int) -> int | None:
        """Return how long a request had waited when it ended, or when the next fault began."""
        sent_ns, starts_ns = invoke.time, self._periods.starts_ns
        if self._standstills and self._standstills.within((sent_ns, end_ns)):
            return None
        if count := bisect_right(starts_ns, sent_ns):
            healed_ns = self._periods.ends_ns[count - 1]
            # A client notices that a fault has broken its connection only when it next uses it.
            if (
                sent_ns < healed_ns + SETTLE_NS
                or self._served_ns.get((invoke.node, invoke.f), -1) < healed_ns
                or self._used_ns.get(invoke.process, sent_ns) < healed_ns
            ):
                return None
        return (min(end_ns, starts_ns[count]) if count < len(starts_ns) else end_ns) - sent_ns
