"""The variations of a regression test.

A shrunk test is a single timetable, which a harmless edit or a partial fix makes miss its bug. Its
variations keep what shrinking has shown to be necessary: the kinds of faults, their targets and
their kinds of event. A *near* variation also keeps the steps, and changes their times and the seed.
A *wide* one draws new operations, and repeats the faults many times.

A partial fix often copes only with the fault that happened to show the bug. So further variations
inject the *other* faults that the system should survive: at the same places, and with new steps.
"""

from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from itertools import chain, combinations, count, cycle
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from labrys.checkers.fault_kinds import fault_kind
from labrys.control.base.node_names import NO_ROLE, role_of
from labrys.control.errors import UsageError
from labrys.control.experiments.causes.strikes import Strike
from labrys.control.experiments.causes.swaps import swaps_of
from labrys.control.experiments.listed import with_clients
from labrys.control.experiments.regression.survivable import fair_options, survivable_kinds
from labrys.control.experiments.steps import LONG_S, TIME_LIMIT_S, listed_steps
from labrys.control.nemesis.events import event_options, events
from labrys.control.nemesis.registry import packages_for
from labrys.control.nemesis.timing import pivots
from labrys.control.nemesis.timing.moves import checks, moves
from labrys.control.nemesis.timing.moves.moves import Move
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.timing import APPLICATION, CLUSTER, Moves, fault_options
from labrys.control.sim.native import requirements
from labrys.control.spec.spec import Spec
from labrys.workloads.builtin.register import Values

_Fields = dict[str, Any]

WIDE, NEAR = "wide", "near"
RACING_THREADS: Final = {"stall_every": 100_000, "preempt_every": 10, "cores": 4}
"""Delays threads where they synchronize, and hardly anywhere else."""
_ORDER: Final = (WIDE, NEAR, WIDE, NEAR, NEAR, NEAR, NEAR, NEAR)
"""This sequence is played again and again, up to `_VARIATIONS_MAX`."""
_VARIATIONS_MAX: Final = 24
_ROUNDS: Final = 16
_CLUSTER_ROUNDS: Final = 8
_ROUNDS_OF_KIND: Final = 2
_BURST_ROUNDS: Final = 4
_MOVES: Final = 24
_LONG_ROUNDS: Final = 2
_CLIENTS: Final = 6
_LOADED_S: Final = 10.0
_LONG_TEXT: Final = 4096
"""If a test writes a longer text, wide variations also write texts beyond larger buffers."""
_RATE, _BURST_RATE, _MAINTENANCE_RATE = 30.0, 300.0, 400.0
_WRITES: Final = 200
"""A fault waits for maintenance for this many writes, plus two for each listed operation."""
_OF_CRASHES: Final = (events.REQUEST, events.FILE, events.ACK)
"""A partial fix moves the moment at which a crash does harm, so all of these are tried."""
_PLAN_FIELDS: Final = {
    "modes": "mode",
    "shapes": "shape",
    "operations": "operation",
    "damages": "damage",
    "files": "file",
    "rates": "rate",
    "strobe_period_ms": "period_ms",
}
"""The field in which a plan has the value of an option, unless it has the option's name."""


def variations_of(spec: Spec) -> Iterator[Spec]:
    """Yield the resolved variations of a regression test, always in the same order."""
    turns = {WIDE: count(), NEAR: count()}
    for number, sort in zip(range(1, _VARIATIONS_MAX + 1), cycle(_ORDER), strict=False):
        turn, seeded = next(turns[sort]), replace(spec, seed=(spec.seed or 0) + number)
        for fields in (
            _wide(seeded, turn) if sort == WIDE else [_fields(listed_steps(seeded).near(turn))]
        ):
            with suppress(UsageError):  # the next choice asks for less
                varied = resolve(fields)
                yield varied
                break


def with_other_faults(
    spec: Spec, strikes: Sequence[Strike], left_out: Collection[str]
) -> Iterator[Spec]:
    """Yield the resolved variations with faults that a test lacks; `strikes` come from its run."""
    swaps = (swap for kind in spec.fault_kinds for swap in swaps_of(spec, kind, strikes))
    swapped = (_fields(swap.spec) for swap in swaps if swap.kind not in left_out)
    for fields in chain(swapped, _with_all_faults(spec, left_out)):
        with suppress(UsageError):
            yield resolve(fields)


def burst_of(spec: Spec) -> Spec | None:
    """Return a test without faults whose requests race, if its threads can be delayed."""
    if not (delays := thread_delays(spec)):
        return None
    fields = _without_steps(spec) | delays | {"faults": [], "fault_timing": APPLICATION}
    with suppress(UsageError):
        return resolve(fields | {"fault_rounds": _BURST_ROUNDS, "rate": _BURST_RATE})
    return None


def moves_without(spec: Spec, kind: str) -> Spec | None:
    """Return a test that draws new moves, with all faults that could take the place of a kind."""
    alike = {kind, moves.POWER} if kind == moves.KILL else {kind}  # A power failure kills too.
    usual = [each for each in survivable_kinds(spec) if each in moves.KINDS]
    faults = {each: fair_options(spec, each) for each in usual if each not in alike}
    with suppress(UsageError):
        return resolve(_without_steps(spec) | {"moves": 2 * _MOVES, "faults": faults})
    return None


def _with_all_faults(spec: Spec, left_out: Collection[str]) -> Iterator[_Fields]:
    kinds = [kind for kind in survivable_kinds(spec) if kind not in (*spec.fault_kinds, *left_out)]
    fields = _without_steps(replace(spec, seed=(spec.seed or 0) + _VARIATIONS_MAX + 1))
    if isinstance(spec.moves, list):
        if of_moves := [kind for kind in kinds if kind in moves.KINDS]:
            given = {kind: _given(spec, kind) for kind in spec.fault_kinds}
            faults = {kind: fair_options(spec, kind) for kind in of_moves} | given
            yield fields | {"moves": _MOVES, "faults": faults}
    elif kinds:
        yield (
            fields
            | thread_delays(spec)
            | {
                "faults": {kind: fair_options(spec, kind) for kind in kinds},
                "fault_timing": APPLICATION,
                "fault_rounds": len(kinds) * max(_ROUNDS_OF_KIND, len(spec.roles)),
                "rate": _RATE,
            }
        )


def thread_delays(spec: Spec) -> _Fields:
    """Return the fields that delay threads where they synchronize, if that is possible."""
    backend = Scenario(spec).backend
    if not (backend.is_simulated and backend.runs_programs) or requirements.obstacle():
        return {}
    return {"stall_every": spec.stall_every} if spec.stall_every else {**RACING_THREADS}


def _given(spec: Spec, kind: str) -> _Fields:
    given = fault_options(spec)
    return {**(given.get(kind) or {})} if isinstance(given, dict) else {}


def sort_of(variation: Spec) -> str:
    """Return `NEAR` or `WIDE`."""
    return NEAR if variation.regression else WIDE


def _wide(spec: Spec, turn: int) -> Iterator[_Fields]:
    """Yield the choices for a wide variation, the best one first."""
    if any(
        isinstance(op.value, str) and len(op.value) > _LONG_TEXT for op in spec.operations or ()
    ):
        # Shrinking drops this option, and a partial fix often just enlarges a buffer.
        options = {"values": Values.LARGE.value, **spec.workload_options}
        yield from _with_new_operations(replace(spec, workload_options=options), turn)
    yield from _with_new_operations(spec, turn)


def _without_steps(spec: Spec) -> _Fields:
    """Return the fields of a test that draws its own operations, and has several clients."""
    return _fields(with_clients(spec, _CLIENTS)) | {
        "fault_plan": [],
        "operations": None,
        "moves": None,
        "regression": False,
        "time_limit": TIME_LIMIT_S,
    }


def _with_new_operations(spec: Spec, turn: int) -> Iterator[_Fields]:
    fields = _without_steps(spec)
    if isinstance(spec.moves, list) and spec.fault_kinds:
        yield fields | {"moves": msgspec.to_builtins(_drawn_like(spec.moves, spec))}
        return
    rounds = fields | {"fault_timing": APPLICATION, "fault_rounds": _ROUNDS, "rate": _RATE}
    if not spec.fault_plan:
        yield rounds | {"fault_rounds": _CLUSTER_ROUNDS, "rate": _BURST_RATE}
        return
    faults = {kind: _options(spec, kind, turn) for kind in spec.fault_kinds}
    if any(waits := [each.get("at") == [events.MAINTENANCE] for each in faults.values()]):
        # Only a run whose faults all wait for maintenance ends by itself.
        time_limit_s = TIME_LIMIT_S if all(waits) else _LOADED_S
        rounds = fields | {"rate": _MAINTENANCE_RATE, "time_limit": time_limit_s}
    elif (longest_s := max(fault.hold_s for fault in spec.fault_plan)) > LONG_S:
        rounds["fault_rounds"] = _LONG_ROUNDS * len(faults)
        rounds["time_limit"] = TIME_LIMIT_S + 10 * len(faults) * longest_s
    elif "age" in faults:
        rounds["fault_rounds"] = len(faults)
    elif max(spec.roles.values(), default=spec.nodes) >= pivots.NODES_MIN:
        rounds |= {"fault_timing": CLUSTER, "fault_rounds": _CLUSTER_ROUNDS, "follow_leader": True}
        rounds["faults_at_once"] = None if _has_overlap(spec.fault_plan) else 1
    yield rounds | {"faults": faults}
    yield rounds | {"faults": {kind: _as_planned(spec, kind) for kind in faults}}


def _has_overlap(faults: Sequence[PlannedFault]) -> bool:
    return any(a.at_s < b.until_s and b.at_s < a.until_s for a, b in combinations(faults, 2))


def _drawn_like(listed: Sequence[Move], spec: Spec) -> list[Move]:
    """Draw moves that isolate and crash nodes only in the ways, and the role, of a list."""
    away = _distinct([kind for move in listed for kind in move.away])
    crashes = _distinct([how for move in listed for how in (move.restart, move.crash)])
    if is_any_crash := any(move.until_file and not move.crash for move in listed):
        crashes = [how for how in checks.CRASHES if moves.kind_of(how) in spec.fault_kinds]
    role = next((move.role for move in listed if move.role), None)

    def allowed(how: str | None) -> str | None:
        return how if how in crashes else next(iter(crashes), None)

    drawn = []
    for move in Moves(replace(spec, moves=_MOVES)).moves:
        if move.away:
            move = move.with_away([kind for kind in move.away if kind in away] or away[:1])
        if move.until_file and not crashes:
            move = move.without_file_crash()
        if move.until_file and not is_any_crash:
            move = replace(move, crash=allowed(move.crash))
        drawn.append(replace(move, restart=move.restart and allowed(move.restart), role=role))
    return drawn


def _as_planned(spec: Spec, kind: str) -> _Fields:
    """Return options that limit a kind of fault to the targets and values that the test has."""
    faults = [fault for fault in spec.fault_plan if fault.kind == kind]
    plans = [fault.plan for fault in faults if fault.plan]
    options = _given(spec, kind) | faults[0].options
    if any(events.is_in_first_start(each.plan) for each in faults):
        options["first_start"] = True
    for option in msgspec.structs.fields(packages_for(spec.system)[kind].options_type):
        if option.name == "targets":
            values = [_target(plan) for plan in plans]
        elif option.name in events.PLAN_FIELDS:
            continue
        else:
            values = [plan.get(_PLAN_FIELDS.get(option.name, option.name)) for plan in plans]
        if values := _distinct(values):
            is_choice = isinstance(option.default, tuple) and option.name != "clocks"
            options[option.name] = values if is_choice else values[0]
    return options


def _options(spec: Spec, kind: str, turn: int) -> _Fields:
    """Return the options with which a kind of fault resembles its faults in the test."""
    faults = [fault for fault in spec.fault_plan if fault.kind == kind]
    plans = [fault.plan for fault in faults if fault.plan]
    options = _as_planned(spec, kind)
    if (hold_s := max(fault.hold_s for fault in faults)) > LONG_S:
        options["hold_s"] = 2 * hold_s
    if not fault_kind(kind).waits_by_default or not plans:
        return options
    options.pop("at", None)
    at = _distinct([plan.get("at") for plan in plans])
    if events.MAINTENANCE in at:
        writes = _WRITES + 2 * len(spec.operations or ())
        writes = min([writes, *filter(None, (plan.get("within_writes") for plan in plans))])
        return options | {"at": [events.MAINTENANCE], "within_writes": writes}
    if turn % 2:
        return options  # the default is a mix of all events
    sees_files = not event_options.obstacle(events.FILE, Scenario(spec).backend)
    more = _OF_CRASHES if kind in ("kill", "power") and sees_files else [events.REQUEST]
    return options | {"at": _distinct([*at, *more]), "optional": True}


def _target(plan: _Fields) -> str | list[str] | None:
    """Return the target of a plan; for a single node that was drawn, any node of its role."""
    nodes = plan.get("nodes")
    if nodes and (len(nodes) > 1 or plan.get("targets") == "named"):
        return [*nodes]
    role = role_of(nodes[0]) if nodes else plan.get("role", NO_ROLE)
    word = "one" if nodes else plan.get("targets")
    return word if role == NO_ROLE or word is None else f"{role}.{word}"


def _distinct(values: Sequence[Any]) -> list[Any]:
    return [each for n, each in enumerate(values) if each is not None and each not in values[:n]]


def _fields(spec: Spec) -> _Fields:
    fields: _Fields = msgspec.json.decode(msgspec.json.encode(spec))
    return fields
