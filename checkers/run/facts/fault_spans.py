"""When each fault was active, and whether it called for a failover."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import NamedTuple

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.fault_kinds import FaultKind
from labrys.checkers.history import FOREVER
from labrys.checkers.run.facts.calm import GRADUAL
from labrys.checkers.run.facts.times import Times
from labrys.checkers.support.fault_effects import effects_of


class Span(NamedTuple):
    """A fault that was applied, or whose response may only have been lost."""

    planned: FaultEvent
    start_ns: int
    end_ns: int
    is_confirmed: bool

    @property
    def effects(self) -> FaultKind:
        return effects_of(self.planned)


def spans_of(faults: Sequence[FaultEvent]) -> list[Span]:
    """Return the faults in the order in which they began."""
    times = {(event.id, event.stage): event.time for event in reversed(faults)}
    spans = [
        Span(
            event,
            event.time
            if event.kind in GRADUAL
            else times.get((event.id, FaultStage.APPLIED), event.time),
            times.get((event.id, FaultStage.UNDONE), FOREVER),
            (event.id, FaultStage.APPLIED) in times,
        )
        for event in faults
        if event.stage is FaultStage.PLANNED
    ]
    return sorted(spans, key=lambda span: span.start_ns)


def lost_leaders(
    spans: Sequence[Span], leaders: Mapping[int, str], roles: Sequence[Collection[str]]
) -> Iterator[tuple[int, int]]:
    """Yield the id of each fault that took the leader away from an otherwise working majority.

    With it comes the time at which later faults first left no majority.
    """
    active: list[Span] = []
    lost: dict[int, Collection[str]] = {}
    for span in spans:
        before = [other for other in active if other.end_ns > span.start_ns]
        active = [*before, span]
        for peers in roles:
            able, leader = _able_to_lead(peers, active), leaders.get(span.planned.id)
            if not able:
                yield from ((fault, span.start_ns) for fault in lost if lost[fault] is peers)
                lost = {fault: its for fault, its in lost.items() if its is not peers}
            elif span.is_confirmed and leader in _able_to_lead(peers, before) - able:
                lost[span.planned.id] = peers
    yield from ((fault, FOREVER) for fault in lost)


def _able_to_lead(nodes: Collection[str], active: Sequence[Span]) -> set[str]:
    """Return the running nodes that can exchange messages with a majority."""
    running, cut = {*nodes}, set()
    for span in active:
        if span.effects.halts_node:
            running -= {*span.planned.targets}
        elif span.effects.cuts_connections:
            for node, unheard in (span.planned.plan.get("grudge") or {}).items():
                cut |= {frozenset({node, other}) for other in unheard}
    return {
        node
        for node in running
        if 2 * sum({node, other} not in cut for other in running) > len(nodes)
    }


def recovery_times(healed_ns: int, served_ns: int, spans: Sequence[Span]) -> Times:
    """Return the times from a heal to the end of its outage that no other fault accounts for.

    A fault that ends a process or cuts connections starts a new recovery.
    """
    others = Times()
    for span in spans if healed_ns < served_ns else ():
        if span.start_ns >= served_ns:
            break
        if span.end_ns > healed_ns and not span.effects.only_slows:
            starts_anew = span.effects.ends_process or span.effects.cuts_connections
            others.append(span.start_ns, FOREVER if starts_anew else span.end_ns)
    return Times([(healed_ns, served_ns)]).without(others)
