"""The small seeds of an application: a few short faults, aimed at requests in flight.

Most bugs of an application need one kind of fault, so the usual kinds take turns from the first
seed on. See `labrys.control.nemesis._timing.application` for the faults of one seed.
"""

import random
from collections.abc import Callable, Collection, Sequence
from typing import Any, Final

from labrys.control.hunt._search import small_seeds
from labrys.control.sim._native import requirements
from labrys.control.spec._scenario.scenario import Scenario
from labrys.control.spec._scenario.timing import APPLICATION, CLUSTER, default_timing
from labrys.control.spec.spec import Spec

_USUAL: Final = ("pause", "kill", "answers", "partition", "power")
"""The kinds of faults that have seeds of their own."""
_MIXED: Final = "mixed"
"""The turn of a seed with two usual kinds and one of the others."""
_RACES: Final = "races"
"""The turn of a seed in which requests race each other. Its pauses let them pile up."""
_DISK_ERRORS: Final = "disk errors"
"""The turn of a seed in which disk errors alternate with kills.

A program that survives a failed write may go on from memory. Only a restart shows what it has lost.
"""
_DISK_ERROR_FAULTS: Final = {
    "disk": {"modes": ["error", "full", "readonly"]},
    "kill": {"targets": ["all"]},
}
_TURNS: Final = ("pause", "kill", "answers", _RACES, "partition", "power", _DISK_ERRORS, _MIXED)
"""In the order of a hunt, which begins with those that find most."""
_THREADS: Final = {"preempt_every": (3, 10), "stall_every": (200, 500)}
"""For a seed of races. The Python guest switches threads only when they wait, which hides races."""
_ROUNDS: Final = (5, 8)
_ROUNDS_WITH_ROLES: Final = (10, 14)
"""There are more targets, and the start of a database costs as much as ten faults."""
_RATES: Final = (30.0, 60.0)
_RACE_RATE: Final = 200.0
_CONCURRENCY: Final = (4, 6, 8)
_TIME_LIMIT_S: Final = 300.0
"""The rounds end the run long before, unless the application stops answering."""
_WITHOUT_FAULTS_S: Final = 2.0


def is_one(spec: Spec, seed: int, asked_for: Collection[str]) -> bool:
    """Whether a seed is one of these.

    If a part of the application is replicated, every other small seed treats it as a cluster.
    """
    if spec.fault_plan or default_timing(spec, asked_for) == CLUSTER:
        return False
    if "fault_timing" in asked_for:
        return spec.fault_timing == APPLICATION
    if not Scenario.of(spec).is_application:
        return False
    is_for_cluster = _has_cluster(spec) and small_seeds.place_of(spec, seed) % 2
    is_turn = small_seeds.is_small(spec, seed) and not is_for_cluster
    return is_turn or _wants_no_faults(spec, asked_for)


def nodes_of(spec: Spec, asked_for: Collection[str]) -> int:
    """Return the number of nodes of such a seed."""
    given = spec.nodes if "nodes" in asked_for else small_seeds.fixed_nodes(spec)
    return given or small_seeds.NODES


def draw(
    spec: Spec,
    seed: int,
    asked_for: Collection[str],
    possible: Sequence[str],
    rng: Callable[[str], random.Random],
) -> dict[str, Any]:
    """Return the faults of a seed, some of the `possible`, and the fields that were not set."""
    possible = () if _wants_no_faults(spec, asked_for) else possible
    place = small_seeds.place_of(spec, seed) // (2 if _has_cluster(spec) else 1)
    turns = [each for each in _TURNS if _is_possible(each, possible)]
    turn = turns[place % len(turns)]
    kinds = _kinds(turn, possible, rng("faults"))
    drawn: dict[str, Any] = {
        "fault_timing": APPLICATION if kinds else None,
        "nodes": nodes_of(spec, asked_for),
        "rate": _RACE_RATE if turn == _RACES or not kinds else rng("rate").choice(_RATES),
        "concurrency": rng("concurrency").choice(_CONCURRENCY),
        "time_limit": _TIME_LIMIT_S if kinds else _WITHOUT_FAULTS_S,
    }
    if kinds and "time_limit" not in asked_for:
        drawn["fault_rounds"] = rng("rounds").choice(_ROUNDS_WITH_ROLES if spec.roles else _ROUNDS)
    if turn == _RACES and _can_preempt(spec):
        drawn |= {name: rng(name).choice(among) for name, among in _THREADS.items()}
    given = spec.faults if isinstance(spec.faults, dict) else {}
    free = {name: value for name, value in drawn.items() if name not in asked_for}
    options = _DISK_ERROR_FAULTS if turn == _DISK_ERRORS else {}
    return free | {"faults": {kind: given.get(kind) or options.get(kind, {}) for kind in kinds}}


def _is_possible(turn: str, possible: Sequence[str]) -> bool:
    if turn == _DISK_ERRORS:
        return all(kind in possible for kind in _DISK_ERROR_FAULTS)
    return turn in possible or turn not in _USUAL


def _kinds(turn: str, possible: Sequence[str], rng: random.Random) -> list[str]:
    if turn in possible:
        return [turn]
    if turn == _DISK_ERRORS:
        return [*_DISK_ERROR_FAULTS]
    if turn == _RACES and "pause" in possible:
        return ["pause"]
    usual = [kind for kind in possible if kind in _USUAL]
    others = [kind for kind in possible if kind not in _USUAL]
    return rng.sample(usual, min(2, len(usual))) + rng.sample(others, min(1, len(others)))


def _wants_no_faults(spec: Spec, asked_for: Collection[str]) -> bool:
    return "faults" in asked_for and not spec.faults


def _can_preempt(spec: Spec) -> bool:
    """Whether the nodes can run on the native kernel."""
    backend = Scenario.of(spec).backend
    return backend.is_simulated and backend.runs_programs and requirements.obstacle() is None


def _has_cluster(spec: Spec) -> bool:
    """Whether enough nodes may keep the data for a majority of them to matter."""
    serving = len(Scenario.of(spec).client_nodes) if len(spec.roles) > 1 else None
    counts = [*spec.roles.values()] or [spec.nodes]
    if serving is not None:
        counts.remove(serving)
    return max(counts) >= small_seeds.NODES
