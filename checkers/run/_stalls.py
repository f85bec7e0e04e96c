"""Finds the longest time in which clients got nothing done beside a healthy majority.

A stall is a stretch in which operations were tried all along, and none was answered. It counts for
as long as the same majority of nodes was hit by no fault: other nodes have every right to stall.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import _OK, FOREVER, Operation
from labrys.checkers.run.errors import was_answered

_TRIED_MIN: Final = 3
"""With fewer failures on healthy nodes it may be chance."""
_OF_ALL_NODES: Final = frozenset({"membership", "upgrade"})
"""Faults during which no majority can be told from the ledger."""
_LASTING: Final = frozenset({"corrupt"})
"""Faults from which a node need not recover."""


class Stall(NamedTuple):
    """A time without progress."""

    start_ns: int
    end_ns: int
    well: tuple[str, ...]
    """The nodes that no fault touched meanwhile."""
    failed: tuple[int, ...]
    """The operations that were begun on them, by index."""

    @property
    def length_ns(self) -> int:
        """How long it lasted."""
        return self.end_ns - self.start_ns


class _Hit(NamedTuple):
    start_ns: int
    end_ns: int
    nodes: frozenset[str]


class _Failure(NamedTuple):
    at_ns: int
    node: str | None
    call: int


class Stalls:
    """Takes operations in order of invocation."""

    def __init__(
        self,
        nodes: Sequence[str],
        faults: Sequence[FaultEvent],
        least_ns: int,
        pause_max_ns: int,
        roles: Sequence[Sequence[str]] = (),
    ) -> None:
        """Stalls below `least_ns` do not count. If no operation begins for `pause_max_ns`, the
        clients or their machine stood still, and that is no stall of the database."""
        self._nodes = nodes
        self._roles = [{*each} for each in roles or [nodes]]
        self._hits = list(_hits(nodes, faults))
        self._least_ns = least_ns
        self._pause_max_ns = pause_max_ns
        self._answered_ns = 0
        """When the latest answer came."""
        self._failures: list[_Failure] = []
        """What was begun since then."""
        self._longest: Stall | None = None

    def see(self, operation: Operation) -> None:
        """Take one more operation."""
        invoke, completion = operation.invoke, operation.completion
        if self._failures and invoke.time - self._failures[-1].at_ns > self._pause_max_ns:
            self._close()
        if completion is not None and (completion.type is _OK or was_answered(operation)):
            if self._failures:
                self._close()
            if completion.time > self._answered_ns:
                self._answered_ns = completion.time
        elif invoke.time >= self._answered_ns:
            self._failures.append(_Failure(invoke.time, invoke.node, invoke.index))

    def longest(self) -> Stall | None:
        """Return the longest stall so far."""
        self._close()
        return self._longest

    def _close(self) -> None:
        if not self._failures:
            return
        failures, self._failures = self._failures, []
        first_ns, last_ns = failures[0].at_ns, failures[-1].at_ns
        if last_ns - first_ns < self._least_ns:
            return
        hits = [hit for hit in self._hits if hit.start_ns <= last_ns and hit.end_ns > first_ns]
        times = [failure.at_ns for failure in failures]
        for start_ns in (first_ns, *(hit.end_ns for hit in hits if hit.end_ns < last_ns)):
            end_ns, well = self._while_well(hits, start_ns, last_ns)
            within = failures[bisect_left(times, start_ns) : bisect_right(times, end_ns)]
            failed = tuple(failure.call for failure in within if failure.node in well)
            to_beat_ns = self._least_ns if self._longest is None else self._longest.length_ns + 1
            if end_ns - start_ns >= to_beat_ns and len(failed) >= _TRIED_MIN:
                self._longest = Stall(start_ns, end_ns, well, failed)

    def _while_well(
        self, hits: Sequence[_Hit], start_ns: int, last_ns: int
    ) -> tuple[int, tuple[str, ...]]:
        """Return until when a majority stays untouched from `start_ns` on, and its nodes."""
        well = tuple(self._nodes)
        for hit in hits:
            if hit.end_ns > start_ns:
                rest = tuple(node for node in well if node not in hit.nodes)
                if any(2 * len(role & {*rest}) <= len(role) for role in self._roles):
                    return max(start_ns, hit.start_ns), well
                well = rest
        return last_ns, well


def _hits(nodes: Sequence[str], faults: Sequence[FaultEvent]) -> Iterator[_Hit]:
    """Yield which nodes each fault may have touched, and when, in the order of their beginnings."""
    undone = {event.id: event.time for event in faults if event.stage is FaultStage.UNDONE}
    for event in faults:
        if event.stage is not FaultStage.PLANNED:
            continue
        hit = {*(nodes if event.kind in _OF_ALL_NODES else event.targets or nodes)}
        for node, unheard in (event.plan.get("grudge") or {}).items():
            if node not in hit and not hit.issuperset(unheard):
                hit.add(node)
        end_ns = FOREVER if event.kind in _LASTING else undone.get(event.id, FOREVER)
        yield _Hit(event.time, end_ns, frozenset(hit))
