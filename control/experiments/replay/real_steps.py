"""Turns the steps of a simulated run into tests for real nodes.

The recorded times are of little use there. A simulated fault takes no time, and a simulated program
starts in milliseconds, so real steps would overtake each other. These tests keep the order of the
steps instead, and add time after each. Where the nodes have gates, `real_moves` repeats moves.

A fault waits for its own event if real nodes can show it, and otherwise for the nearest one. Real
nodes also elect other leaders and schedule their threads differently. Every second test therefore
repeats the faults under a steady load, instead of sending the listed operations once.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import count
from typing import Any, Final

from msgspec.structs import replace

from labrys.checkers.fault import FaultStage, event_text
from labrys.checkers.fault_kinds import fault_kind
from labrys.checkers.history import HEAL, MAIN, PHASE
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.control.experiments.listed import (
    PinnedWorkers,
    in_environment,
    with_clients,
    with_listed_steps,
)
from labrys.control.experiments.replay.real_moves import without_faults
from labrys.control.experiments.times import operations_of
from labrys.control.nemesis.disks.places import CAN_TEAR, without_numbers
from labrys.control.nemesis.events import event_options, events
from labrys.control.nemesis.events.background import BACKGROUND
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.scenario.scenario import Scenario
from labrys.control.spec.spec import Spec
from labrys.control.store.run_directory import RunDirectory
from labrys.control.systems.base import KeepsData
from labrys.workloads.generator import MARKS
from labrys.workloads.planned_operation import PlannedOperation

_Plan = dict[str, Any]

_FAULT_S: Final = 0.15
_START_S: Final = 1.5
_RESPONSE_S: Final = 0.05
"""The time that is added for a step of the nemesis, the start of a program, and a response."""
_RESPONSES_MAX_S: Final = 10.0
_PACES: Final = (1.0, 2.0, 0.5, 3.0, 1.0)
"""Successive tests multiply the added times by these factors."""
_DELAYS: Final = (1.0, 0.0, 2.0, 4.0, 8.0)
"""They also multiply the time between a request and its fault."""
_DELAY_MIN_S: Final = 0.002
"""The nemesis needs this long to notice a request."""
_LOAD_S: Final = 20.0
"""Under load, the faults are repeated as often as they fit into this time."""
_RATE, _RACING_RATE = 50.0, 300.0
_CLIENTS: Final = 6
_CRASHES: Final = ("kill", "power", "restart")
"""Only these can wait for a file operation on real nodes."""


@dataclass
class _Fault:
    """A fault of the run. Its moments are indices into the history."""

    planned: PlannedFault
    began: int
    hit: int
    ended: int
    at: Mapping[str, Any] = field(default_factory=dict)
    """The event at which it hit, if any; see `FaultEvent.at`."""
    request: Op | None = None
    """The operation that it interrupted."""


class RealSteps:
    """The tests that repeat one simulated run in a real environment."""

    def __init__(self, run: RunDirectory, env: str) -> None:
        """Raise UsageError if the system cannot run there."""
        self._listed, self._env = with_listed_steps(run), env
        self._scenario = Scenario(in_environment(replace(self._listed, fault_plan=[]), env))
        self._sees_files = issubclass(
            self._scenario.system, KeepsData
        ) and not event_options.obstacle(events.FILE, self._scenario.backend)
        ops = [*run.read_history().ops]
        marks = {op.value: op.index for op in ops if op.process == NEMESIS and op.f == PHASE}
        if MAIN in marks:
            ops = ops[marks[MAIN] : marks.get(HEAL, len(ops)) + 1]
        else:  # It failed during the set-up, so its main phase is empty.
            ops = [Op(index=0, time=0, type=OpType.INFO, process=NEMESIS, f=PHASE, value=MAIN)]
        self._ops = {op.index: op for op in ops}
        self._faults = self._read_faults(run)

    def tests(self) -> Iterator[Spec]:
        """Yield resolved tests without end. Raises UsageError for a fault that cannot be real."""
        for turn in count():
            seed = (self._listed.seed or 0) + turn
            for test in (self._with_listed_operations, self._under_load):
                yield in_environment(replace(test(turn), seed=seed), self._env)

    def simulated_without_faults(self) -> Spec:
        """Return the test that shows whether the finding needs its faults at all."""
        return replace(self._listed, fault_plan=[])

    def limits(self) -> list[str]:
        """Return what the simulator did that real nodes cannot repeat exactly."""
        found = ["delay threads as the simulator did"] if self._listed.stall_every else []
        if any(map(_is_in_set_up, self._listed.fault_plan)):
            found.append("aim a kill during the first start, or prove that it did harm")
        for fault in self._faults:
            if (fault.planned.plan or {}).get("thread"):
                found.append("stall a single thread")
            elif fault.at and self._event(fault, 0).get("at") != events.FILE:
                noun = fault_kind(fault.planned.kind).noun
                found.append(f"place {noun} exactly {event_text(fault.at, is_brief=True)}")
        return [*dict.fromkeys(found)]

    def _read_faults(self, run: RunDirectory) -> list[_Fault]:
        ledger = read_ledger(run.ledger)
        ats = {each.id: each.at for each in ledger if each.stage is FaultStage.APPLIED}
        planned = (each for each in self._listed.fault_plan if not _is_in_set_up(each))
        faults: dict[int, _Fault] = {}
        in_flight: dict[int | str, Op] = {}
        for op in self._ops.values():
            if op.process == NEMESIS and op.f in (PHASE, *MARKS):
                continue
            if (call := in_flight.pop(op.process, None)) is None:
                in_flight[op.process] = op
            elif op.process == NEMESIS and (number := (op.value or {}).get("fault")) is not None:
                if number in faults:
                    faults[number].ended = call.index
                    continue
                fault = faults[number] = _Fault(next(planned), call.index, op.index, max(self._ops))
                if "place" in (at := ats.get(number, {})):
                    fault.at, fault.request = at, self._interrupted(at, [*in_flight.values()])
                is_late = fault.request is not None and fault.request.index < call.index
                if is_late or "waited_s" not in fault.at or at["event"] == events.REQUEST:
                    fault.began = self._just_before(fault, [*faults.values()][:-1])
        return [*faults.values()]

    def _interrupted(self, at: Mapping[str, Any], in_flight: Sequence[Op]) -> Op | None:
        """Return the request that an event most likely belongs to."""
        is_read = self._scenario.workload.has_no_effect
        return max(
            in_flight,
            key=lambda op: (_place(op) == at["place"], not is_read(op), op.index),
            default=None,
        )

    def _just_before(self, fault: _Fault, earlier: Sequence[_Fault]) -> int:
        """Return when a fault has to begin its wait, so that it sees its request."""
        if not fault.at:
            return fault.hit
        steps = [step for each in earlier for step in (each.hit, each.ended) if step < fault.hit]
        after_last_step = max(steps, default=min(self._ops)) + 1
        return max(after_last_step, fault.request.index if fault.request else 0)

    def _event(self, fault: _Fault, turn: int) -> _Plan:
        """Return the fields with which a fault waits on real nodes."""
        kind, event, place = fault.planned.kind, fault.at.get("event"), fault.at.get("place", "")
        if event is None or not fault_kind(kind).can_wait:
            return {}
        if self._can_stop_at_files(fault) and event in (events.FILE, events.MAINTENANCE):
            return {"at": events.FILE, "matching": _file_pattern(place, is_loose=turn % 2 == 1)}
        if self._can_stop_at_files(fault) and event == events.UNFLUSHED and turn % 2:
            return {"at": events.FILE, "matching": "^before flush"}
        if event in (events.ACK, events.UNFLUSHED):
            return {"at": events.ACK, **({"matching": place} if event == events.ACK else {})}
        if event == events.LOG:
            parts = without_numbers(place).split("#")
            return {"at": events.LOG, "matching": r"\w+".join(map(re.escape, parts))}
        if (request := fault.request) is None:
            return {}
        after_s = (self._ops[fault.hit].time - request.time) / 1e9 * _DELAYS[turn % len(_DELAYS)]
        return {
            "at": events.REQUEST,
            "matching": f"^{re.escape(_place(request))}$",
            "after_s": min(round(after_s, 6), events.WITHIN_MAX_S) * (after_s >= _DELAY_MIN_S),
        }

    def _can_stop_at_files(self, fault: _Fault) -> bool:
        return self._sees_files and fault.planned.kind in _CRASHES

    def _times(self, pace: float) -> dict[int, float]:
        """Return the time of each moment, in seconds since the main phase began."""
        after = dict.fromkeys(self._ops, 0.0)
        responses = [op.index for op in self._ops.values() if op.type is OpType.OK]
        for index in responses:
            after[index] = min(_RESPONSE_S, _RESPONSES_MAX_S / len(responses))
        for fault, following in zip(self._faults, [*self._faults[1:], None], strict=False):
            starts = fault_kind(fault.planned.kind).ends_process
            is_awaited = following is not None and _interrupts_recovery(following)
            after[fault.began - 1] += _FAULT_S * bool(fault.at)
            after[fault.hit] += _FAULT_S * (not (fault.planned.plan or {}).get(BACKGROUND))
            after[fault.ended] += 0 if is_awaited else _START_S if starts else _FAULT_S
            if _interrupts_recovery(fault):
                after[fault.hit - 1] += _START_S
        times, added_s, origin_ns = {}, _FAULT_S, self._ops[min(self._ops)].time
        for index, op in self._ops.items():
            # The microsecond keeps the order of steps that were simultaneous.
            times[index] = round((op.time - origin_ns) / 1e9 + added_s, 6)
            added_s += after[index] * pace + 1e-6
        return times

    def _placed(
        self, fault: _Fault, event: _Plan, times: Mapping[int, float], pace: float
    ) -> PlannedFault:
        plan = {name: value for name, value in (fault.planned.plan or {}).items() if name != "move"}
        if fault_kind(fault.planned.kind).can_wait:
            plan = events.without_event(plan)
        lead_s = _FAULT_S * pace
        at_s = round(times[fault.began] - lead_s, 6) if event else times[fault.hit]
        # A fault that lets the request through can simply begin first, and is then never too late.
        if event and (event.get("after_s") != 0 or fault_kind(fault.planned.kind).halts_node):
            within_s = times[fault.hit] - at_s + lead_s + event.get("after_s", 0)
            plan |= event | {"within_s": round(min(within_s, events.WITHIN_MAX_S), 3)}
        hold_s = max(round(times[fault.ended] - at_s, 6), 1e-6)
        return replace(fault.planned, at_s=at_s, hold_s=hold_s, plan=plan)

    def _with_listed_operations(self, turn: int) -> Spec:
        pace = _PACES[turn % len(_PACES)]
        times = self._times(pace)
        faults = [self._placed(each, self._event(each, turn), times, pace) for each in self._faults]
        operations = [*self._operations(times)]
        return replace(
            with_clients(self._listed, max((op.worker + 1 for op in operations), default=0)),
            fault_plan=[*filter(_is_in_set_up, self._listed.fault_plan), *faults],
            operations=operations,
            time_limit=round(max(times.values()) + _FAULT_S, 3),
            follow_leader=False,
            regression=True,
        )

    def _operations(self, times: Mapping[int, float]) -> Iterator[PlannedOperation]:
        """Yield the operations, each for a worker of the node that it was sent to."""
        pinned = PinnedWorkers(self._listed, self._scenario.client_nodes)
        calls = [op for op in self._ops.values() if op.type is OpType.INVOKE]
        for planned, call in zip(operations_of(self._listed), calls, strict=True):
            worker = pinned.worker_for(planned.worker, call.node)
            yield replace(planned, at_s=times[call.index], worker=worker)

    def _under_load(self, turn: int) -> Spec:
        pace = _PACES[turn % len(_PACES)]
        times = self._times(pace)
        period_s = max(times.values()) + _START_S * pace
        repeats = max(1, int(_LOAD_S / period_s))
        faults = [*filter(_is_in_set_up, self._listed.fault_plan)]
        for number in range(repeats):
            later = {index: at_s + number * period_s for index, at_s in times.items()}
            for fault in self._faults:
                event = self._event(fault, turn + number)
                if fault.request is not None and event.get("at") == events.REQUEST:
                    event = {"at": events.REQUEST, "matching": f"^{re.escape(fault.request.f)}"}
                    if self._can_stop_at_files(fault) and number % 2:
                        event = {"at": events.FILE}
                event |= {"draw": f"{turn}/{len(faults)}"} if event else {}
                faults.append(self._placed(fault, event, later, pace))
        return replace(
            with_clients(self._listed, _CLIENTS),
            fault_plan=faults,
            operations=None,
            time_limit=round(repeats * period_s, 3),
            rate=_RACING_RATE if self._listed.stall_every or not faults else _RATE,
            regression=False,
        )


def control_of(test: Spec) -> Spec | None:
    """Return a try without what its finding needs: the faults, or else concurrent clients.

    Listed steps without a fault have no control, because they add nothing to the finding's own.
    """
    if test.moves is not None:
        return without_faults(test) if test.fault_kinds else None
    if test.fault_plan:
        return replace(test, fault_plan=[])
    alone = replace(test, concurrency=1, patient_timeout=None)
    return None if test.regression else with_clients(alone, 1)


def _file_pattern(place: str, *, is_loose: bool) -> str:
    """Return the pattern for a simulated file operation on a real disk.

    A loose pattern ignores the earlier operations and the file's size, which may differ there.
    """
    if is_loose:
        place = place.partition(",")[0].removesuffix(f" {CAN_TEAR}")
    # The Python guest does not know how a C extension changes a folder.
    return re.escape(place).replace(re.escape("change a name"), r"(?!write|flush)\w+ \S+")


def _place(request: Op) -> str:
    return request.f if request.key is None else f"{request.f} on {request.key}"


def _is_in_set_up(fault: PlannedFault) -> bool:
    return events.is_in_first_start(fault.plan)


def _interrupts_recovery(fault: _Fault) -> bool:
    return bool(fault.at) and (fault.planned.plan or {}).get(events.DURING) == events.RECOVERY
