"""Which lives of a node a fault may have ended, by what the ledger says.

A disk fault that returned errors notes the numbers of the lives that met it, as `lives`, and how
old the last one was at the repair, as `age_ms`. Damage to files notes the first life after it, as
`life`. Earlier releases noted neither: then it may have been any.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import FOREVER
from labrys.checkers.run._logs.marks import LOG_TICK_NS

AFTER_REPAIR_NS: Final = 10 * 10**9
"""How long after the repair of its disk a process may still end because of the errors."""
_WITHOUT_ERRORS: Final = frozenset({"slow", "hang"})
_LOSES_DATA: Final = "lost-flush"
_DELAYS: Final = frozenset({"pause", "freeze", "slow-cpu"})
"""Faults that can keep a process from ending."""
_END_NO_PROCESS: Final = frozenset(
    {
        *("partition", "loss", "flap", "reset", "delay", "bandwidth", "clock", "kill", "pause"),
        *("freeze", "slow-cpu", "restart-storm", "disk", "power", "corrupt", "membership"),
        *("leadership", "upgrade", "answers"),
    }
)
"""The faults of earlier releases that left no mark of an end. `oom` and those of users did."""


class Excuses:
    """The faults of one node."""

    def __init__(self, faults: Sequence[FaultEvent], node: str) -> None:
        self._node = node
        self._plans = {event.id: event for event in faults if event.stage is FaultStage.PLANNED}
        self._events = [event for event in faults if self._was_aimed(event)]
        self._bad_disks = [*self._seen("disk"), *self._seen("corrupt")]
        # One that failed may have damaged files before, without any evidence.
        known = {event.id for event, _ in self._bad_disks}
        failed = (event for event in self._events if event.kind == "corrupt" and event.error)
        self._bad_disks += [(event, {}) for event in failed if event.id not in known]

    def bad_disk(self, life: int, age_ms: int | None, reports_ns: Sequence[int]) -> str | None:
        """Return what was wrong with the disk of this life at that age, or at any if it is None.

        `reports_ns` are the times at which the process reported a crash, if they are known.
        """
        spans = [self._span(event) for event, _ in self._bad_disks]
        if not all(any(begin <= at <= end for begin, end in spans) for at in reports_ns):
            return None
        for event, facts in self._bad_disks:
            if event.kind == "corrupt":
                if life >= facts.get("life", 0):
                    return "its files were damaged"
            elif self._had_errors(event, facts, life, age_ms):
                return "its disk had returned errors"
        return None

    def had_oom_kills(self) -> bool:
        """Whether the kernel killed a process there."""
        return any(facts.get("oom_kills") for _, facts in self._seen("oom"))

    def ending_kind(self) -> str | None:
        """Return a kind of fault there whose ends earlier releases marked as a process's own."""
        return next((e.kind for e in self._events if e.kind not in _END_NO_PROCESS), None)

    def _was_aimed(self, event: FaultEvent) -> bool:
        return self._node in self._plans.get(event.id, event).targets

    def _seen(self, kind: str) -> Iterator[tuple[FaultEvent, Mapping[str, Any]]]:
        """Yield the evidence of faults that took effect there."""
        for event in self._events:
            if event.kind == kind and event.bit:
                facts = event.observed.get(self._node) if event.observed else {}
                if isinstance(facts, dict):
                    yield event, facts

    def _had_errors(
        self, event: FaultEvent, facts: Mapping[str, Any], life: int, age_ms: int | None
    ) -> bool:
        mode = self._plans.get(event.id, event).plan.get("mode")
        if mode in _WITHOUT_ERRORS or (facts and not (facts.get("failed") or facts.get("short"))):
            return False
        if "lives" not in facts:
            return True
        first, last = map(int, facts["lives"])
        if mode == _LOSES_DATA:  # what the flush lost may be missed at any later time
            return life >= first
        if life != last or age_ms is None or facts.get("age_ms") is None:
            return first <= life <= last
        return bool(event.time + (age_ms - facts["age_ms"]) * 10**6 <= self._limit_ns(event))

    def _span(self, repair: FaultEvent) -> tuple[int, float]:
        """Return the time in which a process may report the damage of a fault."""
        planned = self._plans.get(repair.id, repair)
        is_lasting = repair.kind == "corrupt" or planned.plan.get("mode") == _LOSES_DATA
        return planned.time - LOG_TICK_NS, FOREVER if is_lasting else self._limit_ns(repair)

    def _limit_ns(self, repair: FaultEvent) -> float:
        """Return until when a process may end; a fault that delays it gives it more time."""
        limit_ns = repair.time + AFTER_REPAIR_NS
        for event in self._events:
            began_ns = self._plans.get(event.id, event).time
            if event.kind in _DELAYS and event.stage is FaultStage.UNDONE and began_ns <= limit_ns:
                limit_ns = max(limit_ns, event.time + AFTER_REPAIR_NS)
        return limit_ns
