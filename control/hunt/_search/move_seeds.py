"""The seeds of a hunt that play moves; see `labrys.control.nemesis._timing.moves`.

They are the default for a simulated cluster, because they spend little CPU time on each fault. But
their clients ask little and give up early, so every fourth seed is one with a steady load. That is
for what moves cannot see, such as retries, leases and stalled threads. If the steps of the nodes
cannot be seen, moves lose their advantage, and it is the other way round.
"""

import random
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Final

from labrys.control.clients.router import _is_stateless
from labrys.control.hunt._search import small_seeds
from labrys.control.hunt._search.small_seeds import OTHER_EVERY
from labrys.control.nemesis._timing import moves
from labrys.control.spec._scenario.scenario import Scenario
from labrys.control.spec._scenario.timing import NOT_WITH_MOVES
from labrys.control.spec.spec import Spec
from labrys.control.systems.base import KeepsData

_APPEND_WEIGHTS: Final = (300, 40)
"""How much more often than others `append` is the workload, in the early seeds and later. A lost
write shows only if no other overwrites it."""
_EARLY_SEEDS: Final = 20
_FIVE_EVERY: Final = 4
"""The interval between seeds with five nodes, on which a move costs more CPU time."""
_MOVES: Final = {3: 48, 5: 20}
_WITHOUT_PROCESSES: Final = 3
"""The factor for the number of moves if the nodes are objects inside labrys, which are cheap."""
_WORKERS_PER_NODE: Final = 24
"""Enough for a burst that is longer than the usual batch of a leader."""
_STATEFUL_WORKERS_PER_NODE: Final = 3
"""For other workloads, which may need every worker in their final reads."""
_PLAIN_SEEDS: Final = 3
_WITH_ANOTHER: Final = 0.5
"""After the plain seeds: how often one more kind of fault takes part."""
_NOTHING_NEW: Final = ("restart-storm", "oom", "freeze", "slow-cpu", "bandwidth", "flap", "loss")
"""The kinds that only stop, cut off or slow down a node, at a higher cost than moves do."""
_TIME_LIMIT_S: Final = 300.0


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
    has_data = issubclass(scenario.system, KeepsData) or not scenario.backend.runs_programs
    return has_data and scenario.backend.has_network


def is_turn(spec: Spec, seed: int) -> bool:
    """Whether a seed is one of these, in a hunt that has them."""
    is_last = small_seeds.place_of(spec, seed) % OTHER_EVERY == OTHER_EVERY - 1
    return is_last != sees_steps(spec)


def workloads(spec: Spec, seed: int) -> Mapping[str, int]:
    """Return how much more often than others a seed chooses some workloads."""
    return {"append": _APPEND_WEIGHTS[small_seeds.place_of(spec, seed) >= _EARLY_SEEDS]}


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
    workers = _WORKERS_PER_NODE if _is_stateless(scenario.workload) else _STATEFUL_WORKERS_PER_NODE
    factor = 1 if scenario.backend.runs_programs else _WITHOUT_PROCESSES
    drawn: dict[str, Any] = {
        "nodes": nodes,
        "moves": _MOVES[3 if nodes <= 3 else 5] * factor,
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
    is_plain = small_seeds.place_of(spec, seed) < _PLAIN_SEEDS
    if others and not is_plain and rng("another").random() < _WITH_ANOTHER:
        kinds.append(rng("faults").choice(others))
    given = spec.faults if isinstance(spec.faults, dict) else {}
    return fields | {
        "fault_timing": None,
        "faults": {kind: given.get(kind) or {} for kind in kinds},
    }


def workload_options(concurrency: int) -> Mapping[str, tuple[Any, ...]]:
    """Return what such a seed draws the options of its workload from."""
    return {
        "threads_per_key": (concurrency,),
        "ops_per_key": (500,),
        "keys": (2,),
        "sessions": (None, True, True),
    }
