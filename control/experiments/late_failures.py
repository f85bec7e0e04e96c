"""Short tests for the failure of a long run, which is neither loaded nor repeated for that.

They have the operations on the failing keys, the operations around those that show the failure, and
the nearest faults. The hours between them are left out.
"""

from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice, takewhile
from typing import Final

from msgspec.structs import replace

from labrys.checkers.history import FOREVER, HEAL, MAIN, Operation
from labrys.checkers.long import long_history
from labrys.checkers.long.long_history import LongHistory
from labrys.checkers.long.pairing import operations_of
from labrys.checkers.long.search import of_keys
from labrys.checkers.op import Op
from labrys.checkers.verdict import Finding
from labrys.control.experiments import times
from labrys.control.experiments.listed import with_listed_steps
from labrys.control.experiments.sightings import first_finding
from labrys.control.judging.failures.names import Failure
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.nemesis.timing.fault_plan import at_their_places
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.scenario.plans import moves_in, planned
from labrys.control.scenario.stored import spec_of
from labrys.control.spec.spec import Spec
from labrys.control.store.run_directory import RunDirectory

_LOADED_TIMES: Final = 4
"""A history of up to this many times `LONG_BYTES` is still loaded if nothing else helps."""
_EVENTS_MAX: Final = 2_000
_EVENTS_BYTES_MAX: Final = 8_000_000
"""The limits for the events of the failing keys, and for those around each moment."""
_FAULTS: Final = (1, 4)
"""This many faults are kept on each side of a moment."""
_MOVES: Final = (4, 16)
_PAUSE_S: Final = 4.0
"""Enough for a cluster to recover from one fault before the next."""


def can_be_loaded(run: RunDirectory) -> bool:
    """Whether experiments may list all steps of a run."""
    limit_bytes = _LOADED_TIMES * long_history.LONG_BYTES
    return not run.is_long() or run.read(LongHistory).memory_bytes <= limit_bytes


def short_tests(run: RunDirectory, failure: Failure) -> list[Spec]:
    """Return tests that may show a failure of the run again, the smallest first.

    Raises UsageError.
    """
    found = first_finding(failure, run, run.stored_results())
    assert found is not None, "the run shows its failure"
    finding, shown_s = found[0], found[1].ended_s
    if (spec := spec_of(run)).moves is not None:
        played = [each.move for each in moves_in(run) if each.at_s <= shown_s]
        return [replace(spec, moves=played[-count:]) for count in _MOVES if played]
    tests = run.read(lambda path: [*_Surroundings(run, LongHistory(path), finding, shown_s)])
    return [each for number, each in enumerate(tests) if each not in tests[:number]]


class _Surroundings:
    """Yields the tests for a run without moves."""

    def __init__(
        self, run: RunDirectory, history: LongHistory, finding: Finding, shown_s: float
    ) -> None:
        self._run = run
        self._history = history
        began_ns = history.phases.began_ns
        self._main_ns = began_ns.get(MAIN, 0)
        healed_ns = began_ns.get(HEAL, FOREVER)
        self._end_ns = min(self._main_ns + round(max(0.0, shown_s) * 1e9) + 1, healed_ns)
        named = history.named(finding.ops).operations
        self._keys = {finding.key, *(each.key for each in named)} - {None}
        begun_ns = [each.invoke.time for each in named if self._is_in_time(each.invoke)]
        self._moments_ns = sorted({*begun_ns[:1], *begun_ns[-1:], self._end_ns})
        event_bytes = history.memory_bytes / max(1, len(history))
        self._count = max(2, min(_EVENTS_MAX, int(_EVENTS_BYTES_MAX / event_bytes)))

    def __iter__(self) -> Iterator[Spec]:
        found = {each.call: each for ops in self._spans() for each in self._operations(ops)}
        operations = [found[call] for call in sorted(found)]
        events = [op for op in self._history.outline() if not op.is_client]
        events = sorted([*events, *(each.invoke for each in operations)], key=lambda op: op.index)
        near = planned(self._run, events, operations)
        whole = with_listed_steps(self._run, near)
        faults = at_their_places(whole.fault_plan, read_ledger(self._run.ledger))
        own = [each for each in near if each.key in self._keys]
        for count in _FAULTS:
            kept = self._nearest(faults, count)
            for listed in (own, near) if own else (near,):
                test = replace(whole, fault_plan=kept, operations=listed)
                yield times.without_pauses(test, _PAUSE_S)

    def _spans(self) -> Iterator[Iterable[Op]]:
        """Yield the first events of the failing keys, and the events around each moment."""
        history, count = self._history, self._count
        if self._keys:
            ops = takewhile(
                lambda op: op.time <= self._end_ns, of_keys(history.batches, self._keys)
            )
            yield islice(filter(lambda op: op.is_client, ops), count)
        for at_ns in self._moments_ns:
            later = history.since(history.index_before(at_ns))
            index = next((op.index for op in later if op.time >= at_ns), len(history))
            yield islice(history.since(max(0, index - count * 3 // 4)), count)

    def _operations(self, ops: Iterable[Op]) -> Iterator[Operation]:
        begun = operations_of(ops, forgive=lambda: None)
        return (each for each in begun if self._is_in_time(each.invoke))

    def _is_in_time(self, op: Op) -> bool:
        return self._history.phases.of(op.index) == MAIN and op.time <= self._end_ns

    def _nearest(self, faults: Sequence[PlannedFault], count: int) -> list[PlannedFault]:
        starts_s = [each.at_s for each in faults]
        places = [
            bisect_right(starts_s, (at_ns - self._main_ns) / 1e9) for at_ns in self._moments_ns
        ]
        kept = {n for at in places for n in range(at - count, at + count)}
        return [each for number, each in enumerate(faults[: places[-1]]) if number in kept]
