"""Seeded file operations, and the states in which a power failure can leave them.

    unshare --mount python -m tests.control.nemesis.disks.crash_states ext4 FOLDER COUNT

plays COUNT sequences on a loop image in FOLDER, and prints those whose state the model cannot
produce. A copy of a mounted image is what its disk holds when the power fails.
"""

import os
import random
import subprocess
import sys
import time
from collections.abc import Iterator
from itertools import combinations, product
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from labrys.control.nemesis.disks.volume import HOLES, LOSE, TEAR, Directory, File, Volume, _paths

FIRST = {"a": b"a" * 8192, "b": b"b" * 100, "d/c": b"c" * 5000}
"""The files that are durable before the first step."""
_NAMES = (*FIRST, "new", "d/new")
_WRITES = ("write", "write-dsync", "write-sync")
_VERBS = (
    *("write", "write", "write", "write", "write-dsync", "write-sync", "resize", "allocate"),
    *("create", "rename", "rename", "link", "unlink", "fsync", "fdatasync", "fdatasync", "folder"),
)
_TICK_S = 0.011
"""Longer than a tick of the kernel's clock, so that each write changes the time of its file."""
_MAKE = {
    "ext4": ("mkfs.ext4", "-q", "-b", "4096", "-E", "lazy_itable_init=0"),
    "xfs": ("mkfs.xfs", "-q"),
}

State = dict[str, bytes]


class Step(NamedTuple):
    verb: str
    path: str
    at: int = 0
    """An offset or a size."""
    data: bytes = b""
    target: str = ""

    def __repr__(self) -> str:
        return f"{self.verb} {self.path} {self.target or self.at}+{len(self.data)}"


def steps_of(seed: int) -> list[Step]:
    """Return a short sequence of operations that all succeed, and end with some flush."""
    rng, model, steps = random.Random(seed), Model(), list[Step]()
    count = rng.randrange(3, 9)
    while len(steps) < count:
        files = dict(_paths(model.volume.root))
        is_last = len(steps) == count - 1
        verb = rng.choice((*_WRITES[1:], "fsync", "fdatasync", "folder") if is_last else _VERBS)
        path, target = rng.sample(_NAMES, 2)
        if verb == "folder":
            step = Step(verb, rng.choice((".", "d")))
        elif (path in files) == (verb == "create") or (verb == "link" and target in files):
            continue
        elif verb in _WRITES:
            at = rng.choice((0, 0, 4096, files[path].size, files[path].size, 20_000))
            file = files[path]
            if verb != "write" and at < file.synced_size < file.size:
                continue  # ext4 then keeps the old size, but XFS and the model that of the page.
            step = Step(verb, path, at, bytes([ord("A") + len(steps)]) * rng.choice((50, 600)))
        elif verb in ("resize", "allocate"):
            step = Step(verb, path, rng.choice((0, 60, 16_384) if verb == "resize" else (24_576,)))
        else:
            step = Step(verb, path, target=target if verb in ("rename", "link") else "")
        model.do(step)
        steps.append(step)
    return steps


class Model:
    """Plays steps on a `Volume`."""

    def __init__(self) -> None:
        self.volume = volume = Volume()
        self._sub = volume.make_directory(volume.root, b"d", 0o755, 0, 0)
        for path, content in FIRST.items():
            volume.write(volume.create(*self._place(path), 0o644, 0, 0), 0, content)
        volume.sync_all()

    def do(self, step: Step) -> None:
        volume, (folder, name) = self.volume, self._place(step.path)
        file = folder.names.get(name)
        match step.verb, file:
            case "folder", _:
                volume.sync_directory(self._sub if step.path == "d" else volume.root)
            case "create", _:
                volume.create(folder, name, 0o644, 0, 0)
            case "rename", _:
                volume.rename(folder, name, *self._place(step.target))
            case "unlink", _:
                volume.unlink(folder, name)
            case "link", File():
                volume.add_name(file, *self._place(step.target))
            case "resize", File():
                volume.resize(file, step.at)
            case "allocate", File():
                volume.reserve(file, step.at)
                if step.at > file.size:
                    volume.resize(file, step.at)
            case "fsync" | "fdatasync", File():
                volume.sync_file(file, is_data_only=step.verb == "fdatasync")
            case _, File():
                volume.write(file, step.at, step.data)
                if step.verb != "write":
                    part = step.at, step.at + len(step.data)
                    volume.sync_file(file, part, is_data_only=step.verb == "write-dsync")

    def left(self, unsynced: str, seed: int = 0) -> State:
        """Return the files after a power failure."""
        self.volume.power_failure(unsynced, str(seed))
        return {path: bytes(file.content) for path, file in _paths(self.volume.root)}

    def _place(self, path: str) -> tuple[Directory, bytes]:
        where = PurePosixPath(path)
        return self._sub if where.parent.name else self.volume.root, where.name.encode()


def do(folder: Path, step: Step) -> None:
    """Play a step on real files."""
    path = folder / step.path
    if step.verb in ("rename", "link"):
        getattr(os, step.verb)(path, folder / step.target)
        return
    if step.verb == "unlink":
        path.unlink()
        return
    flags = {"folder": os.O_RDONLY, "write-dsync": os.O_DSYNC | os.O_RDWR}
    flags |= {"create": os.O_CREAT | os.O_RDWR, "write-sync": os.O_SYNC | os.O_RDWR}
    file = os.open(path, flags.get(step.verb, os.O_RDWR))
    match step.verb:
        case "folder" | "fsync":
            os.fsync(file)
        case "fdatasync":
            os.fdatasync(file)
        case "resize":
            os.ftruncate(file, step.at)
        case "allocate":
            os.posix_fallocate(file, 0, step.at)
        case verb if verb in _WRITES:
            os.pwrite(file, step.data, step.at)
    os.close(file)


def state_of(folder: Path) -> State:
    files = (path for path in folder.rglob("*") if path.is_file())
    return {str(path.relative_to(folder)): path.read_bytes() for path in files}


def how_to_leave(kind: str, steps: list[Step], state: State) -> str | None:
    """Return what the model needs to produce a state, or None if it cannot.

    Real file systems sometimes commit or write out more than they were asked to. In the model that
    is the kernel's writeback, which can happen after any step.
    """

    def played(*early: tuple[int, str | None]) -> Model:
        model = Model()
        for number, step in enumerate(steps):
            model.do(step)
            files = dict(_paths(model.volume.root))
            for path in (path for after, path in early if after == number):
                if path is None:
                    model.volume._sync_names()
                elif path in files:
                    model.volume._write_file_back(files[path])
        return model

    if played().left(LOSE) == state:
        return LOSE
    # Only `holes` leaves a new size without its data, as ext4 does within a file's last block.
    modes = (TEAR, HOLES) if kind == "ext4" else (TEAR,)
    for mode in modes:
        if any(played().left(mode, seed) == state for seed in range(300)):
            return mode
    moments = [(after, path) for after in range(len(steps)) for path in (*_NAMES, None)]
    for early in (*combinations(moments, 1), *combinations(moments, 2)):
        if played(*early).left(LOSE) == state:
            return "writeback"
    for moment, mode in product(moments, modes):
        if any(played(moment).left(mode, seed) == state for seed in range(100)):
            return "writeback"
    return None


def real_states(kind: str, work: Path, count: int) -> Iterator[tuple[int, State]]:
    """Yield by seed what a real file system leaves. Needs a mount namespace of its own."""
    image, copy, mounted = work / "image", work / "copy", work / "mounted"
    mounted.mkdir()
    with image.open("wb") as empty:
        empty.truncate(320 << 20)
    _run(*_MAKE[kind], image)
    options = "loop,commit=600" if kind == "ext4" else "loop"  # No timer fires during a copy.
    _run("mount", "-o", options, image, mounted)
    for seed in range(count):
        folder = mounted / str(seed)
        (folder / "d").mkdir(parents=True)
        for path, content in FIRST.items():
            (folder / path).write_bytes(content)
        _run("sync", "--file-system", mounted)
        for step in steps_of(seed):
            time.sleep(_TICK_S)
            do(folder, step)
        time.sleep(_TICK_S)
        _run("cp", "--sparse=always", image, copy)
        _run("umount", mounted)
        copy.replace(image)
        _run("mount", "-o", options, image, mounted)
        yield seed, state_of(folder)
    _run("umount", mounted)
    image.unlink()


def _run(*words: str | Path) -> None:
    subprocess.run(words, check=True, timeout=120)


if __name__ == "__main__":
    for seed, state in real_states(sys.argv[1], Path(sys.argv[2]), int(sys.argv[3])):
        how = how_to_leave(sys.argv[1], steps := steps_of(seed), state)
        sizes = {path: len(content) for path, content in state.items()}
        print(how or f"impossible: seed {seed}, {steps} left {sizes}", flush=True)
