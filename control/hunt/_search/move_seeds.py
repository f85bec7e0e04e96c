"""The seeds of a hunt that play moves; see `labrys.control.nemesis._timing.moves`.

They are the default for a simulated cluster, because they spend little CPU time on each fault. But
their clients ask little and give up early, so every fourth seed is one with a steady load. That is
for what moves cannot see, such as retries, leases and stalled threads. If the steps of the nodes
cannot be seen, moves lose their advantage, and it is the other way round.
"""

import math
import random
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Final, NamedTuple

from labrys.control.hunt._search import small_seeds
from labrys.control.hunt._search.small_seeds import OTHER_EVERY
from labrys.control.nemesis._timing import moves
from labrys.control.nemesis.package import deal
from labrys.control.spec._scenario.scenario import Scenario
from labrys.control.spec._scenario.timing import NOT_WITH_MOVES
from labrys.control.spec.spec import Spec
from labrys.control.systems.base import KeepsData

_APPEND: Final = {"append": 300}
"""How much more often than others. A lost write shows only if no other overwrites it."""
_ANY_WORKLOAD_FROM: Final = {1: 5, 2: 14}
"""For the second and third of every four seeds: from which place in the hunt they lose that
preference. A bug in a cas or a transaction shows only in a workload that has them."""
_FIVE_EVERY: Final = 4
"""The interval between seeds with five nodes, on which a move costs more CPU time."""
_MOVES: Final = {3: 48, 5: 20}
_PLAIN_SEEDS: Final = 3
_WITH_OTHERS: Final = 0.7
"""After the plain seeds: how often other kinds of faults take part."""
_NARROW_SEEDS: Final = 8
_OTHERS_MAX: Final = 3
"""How many of them take part after the narrow seeds, which have only one."""
_NOTHING_NEW: Final = ("restart-storm", "oom", "freeze", "slow-cpu", "bandwidth", "flap", "loss")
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


def suit(spec: Spec, asked_for: Collection[str]) -> bool:
    """Whether a hunt has such seeds. A promise of progress can only be judged under steady load."""
    scenario = Scenario.of(spec)
    if not scenario.backend.is_simulated or not small_seeds.suit(spec):
        return False
    if not {*NOT_WITH_MOVES, "time_limit"}.isdisjoint(asked_for):
        return False
    has_options = moves.decided_option(spec.faults) is not None
    can_move = "faults" not in asked_for or not {*moves.KINDS}.isdisjoint(spec.fault_kinds)
    return can_move and not has_options and not scenario.system.progress_within_s


def sees_steps(spec: Spec) -> bool:
    """Whether moves can see what the nodes write and send. Otherwise they have to poll."""
    scenario = Scenario.of(spec)
    has_data = issubclass(scenario.deployed_system, KeepsData) or not scenario.backend.runs_programs
    return has_data and scenario.backend.has_network


def is_turn(spec: Spec, seed: int) -> bool:
    """Whether a seed is one of these, in a hunt that has them."""
    is_last = small_seeds.place_of(spec, seed) % OTHER_EVERY == OTHER_EVERY - 1
    return is_last != sees_steps(spec)


def workloads(spec: Spec, seed: int) -> Mapping[str, int]:
    """Return how much more often than others a seed chooses some workloads."""
    place = small_seeds.place_of(spec, seed)
    return {} if place >= _ANY_WORKLOAD_FROM.get(place % OTHER_EVERY, math.inf) else _APPEND


def nodes_of(spec: Spec, seed: int, asked_for: Collection[str]) -> int:
    """Return the number of nodes of such a seed."""
    given = spec.nodes if "nodes" in asked_for else small_seeds.fixed_nodes(spec)
    return given or (5 if small_seeds.place_of(spec, seed) % _FIVE_EVERY == 2 else 3)


def draw(
    spec: Spec,
    seed: int,
    asked_for: Collection[str],
    possible: Sequence[str],
    rng: Callable[[str], random.Random],
) -> dict[str, Any]:
    """Return the faults of a seed, some of the `possible`, and the fields that were not set."""
    scenario, nodes = Scenario.of(spec), nodes_of(spec, seed, asked_for)
    workers = _size(spec).workers_per_node
    drawn: dict[str, Any] = {
        "nodes": nodes,
        "moves": _MOVES[3 if nodes <= 3 else 5],
        "concurrency": workers * (len(scenario.client_nodes) if spec.roles else nodes),
        "follow_leader": True,
        "time_limit": _TIME_LIMIT_S,
    }
    fields = {name: value for name, value in drawn.items() if name not in asked_for}
    if isinstance(spec.moves, list):
        return fields
    has_minority = max(spec.roles.values(), default=nodes) >= small_seeds.NODES
    placed = moves.KINDS if has_minority else (moves.KILL, moves.POWER)
    kinds = [kind for kind in possible if kind in placed]
    others = [kind for kind in possible if kind not in (*moves.KINDS, *_NOTHING_NEW)]
    place = small_seeds.place_of(spec, seed)
    if others and place >= _PLAIN_SEEDS and rng("another").random() < _WITH_OTHERS:
        count = 1 if place < _NARROW_SEEDS else _OTHERS_MAX
        turns = range(place * count, (place + 1) * count)
        kinds += [deal([(kind,) for kind in others], turn, f"{spec.seed}/others") for turn in turns]
    given = spec.faults if isinstance(spec.faults, dict) else {}
    return fields | {
        "fault_timing": None,
        "faults": {kind: given.get(kind) or {} for kind in kinds},
    }


def workload_options(spec: Spec, concurrency: int) -> Mapping[str, tuple[Any, ...]]:
    """Return what such a seed draws the options of its workload from."""
    return {
        "threads_per_key": (concurrency,),
        "ops_per_key": (_size(spec).ops_per_key,),
        "keys": (2,),
        "sessions": (None, True, True),
    }


def _size(spec: Spec) -> _Size:
    return _OF_APPEND if spec.workload in _APPEND else _OF_OTHERS
