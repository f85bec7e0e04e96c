"""The strategies that inject one short fault at a time; see `nemesis._timing.application`.

A strategy deals the kinds of faults, the load and the thread schedule separately. The role that a
fault hits and the event that triggers it are dealt within the run. A real program may finish only a
few seeds in a minute, so the first seed of each strategy combines several kinds of faults.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

from labrys.checkers._promises.promise import Kind
from labrys.control.disks import fuse
from labrys.control.hunt._strategies.draw import WORKLOAD_OPTIONS, Draw, Fields
from labrys.control.hunt._strategies.subject import AGE, ROUTINE, Has, Subject
from labrys.control.nemesis._timing.application import OVERLOAD_CLIENTS
from labrys.control.nemesis._timing.events import TIME
from labrys.control.nemesis.nemesis import _KINDS
from labrys.control.spec._scenario.timing import APPLICATION
from labrys.control.systems._roles.stack import Stack
from labrys.workloads.read_write import READ_WRITE
from labrys.workloads.register import REGISTER

_Faults = Mapping[str, Mapping[str, Any]]

_USUAL: Final = ("kill", "pause", "answers", "power", "partition", "reset")
_GROUPS: Final = (
    ("kill", "pause", "answers"),
    ("power", "partition", "reset"),
    ("kill",),
    ("pause",),
    ("answers", "reset"),
)
"""The kinds of faults of successive seeds. One more seed mixes usual kinds with a rare one."""
_ROUNDS_PER_KIND_AND_ROLE: Final = 3
_ROUNDS_MIN, _ROUNDS_MAX = 6, 18
_RATES: Final = (40.0, 80.0, 25.0)
_CLIENTS: Final = (6, 8, 4)
_WITH_THREAD_DELAYS: Final = (False, True, False)
"""Python programs start more slowly on the native kernel, so most seeds do without."""
_WITH_LARGE_VALUES: Final = (False, False, True)
_TIME_LIMIT_S: Final = 300.0
"""The rounds end the run long before, unless the system stops answering."""
_OPERATIONS_MAX: Final = 1500
_STEADY_RATE_MAX: Final = 50.0
"""These limit the rate if a time limit or a promise of progress keeps clients from slowing down."""

_RACE_RATE: Final = 300.0
_JOBS_RACE_RATE: Final = 100.0
"""For a system that works in the background, since the final phase has to wait for its backlog."""
_RACE_ROUNDS: Final = (5, 30, 10)
"""A race on a new key shows at once, but one on a busy key can take thousands of requests."""
_RACE_CLIENTS: Final = (8, 4, 16)
_RACE_OPS_PER_KEY: Final = (4, 60, 2)
"""Most races happen when a key is new, but some need one that has been busy for a while."""
_RACE_FAULTS: Final = ("pause", "answers", "kill")
"""A seed for races has the first of these that is allowed. Pauses let requests pile up."""

_ROUTINE_OPTIONS: Final = {"fragment": {"to_clients": False}}
"""The clients are part of the test, and need not cope with responses that arrive in pieces."""
_AGE_RATE: Final = 100.0
_STALLS_S: Final = (35.0, 12.0, 65.0)
"""These outlast the usual timeouts of 5, 10, 30 and 60 s."""
_STALLS_MAX: Final = 3
_STALLED_S: Final = 110.0
"""Several stalls fit into this time. Responses get mixed up only at the end of each."""
_STALLING: Final = ("pause", "partition", "answers")
_RESTARTING: Final = ("kill", "restart")
_RESTARTS: Final = 7
_OVERLOAD_RATE: Final = 15.0
"""Between the bursts during its faults."""
_OUTAGE_S: Final = 900.0
"""Clients of a dependency commonly stop reconnecting after one to ten minutes."""


def workloads(turn: int) -> Mapping[str, int]:
    """See `Strategy`. A lost write shows only if no other overwrites it."""
    return {} if turn % 3 == 2 else {"append": 30}


def requests(seed: Draw) -> Fields:
    """Return a test whose faults interrupt requests, and the calls and writes that they cause."""
    allowed, rng = seed.subject.failures(), seed.rng("faults")
    usual = [kind for kind in allowed if kind in _USUAL]
    others = [kind for kind in allowed if kind not in _USUAL]
    mixed = rng.sample(usual, min(2, len(usual))) + rng.sample(others, min(1, len(others)))
    groups = dict.fromkeys(tuple(kind for kind in group if kind in allowed) for group in _GROUPS)
    return _test(seed, {kind: {} for kind in seed.deal("faults", [*filter(None, groups), mixed])})


def races(seed: Draw) -> Fields:
    """Return a test in which bursts of requests hit new keys while threads are delayed."""
    allowed = seed.subject.failures()
    kinds = _among((*_RACE_FAULTS, *allowed), allowed)[:1]
    if len(seed.spec.roles) > 1 and "delay" in allowed:  # it widens the gaps between two calls
        kinds.append("delay")
    clients = seed.clients(seed.deal("clients", _RACE_CLIENTS))
    ops_per_key = seed.deal("new keys", _RACE_OPS_PER_KEY)
    promise = seed.subject.scenario.declared.promise
    has_jobs = promise is not None and promise.of_kind(Kind.EVENTUALLY)
    own = {"rate": _JOBS_RACE_RATE if has_jobs else _RACE_RATE, "concurrency": clients}
    own["fault_rounds"] = _rounds(seed.subject, seed.deal("rounds", _RACE_ROUNDS))
    fields = _test(
        seed,
        {kind: {} for kind in kinds},
        own | seed.racing_threads(),
        {"ops_per_key": (max(ops_per_key, 4) * clients // 2,)},
    )
    return seed.with_new_objects(fields, ops_per_key)


def routine_kinds(subject: Subject) -> list[str]:
    """Return the allowed kinds of faults that are everyday work, including the system's own."""
    return [
        kind for kind in subject.kinds() if kind != AGE and (kind in ROUTINE or kind not in _KINDS)
    ]


def routine(seed: Draw) -> Fields:
    """Return a test in which nothing fails: nodes are deployed again, backed up, and so on."""
    kinds = routine_kinds(seed.subject)
    faults = {
        kind: _ROUTINE_OPTIONS.get(kind, {}) for kind in seed.deal("faults", [kinds, *zip(kinds)])
    }
    return _test(seed, faults, {}, _large_values(seed.subject))


def routine_workloads(turn: int) -> Mapping[str, int]:
    """See `Strategy`. Only registers get large values."""
    return {"append": 30} if turn % 2 else {"read-write": 1000, "register": 300, "append": 30}


def _large_values(subject: Subject) -> dict[str, tuple[Any, ...]]:
    """Return the option for values that exceed common buffers, if the workload can write them."""
    spec = subject.spec
    is_free = spec.workload_options.keys().isdisjoint(("texts", "unusual", "level"))
    is_register = spec.workload in (REGISTER.name, READ_WRITE.name)
    can_write = is_register and is_free and not subject.scenario.system.allows_stale_reads
    return {"values": ("large",)} if can_write else {}


def time(seed: Draw) -> Fields:
    """Return a test in which hours pass, so that timers fire and data expires."""
    return _test(seed, {AGE: {}}, {"fault_rounds": 1, "rate": _AGE_RATE})


def disk_errors(seed: Draw) -> Fields:
    """Return a test in which writes and flushes fail. A kill follows each error."""
    faults: dict[str, Any] = {
        "disk": {"modes": [fuse.ERROR, fuse.FULL, fuse.READONLY], "weight": 4}
    }
    return _test(seed, faults | ({"kill": {}} if "kill" in seed.subject.kinds() else {}))


def overload_kinds(subject: Subject) -> list[str]:
    """Return the allowed kinds of faults that can stall or restart a dependency."""
    is_free = {*subject.kinds()} - {*subject.fault_options}
    return _among((*_STALLING, *_RESTARTING), is_free)


def overload_workloads(turn: int) -> Mapping[str, int]:
    """See `Strategy`. These workloads are quick to check even if most outcomes are unknown."""
    return {"append": 300, "set": 100}


def overload(seed: Draw) -> Fields:
    """Return a test in which a dependency stalls under many clients, and restarts often."""
    allowed = overload_kinds(seed.subject)
    target = seed.deal("dependency", _dependencies(seed.subject, allowed))
    hold_s = seed.deal("stall", _STALLS_S)
    faults: dict[str, Any] = {}
    allowed = [kind for kind in allowed if target not in seed.subject.spared(kind)]
    if stalling := _among(_STALLING, allowed):
        kind = seed.deal("stalling", [stalling[0], *stalling])
        faults[kind] = {"hold_s": hold_s, "weight": min(_STALLS_MAX, int(_STALLED_S // hold_s))}
        faults[kind] |= {} if kind == "partition" else {"targets": [target]}
    for kind in _among(_RESTARTING, allowed)[:1]:
        faults[kind] = {"targets": [target], "weight": _RESTARTS}
    own = {
        "rate": _OVERLOAD_RATE,
        "concurrency": seed.clients(OVERLOAD_CLIENTS + 8),
        "fault_rounds": sum(options.get("weight", 1) for options in faults.values()),
    }
    # Dozens of waiting threads would be traced through every retry, at many times the cost.
    return _test(seed, faults, own, {"threads_per_key": (4,)}, may_delay_threads=False)


def can_have_outage(subject: Subject) -> bool:
    """Whether a role that others connect to can be taken down."""
    return bool(_killable(subject)) and "kill" in overload_kinds(subject)


def outage(seed: Draw) -> Fields:
    """Return a test in which a dependency is down for so long that retries may run out."""
    target = seed.deal("dependency", _killable(seed.subject))
    own = {"fault_rounds": 1, "time_limit": 3 * _OUTAGE_S, "rate": _RATES[0]}
    return _test(seed, {"kill": {"targets": [target], "at": [TIME], "hold_s": _OUTAGE_S}}, own)


def _among(kinds: Sequence[str], allowed: Collection[str]) -> list[str]:
    return [kind for kind in kinds if kind in allowed]


def _killable(subject: Subject) -> list[str]:
    return [role for role in subject.called_roles if role not in subject.spared("kill")]


def _dependencies(subject: Subject, kinds: Collection[str]) -> list[str]:
    """Return the roles that other roles connect to, or else targets among the serving nodes."""
    system = subject.scenario.system
    if issubclass(system, Stack):
        spared = frozenset.intersection(*map(subject.spared, kinds))
        others = [role for role in subject.spec.roles if role not in spared]
        return [role for role in subject.called_roles if role in others] or (
            [system.serving] if system.serving in others else others
        )
    return ["one", "majority"] if subject.nodes > 1 else ["all"]


def _rounds(subject: Subject, usual: int) -> int:
    """Return fewer rounds for a cluster, whose messages make every round more expensive."""
    return (usual + 1) // 2 if Has.STEPS in subject.has and not subject.spec.roles else usual


def _test(
    seed: Draw,
    faults: _Faults,
    own: Mapping[str, Any] = {},
    own_options: Mapping[str, tuple[Any, ...]] = {},
    *,
    may_delay_threads: bool = True,
) -> Fields:
    """Return a test with these faults. `own` replaces some of the usual fields."""
    spec, subject = seed.spec, seed.subject
    rounds = _ROUNDS_PER_KIND_AND_ROLE * len(faults) * max(1, len(spec.roles))
    has_delays = may_delay_threads and seed.deal("delays", _WITH_THREAD_DELAYS)
    drawn = {
        "fault_timing": APPLICATION,
        "nodes": subject.nodes,
        "rate": seed.deal("rate", _RATES),
        "concurrency": seed.clients(seed.deal("clients", _CLIENTS)),
        "fault_rounds": _rounds(subject, min(max(rounds, _ROUNDS_MIN), _ROUNDS_MAX)),
        "time_limit": _TIME_LIMIT_S,
        "follow_leader": subject.scenario.system.followers_refuse,
        **(seed.racing_threads() if has_delays else {}),
        **own,
    }
    if "time_limit" in subject.asked_for:
        drawn["fault_rounds"] = None
        drawn["rate"] = min(drawn["rate"], max(1.0, _OPERATIONS_MAX // spec.time_limit))
    elif "progress_within" in subject.flags:
        drawn["rate"] = min(drawn["rate"], _STEADY_RATE_MAX)
    fields = seed.fields(drawn) | seed.faults(faults)
    usual = {"threads_per_key": (fields["concurrency"],), "ops_per_key": (None,), "keys": (2,)}
    large = _large_values(subject) if seed.deal("values", _WITH_LARGE_VALUES) else {}
    return fields | seed.options({**WORKLOAD_OPTIONS, **usual, **large, **own_options})
