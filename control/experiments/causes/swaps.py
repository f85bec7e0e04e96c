"""Replaces the faults of one kind with another kind, at the same places.

A fault that is enough to show a bug is seldom the only one. If a lost response leaves half of an
order behind, a kill at that moment does so too, and a fix that only retries will not help.
"""

from collections.abc import Iterator, Sequence
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from labrys.checkers.fault_kinds import USUAL, fault_kind
from labrys.control.base.node_names import role_of
from labrys.control.experiments.causes.strikes import Strike
from labrys.control.experiments.regression.survivable import fair_options, survivable_kinds
from labrys.control.experiments.steps import with_moves
from labrys.control.nemesis.events import events
from labrys.control.nemesis.network import grudge
from labrys.control.nemesis.registry import packages_for
from labrys.control.nemesis.timing.moves import moves
from labrys.control.nemesis.timing.moves.moves import Move
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.scenario.scenario import Scenario
from labrys.control.spec.spec import Spec
from labrys.control.systems.roles.stack import dependencies_of

_STALL_S: Final = 7.0
"""A stall only matters if it outlasts a timeout."""
_RECOVERY_S: Final = 3.0
"""The steps after a swapped fault come this much later, so that they find the system running."""


class Swap(NamedTuple):
    """A test in which another kind of fault has replaced one."""

    kind: str
    nodes: tuple[str, ...]
    """What the new kind hits, unless the test has moves."""
    spec: Spec


def swaps_of(spec: Spec, kind: str, strikes: Sequence[Strike]) -> Iterator[Swap]:
    """Return the tests with another fault in place of a kind.

    `strikes` lists where the faults hit when this test ran.
    """
    others = [each for each in survivable_kinds(spec) if each in USUAL and each != kind]
    if isinstance(spec.moves, list):
        return _swaps_of_moves(spec, spec.moves, kind, others)
    return _swaps_of_faults(spec, strikes, kind, others)


def _swaps_of_moves(
    spec: Spec, played: Sequence[Move], kind: str, others: Sequence[str]
) -> Iterator[Swap]:
    for other in others:
        listed = [_swapped_move(move, kind, other) for move in played]
        if kind not in moves.kinds_of(listed):
            yield Swap(other, (), with_moves(spec, listed))


def _swaps_of_faults(
    spec: Spec, strikes: Sequence[Strike], kind: str, others: Sequence[str]
) -> Iterator[Swap]:
    faults = sorted((f for f in spec.fault_plan if f.kind == kind), key=lambda fault: fault.at_s)
    hit = [each for each in strikes if each.kind == kind]
    if len(hit) != len(faults) or not all(each.nodes for each in hit):
        return
    if any(events.is_in_first_start(fault.plan) for fault in faults):
        return  # Only a kill can hit there.
    nodes = tuple(sorted({node for each in hit for node in each.nodes}))
    is_at_file = _all_wait_for(faults, [events.FILE])
    for other in others:
        if _can_hit(spec, other, nodes) and (is_at_file or other != "disk"):
            swapped = [_swapped(spec, f, other, s.nodes) for f, s in zip(faults, hit, strict=True)]
            yield Swap(other, nodes, _with_room(spec, faults, swapped))
    # A fault of a dependency also interrupts its caller.
    callers = Scenario(spec).client_nodes
    if {*nodes}.isdisjoint(callers) and spec.roles and _can_hit(spec, "kill", callers):
        kills = [
            PlannedFault(at_s=each.at_s, hold_s=0.1, kind="kill", options={"targets": [[*callers]]})
            for each in hit
        ]
        if "kill" in (kind, *others):
            yield Swap("kill", callers, _with_room(spec, faults, kills))
    # A fault of a caller in the middle of an exchange also loses the response of its dependency.
    called = called_nodes(spec)
    is_in_exchange = _all_wait_for(faults, events.OF_EXCHANGES)
    is_of_caller = is_in_exchange and called and {*nodes}.isdisjoint(called)
    if is_of_caller and "answers" in others and _can_hit(spec, "answers", called):
        lost = [_swapped(spec, fault, "answers", called) for fault in faults]
        yield Swap("answers", called, _with_room(spec, faults, lost))
    # A connection also fails if its other end does. One node stands for each role there.
    if (alike := fault_kind(kind).at_other_end) and alike in others:
        for node in {role_of(each): each for each in reversed(called)}.values():
            if (node,) != nodes and _can_hit(spec, alike, [node]):
                swapped = [_swapped(spec, fault, alike, [node]) for fault in faults]
                yield Swap(alike, (node,), _with_room(spec, faults, swapped))


def called_nodes(spec: Spec) -> tuple[str, ...]:
    """Return the nodes of the roles that others depend on, such as a database."""
    roles = dependencies_of(Scenario(spec).deployed_system)
    return tuple(node for node in spec.node_names if role_of(node) in roles)


def crashed_at_rest(spec: Spec, kind: str, nodes: Sequence[str]) -> tuple[Spec, Spec]:
    """Return two tests with only the listed operations. The first then crashes the idle nodes."""
    at_s = max((op.at_s for op in spec.operations or ()), default=0.0) + _STALL_S
    options = {**fault_kind(kind).swap_options, "targets": [[*nodes]]}
    crash = PlannedFault(at_s=at_s, hold_s=0.1, kind=kind, options=options)
    control = replace(spec, fault_plan=[], time_limit=at_s + _RECOVERY_S)
    return replace(control, fault_plan=[crash]), control


def _can_hit(spec: Spec, kind: str, nodes: Sequence[str]) -> bool:
    package, system = packages_for(spec.system)[kind], Scenario(spec).deployed_system
    roles = {*map(role_of, nodes)}
    is_cut = kind != "partition" or len(nodes) < spec.nodes
    return is_cut and roles.isdisjoint({*package.spared(system), *package.out_of_reach(system)})


def _all_wait_for(faults: Sequence[PlannedFault], names: Sequence[str]) -> bool:
    """Whether each fault waits for exactly one of these events."""
    return all(_event_of(fault).get("at") in [[name] for name in names] for fault in faults)


def _event_of(fault: PlannedFault) -> dict[str, Any]:
    """Return the options with which another fault waits for the same event."""
    if not fault_kind(fault.kind).can_wait:
        return {}
    if fault.plan is not None:
        return events.options_in(fault.plan)
    return {name: value for name, value in fault.options.items() if name in events.EVENT_OPTIONS}


def _swapped(spec: Spec, fault: PlannedFault, kind: str, nodes: Sequence[str]) -> PlannedFault:
    event = _event_of(fault)
    hold_s = fault.hold_s + _STALL_S * fault_kind(kind).stalls_callers
    if kind == "partition":
        rest = [node for node in spec.node_names if node not in nodes]
        cut = grudge.to_json(grudge.complete([nodes, rest]))
        plan: dict[str, Any] = {"shape": "isolate-one", "grudge": cut}
        plan |= {name: value[0] if name == "at" else value for name, value in event.items()}
        plan |= {"optional": True, "draw": "swap"} if event else {}
        return PlannedFault(at_s=fault.at_s, hold_s=hold_s, kind=kind, plan=plan)
    options = {
        **fair_options(spec, kind),
        **fault_kind(kind).swap_options,
        **event,
        "targets": [[*nodes]],
    }
    return PlannedFault(at_s=fault.at_s, hold_s=hold_s, kind=kind, options=options)


def _with_room(spec: Spec, old: Sequence[PlannedFault], new: Sequence[PlannedFault]) -> Spec:
    """Return the test with the new faults, and with each step that followed an old one later."""
    delays = [
        (before.until_s, max(0.0, after.until_s - before.until_s) + _RECOVERY_S)
        for before, after in zip(old, new, strict=True)
    ]

    def later(at_s: float) -> float:
        return round(at_s + sum(delay_s for since_s, delay_s in delays if since_s <= at_s), 9)

    kept = [fault for fault in spec.fault_plan if fault not in old]
    faults = sorted((replace(f, at_s=later(f.at_s)) for f in (*kept, *new)), key=lambda f: f.at_s)
    return replace(
        spec,
        fault_plan=faults,
        operations=[replace(op, at_s=later(op.at_s)) for op in spec.operations or ()],
        time_limit=round(spec.time_limit + sum(delay_s for _, delay_s in delays), 3),
    )


def _swapped_move(move: Move, kind: str, other: str) -> Move:
    if other in moves.AWAY and kind in move.away:
        move = move.with_away([*dict.fromkeys(other if it == kind else it for it in move.away)])
    if (kind, other) == (moves.POWER, moves.KILL):
        crash = moves.KILL if move.until_file else None
        move = replace(move, restart=move.restart and moves.KILL, crash=crash)
    return move
