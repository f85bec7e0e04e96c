"""The seeds that load a program until it compacts or rewrites its files, and crash it there.

Such a seed costs as much as several others, so they come at fixed places of a hunt. The kinds of
faults and the places that come first take turns by that alone; see `nemesis._timing.maintenance`.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final, NamedTuple

from labrys.control.disks import volume
from labrys.control.hunt._search import small_seeds
from labrys.control.nemesis._timing import events
from labrys.control.spec._scenario.scenario import Scenario
from labrys.control.spec._scenario.timing import CLUSTER_FIELDS, is_under_load
from labrys.control.spec.spec import Spec
from labrys.control.systems._roles.stack import classes_of
from labrys.control.systems.base import KeepsData

WORKLOADS: Final = {"read-write": 10_000, "register": 1_000, "append": 100, "set": 100}
"""How much more often than others. Only registers get large values and deletes."""


class _Rhythm(NamedTuple):
    first: int
    every: int


_OF_SERVER: Final = _Rhythm(2, 4)
_OF_APPLICATION: Final = _Rhythm(8, 9)
"""Each kind of fault has had its seed before."""
_OF_CLUSTER: Final = _Rhythm(29, 45)
"""About a tenth of the CPU time."""
_KINDS: Final = ("kill", "power")
_PREFERRED: Final = ("after (create|truncate|rename|remove)", "after write", "after flush")
"""Most bugs show when a new file is still empty, or right after old data was destroyed."""
_WRITES: Final = (1500, 1500, 3000, 1500, 6000)
"""How many writes a fault waits for a new place."""
_SIZES: Final = {"rate": 400.0, "concurrency": 8, "time_limit": 120.0}
_OF_TIMES: Final = (
    *(*CLUSTER_FIELDS, "fault_timing", "fault_rounds", "fault_plan"),
    *("moves", "time_limit"),
)
"""A user who sets one of these fields, or the rate, wants a different timing."""


def turn_of(spec: Spec, seed: int, asked_for: Collection[str] = ()) -> int | None:
    """Return how many of these seeds come before this one; None if it is not one of them."""
    place, scenario = small_seeds.place_of(spec, seed), Scenario.of(spec)
    if is_under_load(spec):
        return place
    if not issubclass(scenario.deployed_system, KeepsData) or scenario.system._speaks_lines:
        return None
    is_ruled_out = {*asked_for} & {*_OF_TIMES, "rate"} or (
        "faults" in asked_for and not spec.faults
    )
    if is_ruled_out or events.obstacle(events.MAINTENANCE, scenario.backend):
        return None
    if max(spec.roles.values(), default=spec.nodes) >= small_seeds.NODES:
        rhythm = _OF_CLUSTER
    else:
        rhythm = _OF_APPLICATION if scenario.is_application else _OF_SERVER
    turn, rest = divmod(place - rhythm.first, rhythm.every)
    return turn if turn >= 0 and not rest else None


def kinds_of(spec: Spec, possible: Sequence[str]) -> list[str]:
    """Return the kinds of faults in `possible` that can wait for maintenance."""
    given = _given(spec)
    return [
        kind
        for kind in _KINDS
        if kind in possible and (is_under_load(spec) or "at" not in given.get(kind, {}))
    ]


def draw(spec: Spec, turn: int, asked_for: Collection[str], kinds: Sequence[str]) -> dict[str, Any]:
    """Return the fault of a seed, and the fields that were not set."""
    lap, kind = turn // len(kinds), kinds[turn % len(kinds)]
    options: dict[str, Any] = {"targets": [_targets(spec)], "at": [events.MAINTENANCE]}
    options |= {"within_writes": _WRITES[lap % len(_WRITES)], "optional": True}
    if "matching" not in (given := _given(spec).get(kind, {})):
        options["prefer"] = _PREFERRED[lap % len(_PREFERRED)]
    if kind == "power":
        options["unsynced"] = [volume.TEAR if lap % 2 else volume.LOSE]
    nodes = small_seeds.fixed_nodes(spec) or small_seeds.NODES
    drawn = {**_SIZES, "nodes": nodes, "follow_leader": True, "fault_timing": None}
    free = {name: value for name, value in drawn.items() if name not in asked_for}
    return free | {"faults": {kind: {**options, **given}}}


def workload_options(turn: int) -> dict[str, tuple[Any, ...]]:
    """Return the options of the workload. Some seeds go without long texts, which a store with
    small files would compact all the time."""
    return {
        "threads_per_key": (1,),
        "ops_per_key": (8,),
        "texts": (False if turn % 3 == 2 else None,),
    }


def _given(spec: Spec) -> Mapping[str, Mapping[str, Any]]:
    faults = spec.faults if isinstance(spec.faults, dict) else {}
    return {kind: options for kind, options in faults.items() if options}


def _targets(spec: Spec) -> str | list[str]:
    """Return all nodes with data: any of them may come to its maintenance first."""
    classes = classes_of(Scenario.of(spec).deployed_system)
    return [role for role, its in classes.items() if issubclass(its, KeepsData)] or "all"
