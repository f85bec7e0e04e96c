"""Which crashes and which failures to recover a fault excuses, according to the ledger.

Even a correct database may crash or stay down after some faults. Each such excuse covers only the
nodes that the fault can have affected, and only for as long as its effect can last.

A disk fault that returned errors notes the numbers of the lives that met it, as `lives`, and how
old the last one was at the repair, as `age_ms`. Damage to files notes the first life after it, as
`life`. Earlier releases noted neither: then it may have been any.
"""

import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import FOREVER
from labrys.checkers.run._logs.marks import LOG_TICK_NS

AFTER_REPAIR_NS: Final = 10 * 10**9
"""How long a process may still be affected after its disk is repaired or its clock catches up."""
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


class Outage(NamedTuple):
    """Nodes that did not recover after the heal."""

    nodes: Collection[str]
    until_ns: int
    """When labrys stopped waiting for them."""
    lost: Collection[str] = ()
    """Damaged nodes that were down too, but were not waited for."""
    roles: Sequence[Sequence[str]] = ()
    """The nodes of each role; empty if all nodes have the same role."""
    needs: Mapping[str, Collection[str]] = {}
    """For each node, the nodes of other roles that it may depend on."""
    last_write_ns: Mapping[str, int] = {}
    """For each node, when the last write that it acknowledged began."""


def for_outage(outage: Outage, faults: Sequence[FaultEvent]) -> list[str]:
    """Return the excuses for an outage, or nothing unless they cover every one of its nodes.

    A node is excused by its own faults, and by those of a node of another role that it needs. It
    may also be waiting for a peer that is excused and down, or for data that most peers have lost.
    """
    hit = dict.fromkeys(node for event in faults for node in event.targets)
    excuses = {node: Excuses(faults, node) for node in hit}
    down = {*outage.nodes, *outage.lost}
    found: list[str] = []
    for node in outage.nodes:
        peers = next((role for role in outage.roles if node in role), [*down, *hit])
        damaged = [peer for peer in hit if peer in peers and excuses[peer].lost_data()]
        has_lost_majority = bool(outage.roles) and 2 * len(damaged) > len(peers)
        causes = [
            *(peer for peer in peers if peer in down),
            *(damaged if has_lost_majority else ()),
            *outage.needs.get(node, ()),
        ]
        reasons = [
            reason
            for cause in causes
            if cause in excuses
            for reason in excuses[cause].for_staying_down(
                outage.last_write_ns.get(cause if cause in peers else node, -1), outage.until_ns
            )
        ]
        if not reasons:
            return []
        found += reasons
    return [*dict.fromkeys(found)]


def clocks_caught_up_ns(faults: Sequence[FaultEvent]) -> float:
    """Return until when a database may be waiting for a clock that was set back on any node."""
    nodes = {node for event in faults if event.kind == "clock" for node in event.targets}
    return max((Excuses(faults, node).clock_caught_up_ns() for node in nodes), default=0)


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

    def are_pending(self) -> bool:
        """Whether a fault is active whose evidence, once it is undone, may excuse a crash."""
        undone = {event.id for event in self._events if event.stage is FaultStage.UNDONE}
        return any(
            event.kind in ("disk", "corrupt", "oom") and event.id not in undone
            for event in self._events
        )

    def had_bad_disk(self) -> bool:
        """Whether the node's disk ever returned errors, or its files were ever damaged."""
        return any(
            event.kind == "corrupt" or facts.get("failed") or facts.get("short")
            for event, facts in self._bad_disks
        )

    def for_staying_down(self, last_write_ns: int, until_ns: int) -> Iterator[str]:
        """Yield why a correct database might still be unable to serve at `until_ns`.

        A write that succeeded long enough after disk errors shows that it had got over them.
        """
        if damage := self.lost_data():
            yield damage
        if any(last_write_ns <= self._limit_ns(repair) for repair in self._disk_errors()):
            yield (
                f"the disk of {self._node} returned errors, after which a database may need manual "
                "recovery"
            )
        if until_ns < self.clock_caught_up_ns():
            yield (
                f"the clock of {self._node} was set back, and a database may still be waiting for "
                "it to catch up"
            )

    def lost_data(self) -> str | None:
        """Return how the node lost data that it had flushed, which may matter at any later time."""
        if any(event.kind == "corrupt" for event, _ in self._bad_disks):
            return f"files of {self._node} were damaged"
        if any(self._mode(repair) == _LOSES_DATA for repair in self._disk_errors()):
            return f"the disk of {self._node} returned errors and lost data"
        plans = (event.plan for event in self._events if event.kind == "power")
        if any(plan.get("unsynced") == "holes" or plan.get("lie") for plan in plans):
            return (
                f"a power failure destroyed data of {self._node} that even a correct database "
                "cannot protect"
            )
        return None

    def clock_caught_up_ns(self) -> float:
        """Return until when a database may be waiting for the wall clock to catch up.

        A jump in either direction sets the clock back: at its start, or when it is undone.
        """
        latest_ns = 0.0
        for event in self._events:
            if event.kind == "clock" and self._mode(event) in ("jump", "strobe"):
                plan = self._plans.get(event.id, event).plan
                jump_ms = plan.get("jump_ms") or plan.get("strobe_ms") or math.inf
                latest_ns = max(latest_ns, event.time + abs(jump_ms) * 10**6 + AFTER_REPAIR_NS)
        return latest_ns

    def had_oom_kills(self) -> bool:
        """Whether the kernel killed a process there."""
        return any(facts.get("oom_kills") for _, facts in self._seen("oom"))

    def ending_kind(self) -> str | None:
        """Return a kind of fault there whose ends earlier releases marked as a process's own."""
        return next((e.kind for e in self._events if e.kind not in _END_NO_PROCESS), None)

    def _was_aimed(self, event: FaultEvent) -> bool:
        return self._node in self._plans.get(event.id, event).targets

    def _mode(self, event: FaultEvent) -> str | None:
        return self._plans.get(event.id, event).plan.get("mode")

    def _disk_errors(self) -> list[FaultEvent]:
        """Return the evidence of the disk faults that returned errors there."""
        return [event for event, facts in self._seen("disk") if facts.get("failed")]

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
        mode = self._mode(event)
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
