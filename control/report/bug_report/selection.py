"""Chooses the operations and faults of a run that a bug report lists as steps."""

import math
from collections import deque
from collections.abc import Iterable, Iterator
from itertools import takewhile
from typing import Any, Final, NamedTuple

import msgspec

from labrys.checkers import kinds
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import Operation
from labrys.checkers.logs.marks import LOG_TICK_NS
from labrys.checkers.long import events, pairing, search
from labrys.checkers.op import NEMESIS, Op
from labrys.checkers.run import preload as _preload
from labrys.checkers.support.ranking import convicts, ranked_findings
from labrys.checkers.verdict import Finding, Verdict
from labrys.control.base.secrets.masking import with_strings
from labrys.control.base.transcript.probes import is_logged_probe
from labrys.control.environments.backends import backend_of
from labrys.control.store.files.log_times import wall_time
from labrys.control.store.results import Results
from labrys.control.store.run_directory import RunDirectory
from labrys.control.store.run_files import RunFiles

_OPERATIONS_MAX: Final = 20
_FAULTS_MAX: Final = 10


class Selection(NamedTuple):
    """The operations that lead up to a finding."""

    operations: list[Operation]
    omitted: int
    """The number of other operations until then that may have had an effect."""
    until_ns: float


class Fault(msgspec.Struct):
    """A fault from its injection to its end."""

    planned: FaultEvent
    applied: FaultEvent
    undone_ns: int | None = None
    done: dict[str, Any] = {}
    """What it did to each node, in words."""

    @property
    def began_ns(self) -> int:
        """A moment just before it took effect. On real nodes, applying a fault takes time."""
        at = self.applied.at
        waited_ns = at["waited_s"] * 1e9 if "waited_s" in at else math.inf if at else 0
        # The wait is rounded to milliseconds, and so is the time of the node's last log line.
        return int(min(self.planned.time + waited_ns, self.applied.time)) - 2 * LOG_TICK_NS


def distinct_findings(results: Results) -> list[tuple[str, Finding]]:
    """Return the best finding of each kind with its checker, the most important first."""
    found: dict[tuple[str, ...], tuple[str, Finding]] = {}
    for name, each in ranked_findings(results.checkers):
        if convicts(results.checkers[name], each):
            found.setdefault((name, each.kind, str(each.data.get("property"))), (name, each))
    invalid = (pair for pair in results.checkers.items() if pair[1].verdict is Verdict.INVALID)
    return [*found.values()] or [(name, Finding(check.summary)) for name, check in invalid]


def operations_of(run: RunFiles) -> Iterator[Operation]:
    """Yield the operations in order. Unlike a `History`, this tolerates missing events."""
    return pairing.operations_of(run.ops, forgive=lambda: None)


def last_event(operation: Operation) -> Op:
    """Return the completion of an operation, or else its invocation."""
    return operation.completion or operation.invoke


def sent_by(operations: Iterable[Operation]) -> set[str]:
    """Return the strings in the keys and arguments of these operations."""
    sent: dict[str, str] = {}
    for each in operations:
        with_strings([each.key, each.invoke.value], lambda text: sent.setdefault(text, text))
    return {*sent}


def events_of(finding: Finding) -> set[int]:
    """Return the indices of the events that prove a finding."""
    alone, proof = (finding.data.get(name) for name in ("alone", "proof"))
    found: list[Any] = [*finding.ops, finding.moment, *(alone if isinstance(alone, list) else ())]
    if isinstance(proof, list):
        found += [fact.get("event") for fact in proof if isinstance(fact, dict)]
    return {index for index in found if isinstance(index, int)}


def select(run: RunFiles, finding: Finding) -> Selection:
    """Return all operations of a small test, and otherwise the last ones on the finding's keys."""
    named = search.with_partners(events.events_of(run.ops).batches, events_of(finding))
    proof = [*pairing.operations_of(named, forgive=lambda: None)]
    until_ns: float = max((last_event(each).time for each in proof), default=math.inf)
    if not proof or (len(proof) == 1 and finding.kind in (kinds.LOST, kinds.MISSING)):
        until_ns = _logged_ns(run, finding)
    if len(proof) > 2 * _OPERATIONS_MAX:
        del proof[_OPERATIONS_MAX:-_OPERATIONS_MAX]
    keys, calls = {each.key for each in proof}, {each.call for each in proof}
    others: deque[Operation] = deque(maxlen=_OPERATIONS_MAX)
    related: deque[Operation] = deque(maxlen=_OPERATIONS_MAX)
    first: dict[str | None, Operation] = {}  # It may have created the object.
    count = 0
    for each in takewhile(lambda each: each.invoke.time < until_ns, operations_of(run)):
        if not each.is_fail and each.call not in calls:
            count += 1
            others.append(each)
            if each.key in keys and each.f != "read":
                related.append(each)
                first.setdefault(each.key, each)
    shown = [*others] if count <= _OPERATIONS_MAX or not proof else [*first.values(), *related]
    if (preload := run.results.checkers.get(_preload.NAME)) and finding in preload.findings:
        # Only a write to another key can have mattered, and hardly a certain one among many.
        shown = [each for each in shown if each.f != "read" and count <= _OPERATIONS_MAX]
    chosen = {each.call: each for each in (*proof, *shown)}
    omitted = count + len(proof) - len(chosen)
    return Selection([chosen[call] for call in sorted(chosen)], omitted, until_ns)


def select_faults(run: RunFiles, selection: Selection) -> tuple[list[Fault], int]:
    """Return the faults nearest to the operations, and the number of other faults until then."""
    planned: dict[int, FaultEvent] = {}
    faults: dict[int, Fault] = {}
    for event in run.faults:
        planned.setdefault(event.id, event)
        # If an injection has failed, only its response may have been lost.
        is_doubtful = event.stage is FaultStage.FAILED and event.id not in faults
        if is_doubtful and planned[event.id].time <= selection.until_ns:
            faults[event.id] = Fault(planned[event.id], planned[event.id])
        elif event.stage is FaultStage.APPLIED and planned[event.id].time <= selection.until_ns:
            if not event.at or event.time <= selection.until_ns:
                faults[event.id] = Fault(planned[event.id], event)
        elif event.id not in faults:
            continue
        elif event.stage is FaultStage.UNDONE and event.time <= selection.until_ns:
            faults[event.id].undone_ns = event.time
    for op in run.ops if faults else ():
        if op.process == NEMESIS and isinstance(op.value, dict):
            number, done = op.value.get("fault"), op.value.get("done")
            if isinstance(number, int) and number in faults and isinstance(done, dict):
                faults[number].done = faults[number].done or done

    def distance_ns(fault: Fault) -> float:
        begin_ns, end_ns = fault.applied.time, fault.undone_ns or math.inf
        times = (each.invoke.time for each in selection.operations)
        return min((max(begin_ns - at, at - end_ns, 0) for at in times), default=-begin_ns)

    nearest = sorted(faults.values(), key=distance_ns)[:_FAULTS_MAX]
    return sorted(nearest, key=lambda fault: fault.applied.time), len(faults) - len(nearest)


def log_lines(run: RunFiles, finding: Finding, before: int, after: int) -> list[str]:
    """Return the lines around the one that a finding names, if it names one."""
    node, line = finding.data.get("node"), finding.data.get("line")
    if not isinstance(node, str) or not isinstance(line, int):
        return []
    log = RunDirectory(run.path).node_logs().get(node, ())
    first = max(1, line - before)
    around = enumerate(log[first - 1 : line + after], first)
    return [text for number, text in around if number == line or not is_logged_probe(text)]


def _logged_ns(run: RunFiles, finding: Finding) -> float:
    moment = wall_time("".join(log_lines(run, finding, 0, 0)))
    if moment is None or run.zero is None or not backend_of(run.results.environment).is_simulated:
        return math.inf  # The clock of a real node may be wrong.
    return ((moment - run.zero).total_seconds() + 0.001) * 1e9  # Logs have whole milliseconds.
