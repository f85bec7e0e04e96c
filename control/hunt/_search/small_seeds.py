"""Small seeds: short tests that are full of faults, with which a hunt begins.

Most bugs show on three nodes, with a few clients on one key, and need partitions, kills or power
failures. A small seed has just that, in rounds that follow the cluster. They are of a few sorts,
each with the load and the faults that suit its rounds. Larger seeds come more and more often, for
the bugs that need them.
"""

import random
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Final, NamedTuple

from labrys.control.disks import volume
from labrys.control.nemesis._timing import events as _events
from labrys.control.nemesis._timing import pivots as _pivots
from labrys.control.nemesis.package import deal
from labrys.control.spec._scenario.scenario import Scenario
from labrys.control.spec.spec import Spec, stream

NODES: Final = 3
OTHER_EVERY: Final = 4
"""In a hunt with moves, the interval between the seeds that have a steady load instead."""
_ONLY_SMALL: Final = 22
"""So many seeds at the beginning of a hunt are all small."""
_LARGER_MAX: Final = 0.25
_LARGER_MAX_AFTER: Final = 200
"""How often a seed is a larger one at most, and after how many seeds."""
_TIME_LIMIT_S: Final = 120.0
"""The rounds end the run long before, unless the cluster takes no writes."""
_TIMES: Final = ("fault_interval", "fault_quiet", "fault_plan", "operations", "time_limit")
"""Who sets one of these wants fixed times."""
_USUAL: Final[Mapping[str, tuple[Mapping[str, Any], ...]]] = {
    "partition": ({}, {"shapes": ["isolate-leader", "isolate-one"]}),
    "kill": (
        {},
        {"at": ["file"]},
        {"at": ["stall"], "targets": ["one", "leader"]},
    ),
    "power": (
        {},
        {"at": ["unflushed", "ack"], "targets": ["all", "majority"]},
    ),
    "answers": ({},),
}
"""The kinds of faults of which each seed with mixed rounds has some, and options to draw from."""
_GOSSIPED: Final = ("set-full", "counter")
_KEPT: Final = 0.6
"""How often each of them takes part."""
_WITH_ANOTHER: Final = (0.15, 0.7)
"""How often one more kind of fault takes part: among the first seeds, and later."""

_Faults = Mapping[str, Mapping[str, Any]]


class Sort(NamedTuple):
    """One sort of small seeds; the sequences are what they draw from."""

    pivots: str | None
    rounds: Sequence[int]
    faults: Sequence[_Faults] = ()
    """By default some of the usual ones."""
    rate: Sequence[float] = (100.0,)
    nodes: int = NODES
    concurrency: int = 12
    cores: int | None = None
    """On the native kernel."""
    workloads: Mapping[str, int] = {"append": 100}
    """How much more often than others. A lost write shows only if no other overwrites it."""
    is_late: bool = False
    """Whether the first seeds of the hunt are over."""


def _pairs(unsynced: str, *pairs: tuple[str, str]) -> list[_Faults]:
    """Return faults for pivots; `pivots.AWAY` decides which of a pair keeps a minority away."""
    power = {"unsynced": [unsynced]}
    return [{kind: power if kind == "power" else {} for kind in pair} for pair in pairs]


_CUT: Final = (("partition", "power"), ("partition", "kill"))
_STOPPED: Final = (("kill", "power"), ("pause", "kill"))
_MIXED: Final = Sort(
    None, (5, 7, 9), rate=(15.0, 30.0, 50.0), concurrency=6, workloads={"append": 10}
)
_SNAPSHOTS: Final = Sort("snapshots", (14,), rate=(400.0,), workloads={"append": 100, "set": 50})
_STALLS: Final = {"kill": {"at": ["stall"], "targets": ["one"], "within_s": 0.6}}
_SORTS: Final = (
    *(_MIXED,) * 3,
    _MIXED._replace(rounds=(10,), faults=[_STALLS], rate=(60.0,), cores=2),
    Sort("elections", (14,), _pairs(volume.LOSE, *_CUT, *_STOPPED)),
    Sort("logs", (14,), _pairs(volume.LOSE, _CUT[0])),
    Sort("logs", (14,), _pairs(volume.LOSE, *_CUT, *_STOPPED)),
    Sort("logs", (10,), _pairs(volume.ALWAYS_TEAR, _CUT[0], _STOPPED[0])),
    Sort("logs", (4,), _pairs(volume.LOSE, *_CUT), nodes=5),
    _SNAPSHOTS._replace(faults=_pairs(volume.LOSE, _STOPPED[0])),
    _SNAPSHOTS._replace(faults=_pairs(volume.TEAR, *_CUT, *_STOPPED)),
)
"""They take turns."""


def suit(spec: Spec) -> bool:
    """Whether a hunt has small seeds: not if the system's invariants and aims lead it.

    Nor for nodes that acknowledge at once and gossip later: a round would be over before that.
    """
    scenario = Scenario.of(spec)
    if scenario.system._speaks_lines:
        return scenario.workload.model not in _GOSSIPED
    return spec.no_invariants or not scenario.system.aims()


def is_small(spec: Spec, seed: int) -> bool:
    """Whether a seed is small in the hunt that begins with the seed of `spec`."""
    if spec.pivots is not None:
        return True
    growth = (place_of(spec, seed) - _ONLY_SMALL) / (_LARGER_MAX_AFTER - _ONLY_SMALL)
    if Scenario.of(spec).system.aims():  # only larger seeds follow them
        growth = 1.0
    return suit(spec) and stream(seed, "swarm/small").random() >= _LARGER_MAX * min(1.0, growth)


def sort_of(spec: Spec, seed: int, *, has_moves: bool = False) -> Sort:
    """Return the sort of a small seed in that hunt, if the user has left all choices open.

    Where other seeds play moves, those replace the pivots, except for the snapshots under a steady
    load, in which clients repeat their requests.
    """
    place = place_of(spec, seed)
    if has_moves:
        sorts = [(sort,) for sort in _SORTS if sort.pivots in (None, _SNAPSHOTS.pivots)]
        return deal(sorts, place // OTHER_EVERY, f"{spec.seed}/swarm/sort")._replace(is_late=True)
    sorts = [(sort,) for sort in _SORTS if spec.pivots in (None, sort.pivots)]
    return deal(sorts, place, f"{spec.seed}/swarm/sort")._replace(is_late=place >= _ONLY_SMALL)


def fixed_nodes(spec: Spec) -> int | None:
    """Return the number of nodes if the system, its roles or its services leave no choice."""
    return spec.nodes if spec.roles or spec.services else Scenario.of(spec).system.only_nodes


def fitting(sort: Sort, spec: Spec, asked_for: Collection[str], kinds: Sequence[str]) -> Sort:
    """Return the sort with what was given; a mixed one if pivots would contradict that."""
    system = Scenario.of(spec).system
    nodes = spec.nodes if "nodes" in asked_for else fixed_nodes(spec)
    has_options = isinstance(spec.faults, dict) and any(spec.faults.values())
    is_free = (
        not has_options and not spec.roles and {*asked_for}.isdisjoint((*_TIMES, "faults_at_once"))
    )
    can_move = (nodes or NODES) >= _pivots.NODES_MIN and not {*kinds}.isdisjoint(_pivots.AWAY)
    if sort.pivots and not spec.pivots and not (is_free and can_move):
        sort = _MIXED._replace(is_late=sort.is_late)
    if "concurrency" in asked_for:
        sort = sort._replace(concurrency=spec.concurrency)
    if spec.progress_within or system.progress_within_s:  # then clients never slow down
        sort = sort._replace(rate=_MIXED.rate)
    return sort._replace(nodes=nodes or sort.nodes)


def sizes(
    sort: Sort, asked_for: Collection[str], rng: Callable[[str], random.Random]
) -> dict[str, Any]:
    """Return fields of a small seed; with `fault_rounds` unless fixed times are asked for."""
    drawn = {
        "nodes": sort.nodes,
        "rate": rng("rate").choice(sort.rate),
        "concurrency": sort.concurrency,
        "follow_leader": True,
    }
    if "fault_rounds" not in asked_for and any(field in asked_for for field in _TIMES):
        return drawn
    rounds = rng("rounds").choice(sort.rounds)
    return drawn | {"time_limit": _TIME_LIMIT_S, "fault_rounds": rounds, "pivots": sort.pivots}


def workload_options(sort: Sort) -> dict[str, tuple[Any, ...]]:
    """Return what a small seed draws the options of its workload from."""
    threads = sort.concurrency
    return {
        "threads_per_key": (threads,) if sort.pivots else (threads, threads, threads // 2),
        "ops_per_key": (None,),
        "keys": (2,),
        "sessions": (None, True, True) if sort.pivots else (None, True),
    }


def faults(
    spec: Spec, sort: Sort, possible: Sequence[str], rng: random.Random
) -> dict[str, Mapping[str, Any]]:
    """Return the kinds of faults of a small seed, with their options."""
    drawn: _Faults
    if own := [each for each in sort.faults if each.keys() <= {*possible}]:
        drawn = rng.choice(own)
    elif sort.pivots is not None:
        drawn = {kind: {} for kind in _pivots.AWAY if kind in possible}
    else:
        usual = [kind for kind in possible if kind in _USUAL]
        kinds = [kind for kind in usual if rng.random() < _KEPT] or [rng.choice(usual or possible)]
        drawn = {kind: rng.choice(_USUAL.get(kind, ({},))) for kind in kinds}
    others = [kind for kind in possible if kind not in (_pivots.AWAY if sort.pivots else _USUAL)]
    if others and rng.random() < _WITH_ANOTHER[sort.is_late]:
        drawn = {**drawn, rng.choice(others): {}}
    given = spec.faults if isinstance(spec.faults, dict) else {}
    return {kind: given.get(kind) or _seen_in(spec, options) for kind, options in drawn.items()}


def place_of(spec: Spec, seed: int) -> int:
    """Return how many seeds of the hunt come before this one."""
    return 0 if spec.seed is None else seed - spec.seed


def _seen_in(spec: Spec, options: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options of a fault without the events that cannot be seen in this test."""
    backend = Scenario.of(spec).backend
    events = [event for event in options.get("at", ()) if not _events.obstacle(event, backend)]
    others = {name: value for name, value in options.items() if name not in ("at", "within_s")}
    return {**options, "at": events, "optional": True} if events else others
