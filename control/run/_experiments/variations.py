"""The variations of a regression test.

A shrunk test is a single timetable, which a harmless edit or a partial fix makes miss its bug. Its
variations keep what shrinking has shown to be necessary: the kinds of faults, their targets and
their kinds of event. A *near* variation also keeps the steps, and changes their times and the seed.
A *wide* one draws new operations, and repeats the faults many times.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import count, cycle
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from labrys.control.errors import UsageError
from labrys.control.nemesis._timing import events, moves, pivots
from labrys.control.nemesis.fault_plan import PlannedFault
from labrys.control.nemesis.nemesis import packages_for
from labrys.control.node_names import NO_ROLE, role_of
from labrys.control.spec._scenario.scenario import Scenario
from labrys.control.spec._scenario.timing import APPLICATION, CLUSTER
from labrys.control.spec.spec import Spec, resolve

_Fields = dict[str, Any]

_ORDER: Final = ("wide", "near", "wide", "near", "near", "near", "near", "near")
"""This sequence is played again and again, up to `_VARIATIONS_MAX`."""
_VARIATIONS_MAX: Final = 24
_STRETCHES: Final = (4, 1, 1, 1, 12, 1)
"""How much slower the near variations are. A partial fix often just raises a timeout."""
_REPEATS: Final = (3, 1, 1, 2, 1, 1)
"""How often they play a list of moves."""
_ROUNDS: Final = 16
_CLUSTER_ROUNDS: Final = 8
_MOVES: Final = 24
_LONG_S: Final = 7.0
"""A longer fault is not drawn by default, so a wide variation asks for it."""
_LONG_ROUNDS: Final = 2
_CLIENTS: Final = 6
_TIME_LIMIT_S: Final = 300.0
"""The rounds end a wide variation long before this."""
_RATE, _BURST_RATE, _MAINTENANCE_RATE = 30.0, 300.0, 400.0
_WRITES: Final = 200
"""A fault waits for maintenance for this many writes, plus two for each listed operation."""
_OF_CRASHES: Final = (events.REQUEST, events.FILE, events.ACK)
"""A partial fix moves the moment at which a crash does harm, so all of these are tried."""


def variations_of(spec: Spec) -> Iterator[Spec]:
    """Yield the resolved variations of a regression test, always in the same order."""
    turns = {"wide": count(), "near": count()}
    for number, sort in zip(range(1, _VARIATIONS_MAX + 1), cycle(_ORDER), strict=False):
        turn = next(turns[sort])
        for fields in _wide(spec, turn) if sort == "wide" else [_near(spec, turn)]:
            with suppress(UsageError):  # the next choice asks for less
                varied = resolve(fields | {"seed": (spec.seed or 0) + number})
                yield varied
                break


def _near(spec: Spec, turn: int) -> _Fields:
    if isinstance(spec.moves, list):
        once = [replace(move, until_file=_any_place(move.until_file)) for move in spec.moves]
        played = once * _REPEATS[turn % len(_REPEATS)]
        return _fields(replace(spec, moves=played, time_limit=max(spec.time_limit, _TIME_LIMIT_S)))
    is_short = all(fault.hold_s <= _LONG_S for fault in spec.fault_plan)
    factor = _STRETCHES[turn % len(_STRETCHES)] if is_short else 1
    return _fields(
        replace(
            spec,
            time_limit=spec.time_limit * factor,
            fault_plan=[_stretched(fault, factor) for fault in spec.fault_plan],
            operations=[replace(op, at_s=op.at_s * factor) for op in spec.operations or ()],
        )
    )


def _any_place(place: str | None) -> str | None:
    return place if place in (None, moves.UNFLUSHED) else moves.ANY_PLACE


def _stretched(fault: PlannedFault, factor: float) -> PlannedFault:
    return replace(fault, at_s=fault.at_s * factor, hold_s=fault.hold_s * factor)


def _wide(spec: Spec, turn: int) -> Iterator[_Fields]:
    """Yield the choices for a wide variation, the best one first."""
    clients = max(spec.concurrency, _CLIENTS)
    options = {**spec.workload_options}
    if "threads_per_key" in options:
        options["threads_per_key"] = clients
    fields = _fields(spec) | {
        "fault_plan": [],
        "operations": None,
        "moves": None,
        "regression": False,
        "concurrency": clients,
        "workload_options": options,
        "time_limit": _TIME_LIMIT_S,
    }
    if isinstance(spec.moves, list) and spec.fault_kinds:
        yield fields | {"moves": _MOVES}
        return
    rounds = fields | {"fault_timing": APPLICATION, "fault_rounds": _ROUNDS, "rate": _RATE}
    if not spec.fault_plan:
        yield rounds | {"fault_rounds": _CLUSTER_ROUNDS, "rate": _BURST_RATE}
        return
    faults = {kind: _options(spec, kind, turn) for kind in spec.fault_kinds}
    if any(each.get("at") == [events.MAINTENANCE] for each in faults.values()):
        rounds = fields | {"rate": _MAINTENANCE_RATE}
    elif (longest_s := max(fault.hold_s for fault in spec.fault_plan)) > _LONG_S:
        rounds["fault_rounds"] = _LONG_ROUNDS * len(faults)
        rounds["time_limit"] = _TIME_LIMIT_S + 10 * len(faults) * longest_s
    elif "age" in faults:
        rounds["fault_rounds"] = len(faults)
    elif max(spec.roles.values(), default=spec.nodes) >= pivots.NODES_MIN:
        if turn % 2 and faults.keys() <= {*moves.KINDS}:
            yield fields | {"moves": _MOVES, "faults": [*faults], "follow_leader": True}
        rounds |= {"fault_timing": CLUSTER, "fault_rounds": _CLUSTER_ROUNDS, "follow_leader": True}
    yield rounds | {"faults": faults}
    yield rounds | {"faults": spec.fault_options}


def _options(spec: Spec, kind: str, turn: int) -> _Fields:
    """Return the options with which a kind of fault resembles its faults in the test."""
    faults = [fault for fault in spec.fault_plan if fault.kind == kind]
    plans = [fault.plan for fault in faults if fault.plan]
    package = packages_for(spec.system)[kind]
    given = spec.fault_options
    options = {**(given.get(kind) or {})} if isinstance(given, dict) else {}
    options |= faults[0].options
    known = package.options_type.__struct_fields__
    for option, field in (("modes", "mode"), ("unsynced", "unsynced")):
        if option in known and (values := _distinct([plan.get(field) for plan in plans])):
            options[option] = values
    if kind in events.KINDS and (targets := _distinct([_target(plan) for plan in plans])):
        options["targets"] = targets
    if (hold_s := max(fault.hold_s for fault in faults)) > _LONG_S:
        options["hold_s"] = 2 * hold_s
    if kind not in events.KINDS or not plans:
        return options
    options.pop("at", None)
    at = _distinct([plan.get("at") for plan in plans])
    if events.MAINTENANCE in at:
        writes = _WRITES + 2 * len(spec.operations or ())
        return options | {"at": [events.MAINTENANCE], "within_writes": writes}
    if turn % 2:
        return options  # the default is a mix of all events
    sees_files = not events.obstacle(events.FILE, Scenario.of(spec).backend)
    more = _OF_CRASHES if kind in ("kill", "power") and sees_files else [events.REQUEST]
    return options | {"at": _distinct([*at, *more]), "optional": True}


def _target(plan: _Fields) -> str | list[str] | None:
    """Return the target of a plan; for a single node, any node of its role."""
    nodes = plan.get("nodes")
    if nodes and len(nodes) > 1:
        return [*nodes]
    role = role_of(nodes[0]) if nodes else plan.get("role", NO_ROLE)
    word = "one" if nodes else plan.get("targets")
    return word if role == NO_ROLE or word is None else f"{role}.{word}"


def _distinct(values: Sequence[Any]) -> list[Any]:
    return [each for n, each in enumerate(values) if each is not None and each not in values[:n]]


def _fields(spec: Spec) -> _Fields:
    fields: _Fields = msgspec.json.decode(msgspec.json.encode(spec))
    return fields
