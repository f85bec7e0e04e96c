"""The strategies `moves` and `crashes`, which play moves; see `nemesis.timing.moves.moves`.

Moves spend little CPU time on each fault, so a simulated cluster gets more of them than of anything
else. But their clients ask little, so they miss some bugs in retries and leases.
"""

import math
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from labrys.checkers.fault_kinds import KINDS, ROUTINE
from labrys.control.hunt.strategies.draw import WORKLOAD_OPTIONS, Choices, Draw, Fields
from labrys.control.hunt.strategies.subject import RESTART, Has, Subject
from labrys.control.nemesis.package import deal
from labrys.control.nemesis.timing.moves import checks, moves
from labrys.control.systems.registry import operation_of
from labrys.workloads.builtin.read_write import READ_WRITE

_APPEND: Final = {"append": 300}
"""How much more often than others. A lost write shows only if no other overwrites it."""
_NODES: Final = (3, 3, 5, 3, 3)
"""These take turns. A move on five nodes costs more CPU time."""
_ANY_WORKLOAD_FROM: Final = (math.inf, 11, 12, math.inf, 4)
"""For each of those five seeds: the turn from which it no longer prefers `append`. A bug in a cas
or a transaction shows only in a workload that has them."""
_MOVES: Final = {3: 48, 5: 20}
_FIRST_MOVES: Final = 16
"""The first seed is short, so that even a slow store gets an answer."""
_CRASHES: Final = (moves.KILL, moves.POWER)
_SILENCE: Final = "silence"
_ROUTINE_EVERY: Final = 11
"""The interval between a cluster's turns with routine events, which double the cost of a seed."""
_EARLY_ROUTINE_TURN: Final = 1
"""The early turn of a cluster with silent connections and graceful stops. Stops need the native
kernel, so a Python program meets them later. Thread delays would cost as much as several seeds."""
_PLAIN_TURNS: Final = 3
_WITH_OTHERS: Final = 0.7
"""After the plain turns of a single server: how often other kinds of faults take part."""
_NARROW_TURNS: Final = 6
_OTHERS_MAX: Final = 3
"""How many of them take part after the narrow turns, which have only one."""
_NOTHING_NEW: Final = (
    *("restart-storm", "oom", "freeze", "slow-cpu", "bandwidth", "flap", "loss", "answers"),
)
"""The kinds that only stop, cut off or slow down a node, at a higher cost than moves do."""
_TIME_LIMIT_S: Final = 300.0


class _Size(NamedTuple):
    workers_per_node: int
    ops_per_key: int


_OF_APPEND: Final = _Size(24, 500)
"""Enough for a burst that is longer than the usual batch of a leader."""
_OF_OTHERS: Final = _Size(3, 60)
"""The outcome of a burst is unknown. With many such operations on one key, the check of a queue or
a lock would take minutes and decide nothing."""
_OF_READ_WRITE: Final = _OF_OTHERS._replace(workers_per_node=_OF_APPEND.workers_per_node)
"""For a simulated cluster. Reads and distinct writes are quick to check even after a burst."""


def fits(subject: Subject) -> bool:
    """Whether moves can use the allowed faults with the options that the user has given."""
    is_free = checks.decided_option(subject.spec.faults) is None
    return is_free and not {*moves.KINDS}.isdisjoint(subject.kinds())


def can_crash(subject: Subject) -> bool:
    """Whether moves can crash nodes."""
    return fits(subject) and not {*_CRASHES}.isdisjoint(subject.kinds())


def can_be_alone(subject: Subject) -> bool:
    """Whether they can do so in a cluster that is also operated with a single member."""
    runs_alone = operation_of(subject.spec.system).runs_alone
    return runs_alone and not subject.fixed_nodes and can_crash(subject)


def workloads(turn: int) -> Mapping[str, int]:
    """See `Strategy`."""
    return {} if turn >= _ANY_WORKLOAD_FROM[turn % len(_NODES)] else _APPEND


def draw(seed: Draw) -> Fields:
    """Return a test whose moves isolate minorities, if the system has any, and crash nodes.

    A few seeds of a cluster also have the routine events, and the faults in the user's file.
    """
    subject, nodes = seed.subject, _NODES[seed.turn % len(_NODES)]
    if Has.PEERS not in subject.has:
        return crashes(seed)
    if (seed.turn + 1) % _ROUTINE_EVERY == 0:
        routine = [kind for kind in subject.kinds() if kind in ROUTINE or kind not in KINDS]
        return with_moves(seed, moves.KINDS, routine, nodes, subject.large_values)
    early = []
    if seed.turn == _EARLY_ROUTINE_TURN:
        wanted = (_SILENCE, RESTART) if subject.is_native else (_SILENCE,)
        early = [kind for kind in subject.kinds() if kind in wanted]
    return with_moves(seed, moves.KINDS, early, nodes, {})


def crashes(seed: Draw) -> Fields:
    """Return a test whose moves only crash nodes, mostly at their file operations."""
    nodes = seed.subject.fixed_nodes or _NODES[seed.turn % len(_NODES)]
    return with_moves(seed, _CRASHES, _others(seed, seed.subject.failures(nodes)), nodes, {})


def alone(seed: Draw) -> Fields:
    """Return the same for a single member, whose mistakes no peer can hide."""
    return with_moves(seed, _CRASHES, (), 1, {})


def with_moves(
    seed: Draw, placed: Sequence[str], others: Sequence[str], nodes: int, options: Choices
) -> Fields:
    """Return a test with moves that place these kinds of faults, and have the `others` as well."""
    spec, subject = seed.spec, seed.subject
    nodes = subject.fixed_nodes or nodes
    size = _OF_APPEND if spec.workload in _APPEND else _OF_OTHERS
    has_bursts = moves.PARTITION in placed and Has.PEERS | Has.SIMULATOR in subject.has
    if has_bursts and spec.workload == READ_WRITE.name:
        size = _OF_READ_WRITE
    count = _MOVES[3 if max(spec.roles.values(), default=nodes) <= 3 else 5]
    serving = len(subject.scenario.client_nodes) if spec.roles else nodes
    clients = seed.clients(size.workers_per_node * serving)
    fields = seed.fields(
        {
            "nodes": nodes,
            "moves": _FIRST_MOVES if seed.is_first else count,
            "concurrency": clients,
            "follow_leader": True,
            "time_limit": _TIME_LIMIT_S,
        }
    )
    if seed.turn >= _PLAIN_TURNS and seed.turn % 2:  # Their retries cost CPU time.
        fields |= seed.patient_clients(fields)
    if not isinstance(spec.moves, list):
        faults: dict[str, Fields] = {k: {} for k in subject.failures(nodes) if k in placed}
        fields |= seed.faults(faults | {kind: seed.extra(kind) for kind in others})
    own = {"threads_per_key": (clients,), "ops_per_key": (size.ops_per_key,), "keys": (2,)}
    # Unlike an append, the other writes have results that a retry can get wrong.
    always_retries = spec.workload not in _APPEND and "session" in subject.scenario.system.offers
    sessions = {"sessions": (True,) if always_retries else (None, True, True)}
    return fields | seed.options({**WORKLOAD_OPTIONS, **own, **sessions, **options})


def _others(seed: Draw, possible: list[str]) -> list[str]:
    """Return the kinds of faults that weaken a server during some moves."""
    others = [(kind,) for kind in possible if kind not in (*moves.KINDS, *_NOTHING_NEW)]
    if not others or seed.turn < _PLAIN_TURNS or seed.rng("another").random() >= _WITH_OTHERS:
        return []
    count = 1 if seed.turn < _NARROW_TURNS else _OTHERS_MAX
    turns = range(seed.turn * count, (seed.turn + 1) * count)
    return [deal(others, turn, f"{seed.lap}/others") for turn in turns]
