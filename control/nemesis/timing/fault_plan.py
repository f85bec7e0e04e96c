"""Faults at fixed times: from a list in a spec or a file, or from an earlier run."""

import re
from collections.abc import Iterable, Mapping, Sequence
from itertools import count
from typing import Any, Final

import msgspec

from labrys.checkers.fault import FaultEvent
from labrys.checkers.fault_kinds import fault_kind
from labrys.checkers.history import HEAL, MAIN, PHASE
from labrys.checkers.op import NEMESIS, Op
from labrys.checkers.support.fault_effects import COMMAND
from labrys.control.base.choices import check_choice
from labrys.control.errors import UsageError
from labrys.control.nemesis.events import event_options, events
from labrys.control.nemesis.events.background import BACKGROUND
from labrys.control.nemesis.events.waiting import WaitingFault
from labrys.control.nemesis.faults.age import UNTIL_TIMER
from labrys.control.nemesis.faults.answers import CUT, FIELDS_OF_CUT, Answers, asks_for_cut
from labrys.control.nemesis.faults.partition import REJECTS
from labrys.control.nemesis.package import FaultPackage
from labrys.control.nemesis.targets.nodes import WITH_LEADER, WITHOUT_LEADER
from labrys.control.nemesis.targets.target_words import roles_of
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.workloads.booleans import as_boolean
from labrys.workloads.generator import MARKS, Generator, Pending, Step, assign, template
from labrys.workloads.generator.context import Context

SECONDS_MAX: Final = 1e6
_MOMENT_S: Final = 1e-6
DRAWS: Final = 60
"""This many drawn plans contain every form that a plan of one kind can have."""
LANE: Final = "lane"
"""In the ops that begin and end a fault: tells it from others of its kind that overlap it."""
_OF_DISKS: Final = ("expire_s", "names", "lie", "writeback_ms")
"""The options of `power` that set up the disks for the whole run."""
_OPTIONAL: Final = frozenset(
    {"role", "also", "towards", "others", "flush_set_up", *_OF_DISKS, "move"}
    | {BACKGROUND, COMMAND, events.DURING, events.DELAY, UNTIL_TIMER, "steps_max", REJECTS}
)
"""The fields that a plan has only for some words of its options, or as a part of a move or an
episode."""


def check_plan(faults: Sequence[PlannedFault], time_limit_s: float) -> None:
    """Raise UsageError for invalid times, naming the fault by its place in the list."""
    for number, fault in enumerate(faults, start=1):
        where = f"fault_plan: fault {number} ({fault.kind})"
        if not 0 <= fault.at_s <= SECONDS_MAX:
            raise UsageError(f"{where}: at_s {fault.at_s:g}: must be 0 or more seconds")
        if not 0 < fault.hold_s <= SECONDS_MAX:
            raise UsageError(f"{where}: hold_s {fault.hold_s:g}: must be more than 0 seconds")
        if fault.at_s >= time_limit_s:
            raise UsageError(
                f"{where}: at_s {fault.at_s:g} is not before the end of the test, "
                f"{time_limit_s:g} s; set a longer --time-limit"
            )
        if fault.options and fault.plan is not None:
            raise UsageError(f"{where}: set either `options` or `plan`, not both")
        if events.is_in_first_start(fault.plan) and fault.kind != "kill":
            raise UsageError(f"{where}: only a kill can interrupt the first start")
        if "every_writes" in fault.options:
            raise UsageError(
                f"{where}: every_writes: a listed fault happens once, at its time; remove this "
                "option, or use --faults"
            )
        if "first_start" in fault.options:
            raise UsageError(
                f"{where}: first_start: a listed fault cannot have this option; give it a `plan` "
                f"with `during: {events.FIRST_START}`"
            )
        try:
            msgspec.convert(events.options_in(_of_event(fault)), event_options.EventOptions).check(
                None
            )
        except (UsageError, msgspec.ValidationError) as error:
            raise UsageError(f"{where}: plan: {error}") from error


def _of_event(fault: PlannedFault) -> dict[str, Any]:
    """Return the plan of a fault, if it is one that may name an event."""
    return (fault.plan or {}) if fault_kind(fault.kind).can_wait else {}


def options_of(faults: Sequence[PlannedFault]) -> dict[str, dict[str, Any]]:
    """Return the kinds of a list, each with the events that its faults ask for."""
    options: dict[str, dict[str, Any]] = {fault.kind: {} for fault in faults}
    for fault in faults:
        # The set-up comes before any fault, so one fault that asks for this decides for all.
        if as_boolean((fault.plan or fault.options).get("flush_set_up")) is False:
            options[fault.kind]["flush_set_up"] = False
        if fault.kind == Answers.kind and asks_for_cut(fault.plan or fault.options):
            options[fault.kind]["modes"] = [CUT]
        given = (fault.plan or fault.options) if fault.kind == "power" else {}
        options[fault.kind] |= {name: given[name] for name in _OF_DISKS if name in given}
        plan = _of_event(fault)
        if not as_boolean((plan or fault.options).get("optional")):
            for event in events.asked(fault.options or events.options_in(plan)):
                options[fault.kind].setdefault("at", []).append(event)
    return options


def faults_of(
    ops: Iterable[Op], starts: dict[str, str], stops: dict[str, str]
) -> list[PlannedFault]:
    """Return the faults in a history, as planned before leaders were looked up.

    `starts` and `stops` give the kind by the `f` of the op that begins and ends its faults. A fault
    without an end lasts until the heal. Plans name no leader, so it is looked up again.
    """
    main_ns = end_ns = 0
    invocations: list[Op] = []
    is_completion = False
    for op in ops:
        if op.process != NEMESIS:
            end_ns = max(end_ns, op.time)
        elif op.f == PHASE:
            main_ns = op.time if op.value == MAIN else main_ns
            if op.value == HEAL:
                end_ns = op.time
                break
        elif op.f not in MARKS:
            # The nemesis does one thing at a time: an invocation is followed by its completion.
            if not is_completion:
                invocations.append(op)
            is_completion = not is_completion
    found: list[PlannedFault] = []
    for place, op in enumerate(invocations):
        kind = starts.get(op.f)
        if kind is None:
            continue
        ends = (
            later.time
            for later in invocations[place + 1 :]
            if kind in (starts.get(later.f), stops.get(later.f)) and lane_of(later) == lane_of(op)
        )
        hold_ns = next(ends, end_ns) - op.time
        at_s, hold_s = round((op.time - main_ns) / 1e9, 9), round(max(hold_ns, 1000) / 1e9, 9)
        plan = {name: value for name, value in (op.value or {}).items() if name != LANE}
        fault = PlannedFault(at_s=at_s, hold_s=hold_s, kind=kind, plan=plan)
        found.append(
            msgspec.structs.replace(fault, at_s=0)
            if events.is_in_first_start(fault.plan)
            else fault
        )
    return found


def lane_of(op: Op) -> int:
    return op.value.get(LANE, 0) if isinstance(op.value, dict) else 0


def _lanes(faults: Sequence[PlannedFault]) -> dict[int, int]:
    """Return, by position in the list, the first lane of its kind that is free for each fault."""
    lanes = {}
    busy_until_s: dict[tuple[str, int], float] = {}
    for turn, fault in sorted(enumerate(faults), key=lambda entry: entry[1].at_s):
        if not events.is_in_first_start(fault.plan):
            lane = next(n for n in count() if busy_until_s.get((fault.kind, n), 0) <= fault.at_s)
            lanes[turn], busy_until_s[fault.kind, lane] = lane, fault.until_s
    return lanes


def at_their_places(
    faults: Sequence[PlannedFault], ledger: Iterable[FaultEvent]
) -> list[PlannedFault]:
    """Return all faults of a run, so that each falls where it fell, also if others are left out.

    One that waited in vain falls at the time at which it did; the others wait for their place.
    """
    waits = (event.at for event in ledger if event.at)
    found = []
    for fault in faults:
        plan = _of_event(fault)
        at = {} if plan.get("at", events.TIME) == events.TIME else next(waits, {})
        if "after_s" in at:  # of all requests of that name it has to be the same
            plan = plan | {"matching": f"^{re.escape(at['place'])}$", "after_s": at["after_s"]}
            if plan != fault.plan:  # Otherwise it has been placed before.
                fault = _later(fault, max(0, at["waited_s"] - at["after_s"] - _MOMENT_S), plan)
        elif "place" in at:
            # The summary of one message can be the beginning of another.
            end = "$" * (at["event"] in events.OF_EXCHANGES)
            plan = plan | {"matching": re.escape(at["place"]) + end}
            fault = msgspec.structs.replace(fault, plan=plan)
        elif at and not events.is_in_first_start(fault.plan):
            fault = _later(fault, at["waited_s"], events.without_event(plan))
        found.append(fault)
    return found


def _later(fault: PlannedFault, by_s: float, plan: dict[str, Any]) -> PlannedFault:
    """Return a fault with another plan, which begins later and ends at the same time."""
    at_s = min(round(fault.at_s + by_s, 9), round(fault.until_s - _MOMENT_S, 9))
    hold_s = round(fault.until_s - at_s, 9)
    return msgspec.structs.replace(fault, at_s=at_s, hold_s=hold_s, plan=plan)


class FixedSchedule(Generator, frozen=True, kw_only=True):
    """Returns ops at fixed times, relative to the first call."""

    steps: tuple[tuple[int, Op], ...]
    """(nanoseconds, op), in order of time."""
    place: int = 0
    origin: int | None = None

    def op(self, ctx: Context) -> Step | None:
        """Return the next op when it is due. An op that is late is not skipped."""
        if self.place == len(self.steps):
            return None
        origin = ctx.time if self.origin is None else self.origin
        here = msgspec.structs.replace(self, origin=origin)
        due_ns, op = self.steps[self.place]
        if ctx.time < origin + due_ns:
            return Pending(origin + due_ns), here
        assigned = assign(ctx, op)
        if isinstance(assigned, Pending):
            return assigned, here
        return assigned, msgspec.structs.replace(here, place=self.place + 1)


def play(faults: Sequence[PlannedFault], plans: Sequence[FaultPackage], seed: str) -> Generator:
    """Return the generator of a list; `plans` are the packages with each fault's own options.

    Raises UsageError for a plan that does not match its kind, or names unknown nodes.
    """
    steps, lanes = [], _lanes(faults)
    for turn, (fault, package) in enumerate(zip(faults, plans, strict=True)):
        if fault.plan is None:
            plan = package.plan(turn, f"{seed}/{fault.kind}")
        else:
            plan = fault.plan
            _check_plan(turn + 1, fault.kind, plan, package)
        if events.is_in_first_start(fault.plan):
            continue
        lane = {LANE: lanes[turn]} if lanes[turn] else {}
        steps += [
            (fault.at_s, 1, template(package.start_f, plan | lane)),
            (fault.until_s, 0, template(package.stop_f, lane or None)),
        ]
    # At the same time ends come first, then starts in the order of the list.
    steps.sort(key=lambda step: step[:2])
    return FixedSchedule(
        steps=tuple(
            (round(at_s * 1e9), msgspec.structs.replace(op, process=NEMESIS))
            for at_s, _, op in steps
        )
    )


def _check_plan(number: int, kind: str, plan: Mapping[str, Any], package: FaultPackage) -> None:
    where = f"fault_plan: fault {number} ({kind})"
    drawn = [package.plan(turn, "") for turn in range(DRAWS)]
    of_event = events.PLAN_FIELDS if isinstance(package, WaitingFault) else ()
    fields, forms = plan.keys() - {*of_event, *_OPTIONAL}, [one.keys() - _OPTIONAL for one in drawn]
    if plan.get("targets") in (WITH_LEADER, WITHOUT_LEADER):  # these are not drawn by default
        forms = [form - {"fallback"} | {"order"} for form in forms if "fallback" in form]
    if isinstance(package, Answers) and asks_for_cut(plan):
        forms = [form | FIELDS_OF_CUT for form in forms]
    if fields not in forms:
        example = msgspec.json.encode(drawn[0]).decode()
        raise UsageError(f"{where}: this is not a valid plan for {kind}; for example: {example}")
    check_names(number, kind, plan, package.env.nodes)


def check_names(number: int, kind: str, plan: Mapping[str, Any], nodes: Sequence[str]) -> None:
    """Raise UsageError if a plan names a node or a role that the test does not have."""
    where = f"fault_plan: fault {number} ({kind})"
    if "role" in plan:
        check_choice("role", str(plan["role"]), roles_of(nodes), where=where)
    unknown = sorted(_nodes_in(plan) - {*nodes})
    if unknown:
        raise UsageError(
            f"{where}: unknown nodes {', '.join(unknown)}; this test has "
            f"{', '.join(nodes)}. Use as many nodes as the run that the plan comes from"
        )


def _nodes_in(plan: Mapping[str, Any]) -> set[str]:
    """Return the names that a plan has in the places of nodes."""
    grudge = plan.get("grudge")
    lists = [plan.get(field) for field in ("nodes", "order", "also", "towards", "others")]
    lists += [list(grudge), *grudge.values()] if isinstance(grudge, dict) else []
    lists += [[plan["fallback"]]] if "fallback" in plan else []
    return {str(node) for nodes in lists if isinstance(nodes, list | tuple) for node in nodes}
