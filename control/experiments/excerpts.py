"""Small parts of a failed run that are likely to fail too, so that experiments are cheap."""

from collections.abc import Collection, Iterator, Sequence
from functools import cached_property
from typing import Final

from msgspec.structs import replace

from labrys.checkers.fault_kinds import fault_kind
from labrys.checkers.history import MAIN, Operation
from labrys.checkers.promises.promise import Kind
from labrys.checkers.verdict import Finding
from labrys.checkers.wording import ended
from labrys.control.experiments import times
from labrys.control.nemesis.events import events
from labrys.control.nemesis.events.events import DURING, JOB, REQUEST, is_in_first_start
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.nemesis.timing.fault_plan import at_their_places
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.scenario.scenario import Scenario
from labrys.control.spec.spec import Spec
from labrys.control.store.run_directory import RunDirectory
from labrys.workloads.planned_operation import PlannedOperation

_SUSPECTS_MAX: Final = 2
_MARGIN_S: Final = 0.5
"""An excerpt begins this long before its first step, and ends this long after its last one."""
_GAP_S: Final = 0.02
"""The pause between two operations that must not overlap."""
_DURATION_MAX_S: Final = 0.5
_WARM_UP_S: Final = 2.0
"""An estimate of the time for a first request, which opens connections and imports modules."""
_NEIGHBOURS: Final = 40
"""How many operations on other objects are kept around those that show the failure."""


def has_excerpts(spec: Spec) -> bool:
    """Whether a part of a run can stand alone. In a cluster, it depends on who leads by then."""
    return spec.moves is None and (spec.nodes == 1 or Scenario(spec).is_application)


class Excerpts:
    """The excerpts of one run, which all have lists of faults and operations."""

    def __init__(self, run: RunDirectory, listed: Spec, finding: Finding, shown_s: float) -> None:
        """`listed` repeats the whole run, in which the finding has shown at `shown_s`."""
        self._listed = listed
        self._history = history = run.read_history()
        self._main_ns = history.phases.began_ns.get(MAIN, 0)
        self._shown_s = shown_s
        self._has_no_effect = Scenario(listed).workload.has_no_effect
        self._waits = [event for event in read_ledger(run.ledger) if event.at]
        evidence = {each.key for each in history.operations if each.call in finding.ops}
        self._evidence = finding.ops
        self._keys = {*evidence, finding.key} - {None}

    @property
    def has_objects(self) -> bool:
        """Whether the failure concerns certain objects, and not the system as a whole."""
        return bool(self._keys)

    def suspects(self) -> list[int]:
        """Return the positions of the faults that most likely have caused the failure."""
        faults = self._listed.fault_plan
        begun = [number for number, each in enumerate(faults) if each.at_s <= self._shown_s]
        touched_s = [op.at_s for op in self._of(self._keys)]

        def suspicion(number: int) -> tuple[bool, bool, bool, int]:
            fault = faults[number]
            met = [one for _, one in self._met_by(fault)]
            has_met_write = any(map(self._is_write, met))
            is_in_use = any(at_s <= fault.until_s for at_s in touched_s) and any(
                at_s >= fault.at_s - _MARGIN_S for at_s in touched_s
            )
            return any(one.is_info for one in met), has_met_write, is_in_use, number

        return sorted(begun, key=suspicion, reverse=True)[:_SUSPECTS_MAX]

    def with_fault(self, number: int) -> Iterator[Spec]:
        """Yield tests with only this fault, and with only its episode.

        They have the failing objects first, then a warm-up too, and then all objects that were in
        use at the time.
        """
        placed = self._placed[number]
        plans, near = ([placed], self._episode_of(number)), self._nearest(placed.at_s)
        if self.has_objects:
            yield from (self._excerpt(plan, self._of(self._keys)) for plan in plans)
            yield from self._after_warm_up(placed)
        if (keys := {*self._keys, *(op.key for op in near)}) != self._keys:
            operations = [op for op in self._of(keys) if op.key or op in near]
            yield from (self._excerpt(plan, operations) for plan in plans)

    def likeliest(self) -> Iterator[Spec]:
        """Yield the excerpts that most often fail, the smallest one first."""
        if self.has_objects:
            yield self.without_faults()
        for number in self.suspects():
            yield from self.with_fault(number)

    def without_faults(self) -> Spec:
        """Return the operations on the failing objects, at their times."""
        return self._excerpt([], self._of(self._keys))

    def one_at_a_time(self, *, with_other_objects: bool, is_patient: bool) -> Spec:
        """Return operations without faults, and with pauses so that they are unlikely to overlap.

        A test that `is_patient` leaves room for slow requests too, and delays no threads.
        """
        keys = {*self._keys}
        if with_other_objects or not keys:
            keys |= {op.key for op in self._nearest(self._shown_s)}
        spaced, free_s, late_s = [], 0.0, 0.0
        for op in self._of(keys):
            late_s = max(late_s, free_s - op.at_s)
            spaced.append(replace(op, at_s=round(op.at_s + late_s, 6)))
            took_s = self._durations_s[op.at_s, op.worker]
            room_s = 2 * took_s if is_patient else min(took_s, _DURATION_MAX_S)
            free_s = op.at_s + late_s + room_s + _GAP_S
        for op, took_s in self._final_writes():
            spaced.append(replace(op, at_s=round(free_s, 6)))
            free_s += 2 * took_s + _GAP_S
        spec = self._excerpt([], spaced)
        return without_delays(spec) if is_patient else spec

    def _final_writes(self) -> Iterator[tuple[PlannedOperation, float]]:
        """Yield the marked writes of the final phase that the proof needs, with their durations.

        The final phase of an excerpt would draw other arguments.
        """
        promise = Scenario(self._listed).declared.promise
        methods = promise.of_kind(Kind.OPERATION) if promise else ()
        plain = {
            each.name: each.parameters for each in methods if not (each.sources or each.others)
        }
        listed_keys = {op.key for op, _ in self._played}
        for one in self._history.operations[len(self._played) :]:
            if one.call in self._evidence and one.f in plain and one.key in listed_keys:
                value = {name: one.invoke.value[name] for name in plain[one.f]}
                op = PlannedOperation(at_s=0, worker=0, f=one.f, key=one.key, value=value)
                yield op, (ended(one).time - one.invoke.time) / 1e9

    @cached_property
    def _placed(self) -> list[PlannedFault]:
        return at_their_places(self._listed.fault_plan, self._waits)

    @cached_property
    def _played(self) -> list[tuple[PlannedOperation, Operation]]:
        """Each listed operation, with what became of it in the run."""
        return [*zip(self._listed.operations or (), self._history.operations, strict=False)]

    @cached_property
    def _durations_s(self) -> dict[tuple[float, int], float]:
        return {
            (op.at_s, op.worker): (ended(one).time - one.invoke.time) / 1e9
            for op, one in self._played
        }

    def _after_warm_up(self, fault: PlannedFault) -> Iterator[Spec]:
        """Yield tests in which the clients that a fault interrupts have sent a request before.

        A first request has further steps, such as connecting to a database, and the fault would hit
        one of those instead. Thread delays are off, because they can stretch it to seconds.
        """
        writes = [op for op, one in self._met_by(fault) if self._is_write(one)]
        if not (writes and self._listed.roles):
            return
        own = self._of(self._keys)
        at_s = max(0.0, round(min(fault.at_s, writes[0].at_s) - _WARM_UP_S, 3))
        pairs = zip({op.worker: None for op in writes}, self._first_writes(), strict=False)
        warm_up = [replace(op, at_s=at_s, worker=worker) for worker, op in pairs]
        operations = sorted([*warm_up, *own], key=lambda op: op.at_s)
        for each in (fault, *_at_first_exchange(fault, writes[0])):
            yield without_delays(self._excerpt([each], operations))

    def _first_writes(self) -> Iterator[PlannedOperation]:
        """Yield successful writes to other objects that depend on no earlier operation."""
        used: set[str | None] = {None, *self._keys}
        for op, one in self._played:
            if op.key not in used and one.is_ok and self._is_write(one):
                yield op
            used.add(op.key)

    def _is_write(self, operation: Operation) -> bool:
        return not (operation.is_fail or self._has_no_effect(operation.invoke))

    def _episode_of(self, number: int) -> list[PlannedFault]:
        """Return a fault and those that directly precede or follow it, as in a recovery."""
        faults, first, last = self._listed.fault_plan, number, number

        def follows(later: int) -> bool:
            fault = faults[later]
            overlaps = any(fault.at_s < each.until_s for each in faults[:later])
            is_second = (fault.plan or {}).get(DURING) not in (None, REQUEST, JOB)
            return (is_second or overlaps) and fault.at_s <= self._shown_s

        while first > 0 and follows(first):
            first -= 1
        while last + 1 < len(faults) and follows(last + 1):
            last += 1
        return self._placed[first : last + 1]

    def _of(self, keys: Collection[str | None]) -> list[PlannedOperation]:
        """Return the operations on these objects until the failure has shown."""
        operations = self._listed.operations or ()
        return [op for op in operations if op.key in keys and op.at_s <= self._shown_s]

    def _nearest(self, at_s: float) -> list[PlannedOperation]:
        before = (op for op in self._listed.operations or () if op.at_s <= self._shown_s)
        return sorted(before, key=lambda op: abs(op.at_s - at_s))[:_NEIGHBOURS]

    def _met_by(self, fault: PlannedFault) -> list[tuple[PlannedOperation, Operation]]:
        """Return the operations on the failing objects that were in flight during a fault."""
        start_ns, end_ns = (self._main_ns + s * 1e9 for s in (fault.at_s, fault.until_s))
        return [
            (op, one)
            for op, one in self._played
            if one.key in self._keys and one.invoke.time <= end_ns and start_ns <= ended(one).time
        ]

    def _excerpt(self, faults: Sequence[PlannedFault], ops: Sequence[PlannedOperation]) -> Spec:
        spec = replace(self._listed, fault_plan=[*faults], operations=[*ops])
        starts = [*(fault.at_s for fault in faults), *(op.at_s for op in ops)]
        ends = [*(fault.until_s for fault in faults), *starts]
        spec = replace(spec, time_limit=round(max(ends, default=0.0) + _MARGIN_S, 3))
        start_s = min(starts, default=0.0) - _MARGIN_S
        is_in_set_up = any(is_in_first_start(fault.plan) for fault in faults)
        return times.since(spec, start_s) if start_s > 0 and not is_in_set_up else spec


def without_delays(spec: Spec) -> Spec:
    """Return the same test without thread delays."""
    return replace(spec, stall_every=0) if spec.stall_every else spec


def _at_first_exchange(fault: PlannedFault, op: PlannedOperation) -> Iterator[PlannedFault]:
    """Yield a fault that hit a request by its timing, aimed at the request's first exchange.

    With less load, the request is at another step after the same time.
    """
    plan = fault.plan or {}
    is_timed = plan.get("at", events.TIME) in (events.TIME, REQUEST)
    if plan and is_timed and fault_kind(fault.kind).can_wait and not is_in_first_start(plan):
        at_s = max(0.0, round(op.at_s - _GAP_S, 6))
        for event in (events.REPLY, events.CALL):
            aimed = {"at": event, "matching": ".", "optional": True, "draw": "excerpt"}
            hold_s = round(fault.until_s - at_s, 6)
            yield replace(fault, at_s=at_s, hold_s=hold_s, plan=events.without_event(plan) | aimed)
