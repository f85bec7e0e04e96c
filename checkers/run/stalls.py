"""Finds the longest time in which clients got nothing done beside a healthy majority.

A stall is a wait of the timeline. It counts for as long as the same majority of voters was hit by
no fault, nor by what a fault has left behind: other nodes have every right to stall.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from labrys.checkers.fault import REFUSED, FaultEvent, FaultStage
from labrys.checkers.history import FOREVER
from labrys.checkers.run.facts.roster import Roster
from labrys.checkers.run.facts.timeline import Timeline
from labrys.checkers.run.facts.times import Times
from labrys.checkers.run.facts.waits import Wait
from labrys.checkers.support.fault_effects import without_commands


class Stall(NamedTuple):
    """A time without progress."""

    start_ns: int
    length_ns: int
    """For how long the store was seen not to serve."""
    suspected: Times
    """When it may not have served."""
    well: tuple[str, ...]
    """The nodes that no fault touched meanwhile."""
    calls: tuple[int, int]
    """The first and the last operation that waited on them, by index."""


class _Hit(NamedTuple):
    start_ns: int
    end_ns: int
    nodes: frozenset[str]


class Stalls:
    """The stalls of one run."""

    def __init__(
        self,
        timeline: Timeline,
        roster: Roster,
        nodes: Sequence[str],
        faults: Sequence[FaultEvent],
        roles: Sequence[Sequence[str]],
        slow_files: Sequence[tuple[int, int]],
    ) -> None:
        self._timeline = timeline
        self._nodes = nodes
        self._roster = roster
        self._roles = roles or [nodes]
        aftermaths = (_Hit(*it, frozenset({node})) for node in nodes for it in roster.unfit(node))
        slowed = (_Hit(start_ns, end_ns, frozenset(nodes)) for start_ns, end_ns in slow_files)
        hits = [*_hits(roster, nodes, faults), *aftermaths, *slowed]
        self._hits = sorted(hits, key=lambda hit: hit.start_ns)

    def during(self, wait: Wait) -> Iterator[Stall]:
        """Yield a stall for each majority that was healthy during a part of a wait."""
        first_ns, last_ns = wait.start_ns, wait.end_ns
        hits = [hit for hit in self._hits if hit.start_ns <= last_ns and hit.end_ns > first_ns]
        voters = [
            it for role in self._roles for it in self._roster.voters(role, (first_ns, last_ns))
        ]
        for start_ns in (first_ns, *(hit.end_ns for hit in hits if hit.end_ns < last_ns)):
            end_ns, well = self._while_well(hits, voters, start_ns, last_ns)
            unserved = self._timeline.unserved_by(well, wait)
            if suspected := unserved.suspected.within((start_ns, end_ns)):
                seen_ns = unserved.times.within((start_ns, end_ns)).length_ns * unserved.is_outage
                calls = [n for each in wait.tries.values() if each.node in well for n in each.calls]
                ends = min(calls), max(calls)
                yield Stall(suspected.extent[0], seen_ns, suspected, well, ends)

    def _while_well(
        self, hits: Sequence[_Hit], voters: Sequence[frozenset[str]], start_ns: int, last_ns: int
    ) -> tuple[int, tuple[str, ...]]:
        """Return until when a majority of every set of voters stays untouched, and who does."""
        well = tuple(self._nodes)
        for hit in hits:
            if hit.end_ns > start_ns:
                rest = tuple(node for node in well if node not in hit.nodes)
                if any(2 * len(each.intersection(rest)) <= len(each) for each in voters):
                    return max(start_ns, hit.start_ns), well
                well = rest
        return last_ns, well


def _hits(roster: Roster, nodes: Sequence[str], faults: Sequence[FaultEvent]) -> Iterator[_Hit]:
    """Yield which nodes each fault may have touched, and when."""
    undone = {event.id: event.time for event in faults if event.stage is FaultStage.UNDONE}
    for event in without_commands(faults):
        if event.stage is not FaultStage.PLANNED:
            continue
        end_ns, hit = undone.get(event.id, FOREVER), {*(event.targets or nodes)}
        if event.kind == "membership":
            hit |= {*nodes} - {*event.plan.get("members", nodes)}
            if event.plan.get("times", 1) > 1:  # Which leaders follow the first is not planned.
                hit |= {*nodes} - _kept_members(event, faults)
        elif event.kind == "answers" and roster.may_have_led(event, end_ns):
            hit |= {*nodes}  # Its peers still hear the leader, and have no reason to replace it.
        for node, unheard in (event.plan.get("grudge") or {}).items():
            if node not in hit and not hit.issuperset(unheard):
                hit.add(node)
        yield _Hit(event.time, end_ns, frozenset(hit))


def _kept_members(planned: FaultEvent, faults: Sequence[FaultEvent]) -> set[str]:
    """Return the nodes that a series of removals has certainly left in the cluster."""
    seen = next((it.observed for it in faults if it.id == planned.id and it.observed), {})
    # A removal that seemed to fail may still happen.
    return {*seen["steps"][-1]} if seen.get("steps") and REFUSED not in seen else set()
