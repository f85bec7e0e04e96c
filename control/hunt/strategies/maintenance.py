"""The strategy `maintenance`: it loads a program until that compacts or rewrites its files.

There it crashes the program, or makes a write fail; see `nemesis.timing.maintenance`. Such a seed
costs as much as several others.
"""

from collections.abc import Mapping
from typing import Any, Final

from labrys.control.hunt.strategies.draw import Draw, Fields
from labrys.control.hunt.strategies.subject import UNDER_LOAD, Subject
from labrys.control.nemesis.disks import fuse, volume
from labrys.control.nemesis.events import events

_WORKLOADS: Final = {"read-write": 10_000, "register": 1_000, "append": 100, "set": 100}
"""How much more often than others. Only registers get large values and deletes."""
_KINDS: Final = ("kill", "power", "disk")
_TURNS: Final = (
    {"kill": 2, "disk": 1},
    {"power": 1},
    {"kill": 1},
    {"power": 1},
    {"disk": 8, "kill": 1},
)
"""The kinds of faults of successive seeds, with their weights. Disk errors come with kills, because
only a restart shows what a failed write has lost."""
_PREFERRED: Final = ("after (create|truncate|rename|remove)", "after write", "after flush")
"""Most bugs show when a new file is still empty, or right after old data was destroyed."""
_WRITES: Final = (1500, 1500, 3000, 1500, 6000)
"""How many writes a fault waits for a new place."""
_RATE: Final = 400.0
_CLIENTS: Final = 8
_TIME_LIMIT_S: Final = 120.0


def kinds(subject: Subject) -> list[str]:
    """Return the allowed kinds of faults that can wait for maintenance."""
    if UNDER_LOAD in subject.flags:
        return [*subject.spec.fault_kinds]
    allowed, given = subject.kinds(), subject.fault_options
    free = [kind for kind in _KINDS if kind in allowed and "at" not in given.get(kind, {})]
    return [kind for kind in free if not subject.spared(kind).issuperset(subject.roles_with_data)]


def workloads(turn: int) -> Mapping[str, int]:
    """See `Strategy`."""
    return _WORKLOADS


def draw(seed: Draw) -> Fields:
    """Return a test in which the faults wait for maintenance."""
    possible = kinds(seed.subject)
    turns = [{kind: turn[kind] for kind in turn if kind in possible} for turn in _TURNS]
    turns = [*filter(None, turns), *({kind: 1} for kind in possible if kind not in _KINDS)]
    weights = turns[seed.turn % len(turns)]
    faults = {
        kind: ({"weight": weight} if len(weights) > 1 else {})
        | _options(seed.subject, kind, seed.turn // 2)
        for kind, weight in weights.items()
    }
    sizes = {"nodes": seed.subject.nodes, "rate": _RATE, "concurrency": seed.clients(_CLIENTS)}
    fields = seed.fields({**sizes, "time_limit": _TIME_LIMIT_S, "follow_leader": True})
    # A store with small files would compact all the time if every seed wrote long texts.
    texts = False if seed.turn % 4 == 3 else None
    options = seed.options({"threads_per_key": (1,), "ops_per_key": (8,), "texts": (texts,)})
    return fields | options | {"faults": faults}


def _options(subject: Subject, kind: str, cycle: int) -> dict[str, Any]:
    """Return the options of a fault. It targets all nodes with data, since any may come first."""
    roles = [role for role in subject.roles_with_data if role not in subject.spared(kind)]
    targets = roles if subject.spec.roles else "all"
    options: dict[str, Any] = {"targets": [targets], "at": [events.MAINTENANCE], "optional": True}
    options["within_writes"] = _WRITES[cycle % len(_WRITES)]
    given = subject.fault_options.get(kind, {})
    if kind == "disk":
        options["modes"] = [fuse.FULL if cycle % 3 == 2 else fuse.ERROR]
    elif "matching" not in given:
        options["prefer"] = _PREFERRED[cycle % len(_PREFERRED)]
    if kind == "power":
        options["unsynced"] = [volume.TEAR if cycle % 2 else volume.LOSE]
    return {**options, **given}
