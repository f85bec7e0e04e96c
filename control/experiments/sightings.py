"""Finds a failure in a run: when it happened, and which operations show it."""

from collections.abc import Collection
from functools import partial

import msgspec

from labrys.checkers.fault import FaultEvent
from labrys.checkers.history import History
from labrys.checkers.op import OpType
from labrys.checkers.verdict import Finding
from labrys.control.experiments.listed import PinnedWorkers
from labrys.control.experiments.moments import shown_s
from labrys.control.experiments.promises import needed_calls, promise_of
from labrys.control.judging.failures.names import Failure, failures_of, findings_of
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.scenario.plans import operations_in
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.stored import spec_of
from labrys.control.store.results import Results
from labrys.control.store.run_directory import RunDirectory
from labrys.workloads.planned_operation import PlannedOperation


class Sighting(msgspec.Struct, frozen=True):
    """A failure in a run."""

    headline: str
    key: str | None
    ended_s: float
    """When it happened, in seconds since the main phase began."""
    ops: tuple[int, ...] = ()
    """The operations that show it, by the indices of their invocations."""
    evidence: tuple[PlannedOperation, ...] = ()
    """Those of them that belong to the main phase, as a spec lists them. For a promise, only the
    calls that no smaller test can do without."""
    writes: tuple[PlannedOperation, ...] = ()
    """The other operations of that phase that may have changed the data."""
    waits: tuple[FaultEvent, ...] = ()
    """Where each fault fell that waited for an event."""


def failure_of(results: Results) -> Failure | None:
    """Return the first way in which a run failed; None if it is not invalid."""
    return next(iter(failures_of(results)), None)


def first_finding(
    failure: Failure, run: RunDirectory, results: Results, history: History | None = None
) -> tuple[Finding, Sighting] | None:
    """Return the first occurrence of this failure in a run, without its steps; or None.

    A long history is not loaded for that.
    """
    findings = [finding for each, finding in findings_of(results) if failure.is_shown_by(each)]
    if not findings:
        return None
    if history is None:
        named = {op for each in findings for op in each.ops}
        history = run.from_events(lambda events: events.named_in_phases(named))
    ended_s = partial(shown_s, run, results, history)
    first = min(findings, key=ended_s)
    ops = tuple(sorted({*first.ops, *first.data.get("alone", ())}))
    return first, Sighting(first.headline, first.key, ended_s(first), ops)


def sighting_of(failure: Failure, run: RunDirectory, results: Results) -> Sighting | None:
    """Return the first occurrence of this failure in a run, or None."""
    if not any(failure.is_shown_by(each) for each, _ in findings_of(results)):
        return None
    history, promise = run.read_history(), promise_of(run)
    found = first_finding(failure, run, results, history)
    assert found is not None, "the run shows the failure"
    first, sighting = found
    needed = {*sighting.ops} if promise is None else needed_calls(promise, history, first)
    evidence, writes = _planned(run, history, needed)
    waits = tuple(event for event in read_ledger(run.ledger) if event.at)
    return msgspec.structs.replace(sighting, evidence=evidence, writes=writes, waits=waits)


def _planned(
    run: RunDirectory, history: History, ops: Collection[int]
) -> tuple[tuple[PlannedOperation, ...], tuple[PlannedOperation, ...]]:
    """Return the `evidence` and the `writes` of a sighting.

    One that followed the leader gets a worker of that node: without the others it would not.
    """
    spec = spec_of(run)
    scenario = Scenario(spec)
    is_read = scenario.workload.has_no_effect
    evidence: list[PlannedOperation] = []
    writes: list[PlannedOperation] = []
    pinned = PinnedWorkers(spec, scenario.client_nodes)
    # The final reads come last, and are not planned.
    for planned, operation in zip(operations_in(run), history.operations, strict=False):
        is_evidence, node = operation.call in ops, operation.invoke.node
        has_failed = operation.completion is not None and operation.completion.type is OpType.FAIL
        if not is_evidence and (has_failed or is_read(operation.invoke)):
            continue
        worker = pinned.worker_for(planned.worker, node)
        (evidence if is_evidence else writes).append(
            msgspec.structs.replace(planned, worker=worker)
        )
    return tuple(evidence), tuple(writes)
