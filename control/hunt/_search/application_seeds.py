"""The small seeds of an application: a few short faults, aimed at requests in flight.

Most bugs of an application need one kind of fault, so the usual kinds take turns from the first
seed on. See `labrys.control.nemesis._timing.application` for the faults of one seed.
"""

import random
from collections.abc import Callable, Collection, Sequence
from typing import Any, Final

from labrys.control.hunt._search import small_seeds
from labrys.control.nemesis.package import deal
from labrys.control.spec._scenario.scenario import Scenario
from labrys.control.spec._scenario.timing import APPLICATION, CLUSTER, default_timing
from labrys.control.spec.spec import Spec

_USUAL: Final = ("pause", "kill", "answers", "partition", "power")
"""The kinds of faults that have seeds of their own."""
_MIXED: Final = "mixed"
"""The turn of a seed with two usual kinds and one of the others."""
_ROUNDS: Final = (5, 8)
_RATES: Final = (30.0, 60.0)
_CONCURRENCY: Final = (4, 6, 8)
_TIME_LIMIT_S: Final = 300.0
"""The rounds end the run long before, unless the application stops answering."""


def is_one(spec: Spec, seed: int, asked_for: Collection[str]) -> bool:
    """Whether a small seed is one of these.

    If a part of the application is replicated, every other seed treats it as a cluster.
    """
    if spec.fault_plan or default_timing(spec, asked_for) == CLUSTER:
        return False
    if "fault_timing" in asked_for:
        return spec.fault_timing == APPLICATION
    return Scenario.of(spec).is_application and not (_has_cluster(spec) and seed % 2)


def sizes(
    spec: Spec, asked_for: Collection[str], rng: Callable[[str], random.Random]
) -> dict[str, Any]:
    """Return the fields of a seed that the user has not set, except its faults and options."""
    drawn = {
        "fault_timing": APPLICATION,
        "nodes": small_seeds.fixed_nodes(spec) or small_seeds.NODES,
        "rate": rng("rate").choice(_RATES),
        "concurrency": rng("concurrency").choice(_CONCURRENCY),
    }
    if "time_limit" not in asked_for:
        drawn |= {"time_limit": _TIME_LIMIT_S, "fault_rounds": rng("rounds").choice(_ROUNDS)}
    return {name: value for name, value in drawn.items() if name not in asked_for}


def faults(
    spec: Spec, seed: int, possible: Sequence[str], rng: random.Random
) -> dict[str, dict[str, Any]]:
    """Return some of the `possible` kinds of faults, with the options that the user gave them."""
    usual = [kind for kind in possible if kind in _USUAL]
    others = [kind for kind in possible if kind not in _USUAL]
    place = small_seeds.place_of(spec, seed) // (2 if _has_cluster(spec) else 1)
    turn = deal([(each,) for each in (*usual, _MIXED)], place, f"{spec.seed}/swarm/application")
    kinds = [turn]
    if turn == _MIXED:
        kinds = rng.sample(usual, min(2, len(usual))) + rng.sample(others, min(1, len(others)))
    given = spec.faults if isinstance(spec.faults, dict) else {}
    return {kind: given.get(kind) or {} for kind in kinds}


def _has_cluster(spec: Spec) -> bool:
    """Whether enough nodes may keep the data for a majority of them to matter."""
    serving = len(Scenario.of(spec).client_nodes) if len(spec.roles) > 1 else None
    counts = [*spec.roles.values()] or [spec.nodes]
    if serving is not None:
        counts.remove(serving)
    return max(counts) >= small_seeds.NODES
