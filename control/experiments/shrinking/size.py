"""The size of a test, as it is compared and printed."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress

import msgspec

from labrys.checkers.history import FINAL, MAIN, History, Operation
from labrys.checkers.long.events import Events, events_of
from labrys.checkers.promises.promise import Promise
from labrys.checkers.support.final_phases import FINAL_WRITES, REREADS
from labrys.checkers.text import counted
from labrys.control.errors import LabrysError
from labrys.control.experiments.promises import phases_of, promise_of
from labrys.control.experiments.shrinking import smaller
from labrys.control.experiments.sightings import Sighting, failure_of, first_finding
from labrys.control.experiments.work import counts_of
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.scenario.plans import faults_in, time_limit_of
from labrys.control.scenario.stored import spec_of
from labrys.control.spec.spec import Spec
from labrys.control.store.results import Results
from labrys.control.store.run_directory import RunDirectory
from labrys.workloads.planned_operation import PlannedOperation


class Size(msgspec.Struct, frozen=True):
    """The size of a run, in the order of importance."""

    faults: int
    operations: int
    on_key: int | None
    """The operations on the failing key, if there is one."""
    nodes: int
    seconds: float
    """Length of the main phase."""

    def __str__(self) -> str:
        on_key = "" if self.on_key is None else f" ({self.on_key} on the failing key)"
        return (
            f"{counted(self.faults, 'fault')}, {counted(self.operations, 'operation')}{on_key}, "
            f"{counted(self.nodes, 'node')}, {self.seconds:g} s"
        )


def size_of_run(run: RunDirectory, sighting: Sighting) -> Size:
    """Return the size of a failed run. It counts the operations that its story accounts for."""
    spec, promise = spec_of(run), promise_of(run)
    if spec.fault_rounds is not None or spec.moves is not None:  # its time limit is far away
        spec = msgspec.structs.replace(spec, time_limit=time_limit_of(run))
    faults = faults_in(run)
    return run.from_events(
        lambda events: _size(
            spec, faults, counted_operations(events, sighting, promise), sighting.key
        )
    )


def size_of_spec(spec: Spec, key: str | None = None) -> Size:
    """Return the size of a test with lists of faults and operations, without the final reads."""
    return _size(spec, spec.fault_plan, smaller.operations_of(spec), key)


def tries_text(count: int) -> str:
    """Return `1 try`, `2 tries`."""
    return "1 try" if count == 1 else f"{count} tries"


def size_of_failed(run: RunDirectory, results: Results) -> tuple[int, int]:
    """Return the faults and operations of a failed run, as `labrys shrink` would count them."""
    with suppress(LabrysError):  # A run whose steps cannot be listed is still a finding.
        if (failure := failure_of(results)) and (found := first_finding(failure, run, results)):
            size = size_of_run(run, found[1])
            return size.faults, size.operations
    counts = counts_of(results)
    return sum(counts.faults.values()), counts.operations


def counted_operations(
    history: History | Events, sighting: Sighting, promise: Promise | None
) -> Iterator[Operation]:
    """Return the operations of a run, without the final checks that play no part in its failure.

    Final writes count only if they may have taken effect on the key of a failure that follows them.
    """
    events, phase_of = events_of(history), phases_of(promise, history)
    failed_ns = (events.phases.began_ns.get(MAIN, 0) / 1e9 + sighting.ended_s) * 1e9
    fails_late = any(phase_of(call) in (FINAL_WRITES, REREADS) for call in sighting.ops)

    def counts(operation: Operation) -> bool:
        phase = phase_of(operation.call)
        if operation.call in sighting.ops or phase not in (FINAL, FINAL_WRITES, REREADS):
            return True
        is_before = operation.invoke.time < failed_ns and sighting.key in (None, operation.key)
        return fails_late and phase == FINAL_WRITES and is_before and not operation.is_fail

    return filter(counts, events.operations())


def _size(
    spec: Spec,
    faults: Sequence[PlannedFault],
    operations: Iterable[Operation] | Iterable[PlannedOperation],
    key: str | None,
) -> Size:
    is_on_key = Counter(each.key == key for each in operations)
    return Size(
        faults=len(faults),
        operations=is_on_key.total(),
        on_key=None if key is None else is_on_key[True],
        nodes=spec.nodes,
        seconds=spec.time_limit,
    )
