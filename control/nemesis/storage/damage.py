"""Damages files on a node with a small program there: flips bits, truncates, restores old files,
or replaces blocks.

Plans are drawn before the lengths of the files are known, so positions are fractions from 0 to 1.
The result lists the changed bytes.
"""

import json
import random
import shlex
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from labrys.control.environments.backends import backend_of
from labrys.control.environments.base import Environment, check
from labrys.control.nemesis.storage import blocks

FLIP: Final = "flip"
TRUNCATE: Final = "truncate"
RESTORE: Final = "restore-old"
MIDDLE: Final = 0.9
"""Where the middle of a growing file ends: after any crash the last part may be half written."""
CHANGES_LISTED_MAX: Final = 8
"""Number of changed bytes that are listed one by one."""


def draw_flips(count: int, rng: random.Random) -> dict[str, Any]:
    """Return the plan for flipping `count` bits of one file."""
    return {
        "which": _part(rng),
        "at": [_part(rng) for _ in range(count)],
        "bits": [rng.randrange(8) for _ in range(count)],
    }


def draw_cut(percent: float, rng: random.Random) -> dict[str, Any]:
    """Return the plan for cutting `percent` of a file off its end."""
    return {"which": _part(rng), "cut_percent": percent}


def draw_file(rng: random.Random) -> dict[str, Any]:
    """Return the plan for restoring one old file."""
    return {"which": _part(rng)}


def _part(rng: random.Random) -> float:
    return round(rng.random(), 6)


def damage(
    env: Environment,
    node: str,
    patterns: Sequence[str],
    plan: Mapping[str, Any],
    *,
    within: float,
    old: tuple[str, str] | None = None,
) -> dict[str, Any] | None:
    """Damage one of the matching files and return what was changed, or None if none matches.

    Bits and blocks are changed only in the first part of the file, up to the fraction `within`.
    `old` names the folder of the files and an old copy of it: then only files that have changed
    since are damaged, if there are any, and zeros at their end, which only reserve room, are not. A
    plan without bits, a block or a cut restores the file from the copy.
    """
    order = {
        "patterns": list(patterns),
        "within": within,
        "changes_max": CHANGES_LISTED_MAX,
        "old": old,
        # A simulated node's links may lead to files that other nodes use too.
        "device_of": env.home(node) if backend_of(env.name).is_simulated else None,
    }
    for name in ("damage", "which", "at", "bits", "cut_percent", "block_bytes", "block", "from"):
        if name in plan:
            order[name] = plan[name]
    shared = Path(blocks.__file__).read_text() if "block" in plan else ""
    words = shlex.join([env.python(node), "-c", shared + _PROGRAM, json.dumps(order)])
    said = check(node, "damaging a file", env.run(node, words))
    found: dict[str, Any] | None = json.loads(said)
    return found


_PROGRAM: Final = """
import glob, json, os, sys

order = json.loads(sys.argv[1])

def read(path):
    with open(path, "rb") as file:
        return file.read()

def old_of(path):
    folder, copy = order["old"]
    return copy + path[len(folder):]

def is_new(path):
    return not os.path.isfile(old_of(path)) or read(old_of(path)) != read(path)

def used_size(path):
    return (order.get("old") and len(read(path).rstrip(bytes(1)))) or os.path.getsize(path)

def block_in(path):
    earlier = read(old_of(path)) if order.get("old") and os.path.isfile(old_of(path)) else b""
    return wrong_block(read(path), earlier, int(used_size(path) * order["within"]), order)

restores = not {"at", "cut_percent", "block"} & set(order)
paths = sorted({path for each in order["patterns"] for path in glob.glob(each, recursive=True)})
paths = [path for path in paths if os.path.isfile(path) and os.path.getsize(path)]
paths = [path for path in paths if not os.statvfs(path).f_flag & os.ST_RDONLY]
if order["device_of"]:
    paths = [path for path in paths if os.stat(path).st_dev == os.stat(order["device_of"]).st_dev]
if order.get("old"):
    changed = [path for path in paths if is_new(path)]
    paths = changed or paths
    if restores:
        paths = [path for path in changed if os.path.isfile(old_of(path))]
if "block" in order:
    paths = [path for path in paths if block_in(path)]
if not paths:
    print("null")
    sys.exit()
path = paths[int(order["which"] * len(paths))]
size = used_size(path)
changed = {"file": path, "size_bytes": os.path.getsize(path)}
with open(path, "r+b") as file:
    if restores:
        old = read(old_of(path))
        file.write(old)
        file.truncate()
        changed["old_size_bytes"] = len(old)
    elif "block" in order:
        facts, wrong = block_in(path)
        file.seek(facts["offset"])
        file.write(wrong)
        changed.update(facts)
    elif "cut_percent" in order:
        cut = min(size, max(1, round(size * order["cut_percent"] / 100)))
        file.truncate(size - cut)
        changed["cut_bytes"] = cut
    else:
        span = max(1, int(size * order["within"]))
        flips = sorted({(int(at * span), bit) for at, bit in zip(order["at"], order["bits"])})
        changes = []
        for offset, bit in flips:
            file.seek(offset)
            before = file.read(1)[0]
            file.seek(offset)
            file.write(bytes([before ^ 1 << bit]))
            changes.append({"offset": offset, "before": before, "after": before ^ 1 << bit})
        changed["bits"] = len(changes)
        changed["changes"] = changes[: order["changes_max"]]
    file.flush()
    os.fsync(file.fileno())
print(json.dumps(changed))
"""
