"""Small seeds: short tests that are full of faults, with which a hunt begins.

Most bugs show on three nodes, with a few clients on one key, and need partitions, kills or power
failures. A small seed has just that, in rounds that follow the cluster. Larger ones come more and
more often, for the bugs that need them.
"""

import random
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import partial
from typing import Any, Final

from labrys.control.nemesis import _events
from labrys.control.spec.spec import Spec, stream
from labrys.control.systems.registry import SIMULATED, find_system

NODES: Final = 3
_ONLY_SMALL: Final = 16
"""So many seeds at the beginning of a hunt are all small."""
_LARGER_MAX: Final = 0.25
_LARGER_MAX_AFTER: Final = 200
"""How often a seed is a larger one at most, and after how many seeds."""
_RATE: Final = (15.0, 30.0, 50.0)
_CONCURRENCY: Final = 6
_ROUNDS: Final = (6, 9, 12)
_TIME_LIMIT_S: Final = 120.0
"""The rounds end the run long before, unless the cluster takes no writes."""
_TIMES: Final = ("fault_interval", "fault_quiet", "fault_plan", "operations", "time_limit")
"""Who sets one of these wants fixed times."""
WORKLOAD_OPTIONS: Final[Mapping[str, tuple[Any, ...]]] = {
    "threads_per_key": (6, 6, 3),
    "ops_per_key": (None,),
    "keys": (2,),
}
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
}
"""The kinds of faults of which each seed has some, and options to draw from."""
_KEPT: Final = 0.6
"""How often each of them takes part."""
_WITH_ANOTHER: Final = 0.35
"""How often one more kind does."""


def suit(spec: Spec) -> bool:
    """Whether a hunt has small seeds: not if the system's invariants and aims lead it."""
    return spec.no_invariants or not find_system(spec.system).aims()


def is_small(spec: Spec, seed: int) -> bool:
    """Whether a seed is small in the hunt that begins with the seed of `spec`."""
    before = seed - (seed if spec.seed is None else spec.seed)
    larger = _LARGER_MAX * min(1.0, (before - _ONLY_SMALL) / (_LARGER_MAX_AFTER - _ONLY_SMALL))
    return suit(spec) and stream(seed, "swarm/small").random() >= larger


def sizes(asked_for: Collection[str], rng: Callable[[str], random.Random]) -> dict[str, Any]:
    """Return fields of a small seed; with `fault_rounds` unless fixed times are asked for."""
    drawn = {
        "rate": rng("rate").choice(_RATE),
        "concurrency": _CONCURRENCY,
        "time_limit": _TIME_LIMIT_S,
        "fault_rounds": rng("rounds").choice(_ROUNDS),
    }
    if "fault_rounds" not in asked_for and any(field in asked_for for field in _TIMES):
        del drawn["time_limit"], drawn["fault_rounds"]
    return drawn


def faults(spec: Spec, possible: Sequence[str], rng: random.Random) -> dict[str, dict[str, Any]]:
    """Return some of the usual kinds of faults with their options, and at times another."""
    usual = [kind for kind in possible if kind in _USUAL]
    others = [kind for kind in possible if kind not in _USUAL]
    kinds = [kind for kind in usual if rng.random() < _KEPT] or [rng.choice(usual or others)]
    if others and rng.random() < _WITH_ANOTHER:
        kinds.append(rng.choice(others))
    return {kind: _seen_in(spec, rng.choice(_USUAL.get(kind, ({},)))) for kind in kinds}


def _seen_in(spec: Spec, options: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options of a fault without the events that cannot be seen in this test."""
    obstacle = partial(_events.obstacle, environment=spec.env, is_raftkv=spec.system == SIMULATED)
    events = [event for event in options.get("at", ()) if obstacle(event) is None]
    others = {name: value for name, value in options.items() if name != "at"}
    return others | {"at": events, "optional": True} if events else others
