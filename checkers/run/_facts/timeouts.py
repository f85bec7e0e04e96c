"""Finds the timeouts that neither a fault nor the recovery from one accounts for."""

from collections.abc import Sequence

from labrys.checkers.fault import FaultEvent
from labrys.checkers.history import Operation
from labrys.checkers.run._facts.calm import _SETTLE_NS, FaultPeriods
from labrys.checkers.run.errors import error_code, was_answered


class Timeouts:
    """Takes completed operations in order of invocation."""

    def __init__(self, faults: Sequence[FaultEvent], timeout_s: float) -> None:
        """Clients name their errors freely, so a failure after half of `timeout_s` counts too."""
        self._periods = FaultPeriods(faults)
        self._least_ns = timeout_s * 1e9 / 2
        self._served_ns: dict[tuple[str | None, str], int] = {}
        """By node and function: when the last request was sent that succeeded."""
        self._used_ns: dict[int | str, int] = {}
        """By process: when it sent its last request, if that succeeded."""

    def see_success(self, operation: Operation) -> None:
        """Take a successful operation."""
        invoke = operation.invoke
        self._served_ns[invoke.node, invoke.f] = self._used_ns[invoke.process] = invoke.time

    def is_unexplained(self, operation: Operation) -> bool:
        """Take any other operation, and return whether it is such a timeout."""
        invoke, end = operation.invoke, operation.completion
        assert end is not None, "only completed operations have a latency"
        used_ns = self._used_ns.pop(invoke.process, invoke.time)
        is_late = end.time - invoke.time >= self._least_ns or "timeout" in error_code(end).lower()
        if not is_late or was_answered(operation):
            return False
        if not (count := self._periods.count_before(operation)):
            return count is not None
        healed_ns = self._periods.ends_ns[count - 1]
        has_recovered = self._served_ns.get((invoke.node, invoke.f), -1) >= healed_ns
        # A client notices that a fault has broken its connection only when it next uses it.
        return has_recovered and used_ns >= healed_ns and invoke.time >= healed_ns + _SETTLE_NS
