"""A disk in memory that can lose unflushed data, tear writes, run full, ignore flushes and fail.

Files and names are stored twice: as programs see them, and as they survive a power failure. Changes
of names become durable in order, so a crash keeps a prefix of the unflushed ones. Of unflushed
bytes at the end of a file it keeps a prefix, or leaves holes.

A failed flush loses its data, as on Linux: programs still read it and the next flush succeeds, but
the disk lacks it until it is written again (see `volume.File`).
"""

import errno
import random
from collections.abc import Callable, Sequence
from fnmatch import fnmatch
from pathlib import Path
from typing import Any

from labrys.control.nemesis.disks import losses, volume
from labrys.control.sim.disk_fault import Crash

SECTOR_BYTES = 512


def sound(what: object) -> None:
    """The default of `fail` and `fail_flush`: every operation succeeds."""


class Inode(volume.File):
    """The content of a file, whatever its name."""

    def __init__(self) -> None:
        super().__init__(0, 0, 0, 0)


class SimDisk:
    """Implements `labrys.node.storage.disk.Disk`; `operations` counts the ones that change
    something."""

    def __init__(self) -> None:
        self.operations = 0
        self.crash_at: int | None = None
        self.torn_bytes: int | None = None
        """How many bytes of a crashing append are written."""
        self.capacity_bytes: int | None = None
        self.refused = self.short = 0
        """How many writes failed on a full disk, and how many of them wrote a part."""
        self.fail: Callable[[str], None] = sound
        """Called before each operation with its name; may raise OSError."""
        self.fail_flush: Callable[[Inode], None] = sound
        """Called before each flush with the file; may raise OSError."""
        self.lies: Callable[[], bool] | None = None
        """Called at each flush: whether to ignore it. None: no flush is ignored."""
        self.has_journal = False
        """Whether a flush of a changed file makes all names durable; see `volume.Volume.names`."""
        self.names_now: dict[Path, Inode] = {}
        self._names_durable: dict[Path, Inode] = {}
        self._changes: list[tuple[Path, str, Path, Inode | None]] = []
        self._locks: set[Path] = set()
        self.trace: Callable[[str], None] | None = None
        """Is told of each change and flush, in words."""

    # ---- faults -------------------------------------------------------------------------------

    def step(self, what: str) -> None:
        """Count one operation: it may crash or fail before it has an effect."""
        self.fail(what)
        self.operations += 1
        if self.operations == self.crash_at:
            raise Crash

    def flush(self, inode: Inode) -> None:
        """Make the content of a file durable."""
        self._tell("flush of {} ends", inode)
        if self.lies is None or not self.lies():
            # raftkv overwrites nothing, so every change of a file changes its metadata.
            is_new = any(change[1::2] == ("link", inode) for change in self._changes)
            commits = self.has_journal and (is_new or inode.is_dirty)
            inode.sync()
            if commits:
                self._flush_names()

    def flush_all(self) -> None:
        """Make everything durable."""
        self._flush_names()
        for inode in self.names_now.values():
            inode.sync()

    def unflushed_bytes(self, prefix: str) -> int:
        """Return how many bytes a power failure would take from files whose names start with
        `prefix`."""
        unflushed = [
            len(inode.content) - inode.synced_size
            for path, inode in self.names_now.items()
            if len(inode.content) != inode.synced_size and path.name.startswith(prefix)
        ]
        return sum(unflushed)

    def used_bytes(self) -> int:
        """Return the size of all files."""
        return sum(len(inode.content) for inode in self.names_now.values())

    def after_crash(self, keep: float, rng: random.Random) -> "SimDisk":
        """Return the disk after a power failure.

        `keep` is the part of the unflushed data that survives: 0 nothing, 1 all, in between a part,
        with holes.
        """
        kept = round(keep * len(self._changes))
        return self._survivor(kept, lambda inode: _survives(inode, keep, rng))

    def after_power_failure(self, unsynced: str, seed: str) -> tuple["SimDisk", dict[str, Any]]:
        """Return the disk after a power failure, and what was lost; see
        `volume.Volume.power_failure`."""
        rng = random.Random(seed)
        pending = len(self._changes)
        lost_names = {volume.LOSE: pending, volume.KEEP: 0}.get(unsynced)
        if lost_names is None:
            lost_names = rng.randint(0, pending)
        facts = {"lost_names": lost_names, "lost_bytes": 0, "torn_files": 0}
        lost = {id(inode): inode for inode in self.names_now.values()}

        survivors: list[Inode] = []

        def survives(inode: Inode) -> bytearray:
            survivors.append(inode)
            lost.pop(id(inode), None)
            content, lost_bytes, is_torn = volume.surviving(inode, unsynced, rng)
            facts["lost_bytes"] += lost_bytes
            facts["torn_files"] += is_torn
            return content

        found = self._survivor(pending - lost_names, survives)
        facts["lost_bytes"] += sum(len(inode.content) for inode in lost.values())
        was = dict(zip(dict.fromkeys(found.names_now.values()), survivors, strict=True))
        before = {str(path): inode for path, inode in self.names_now.items()}
        after = {str(path): (was[new], new) for path, new in found.names_now.items()}
        return found, facts | losses.listed([*volume.lost(before, after)])

    def be_as_broken_as(self, other: "SimDisk") -> None:
        """Take over the faults of the disk that this one replaces."""
        self.capacity_bytes, self.refused = other.capacity_bytes, other.refused
        self.short, self.lies = other.short, other.lies
        self.fail, self.fail_flush = other.fail, other.fail_flush
        self.has_journal = other.has_journal

    def unlock(self) -> None:
        """Release all locks: their process is gone."""
        self._locks.clear()
        self.crash_at = None

    def matching(self, patterns: Sequence[str]) -> list[Path]:
        """Return the non-empty files whose paths match a pattern, sorted."""
        return sorted(
            path
            for path, inode in self.names_now.items()
            if inode.content and any(fnmatch(str(path), pattern) for pattern in patterns)
        )

    def change(self, path: Path, change: Callable[[bytearray], dict[str, Any]]) -> dict[str, Any]:
        """Damage a file, durably, and return the result of `change`."""
        inode = self._inode(path)
        told = change(inode.content)
        inode.sync()
        return told

    def _survivor(
        self, names_kept: int, survives: Callable[[Inode], bytes | bytearray]
    ) -> "SimDisk":
        found = SimDisk()
        names = dict(self._names_durable)
        for directory, word, path, inode in self._changes[:names_kept]:
            _change(names, directory, word, path, inode)
        fresh: dict[int, Inode] = {}
        for path, inode in names.items():
            if id(inode) not in fresh:
                survivor = fresh[id(inode)] = Inode()
                survivor.content = bytearray(survives(inode))
                survivor.sync()
            found.names_now[path] = found._names_durable[path] = fresh[id(inode)]
        return found

    # ---- labrys.node.storage.disk.Disk --------------------------------------------------

    def make_directory(self, path: Path) -> None:
        """Do nothing: directories always exist."""

    def lock(self, path: Path) -> "SimFile | None":
        """See `Disk`. A crashed process holds no locks."""
        self.fail("open")
        if path in self._locks:
            return None
        self._locks.add(path)
        return SimFile(self, Inode(), on_close=lambda: self._locks.discard(path))

    def names(self, directory: Path) -> list[str]:
        self.fail("read")
        return sorted(path.name for path in self.names_now if path.parent == directory)

    def size(self, path: Path) -> int:
        return len(self._inode(path).content)

    def read(self, path: Path, offset: int = 0, size_bytes: int = -1) -> bytes:
        self.fail("read")
        content = self._inode(path).content
        return bytes(content[offset:] if size_bytes < 0 else content[offset : offset + size_bytes])

    def create(self, path: Path) -> "SimFile":
        self.step("create")
        inode = Inode()
        self._change(path.parent, "link", path, inode)
        return SimFile(self, inode)

    def open(self, path: Path) -> "SimFile":
        inode = self._inode(path)
        self.fail("open")
        return SimFile(self, inode)

    def rewrite(self, path: Path, offset: int, data: bytes) -> None:
        inode = self._inode(path)
        self.step("rewrite")
        inode.rewrite(offset, offset + len(data))
        SimFile(self, inode).flush()

    def rename(self, old: Path, new: Path) -> None:
        self.step("rename")
        inode = self._inode(old)
        self._tell("rename {} to {}", inode, new.name)
        # One change: after a crash both names are as before or both as after.
        self._change(old.parent, "rename", old, inode)
        self._changes[-1] = (new.parent, f"rename {new.name}", old, inode)
        self.names_now[new] = inode
        self.names_now.pop(old, None)

    def remove(self, path: Path) -> None:
        if path in self.names_now:
            self.step("remove")
            self._tell("remove {}", self.names_now[path])
            self._change(path.parent, "unlink", path, None)

    def flush_directory(self, path: Path) -> None:
        self.step("flush_directory")
        if self.lies is not None and self.lies():
            return
        rest = []
        for change in self._changes:
            if change[0] == path:
                _change(self._names_durable, *change)
            else:
                rest.append(change)
        self._changes = rest

    def _tell(self, form: str, inode: Inode, *more: object) -> None:
        if self.trace is not None:
            names = (path.name for path, each in self.names_now.items() if each is inode)
            self.trace(form.format(next(names, "a file without a name"), *more))

    def _flush_names(self) -> None:
        for change in self._changes:
            _change(self._names_durable, *change)
        self._changes.clear()

    def _change(self, directory: Path, word: str, path: Path, inode: Inode | None) -> None:
        self._changes.append((directory, word, path, inode))
        if word in ("link", "unlink"):
            _change(self.names_now, directory, word, path, inode)

    def _inode(self, path: Path) -> Inode:
        if path not in self.names_now:
            raise FileNotFoundError(errno.ENOENT, "No such file", str(path))
        return self.names_now[path]


class SimFile:
    """Implements `labrys.node.storage.disk.File`."""

    def __init__(
        self, disk: SimDisk, inode: Inode, on_close: Callable[[], None] = lambda: None
    ) -> None:
        self._disk = disk
        self._inode = inode
        self._on_close = on_close

    def append(self, data: bytes | memoryview) -> None:
        disk = self._disk
        try:
            disk.step("append")
        except Crash:
            torn = len(data) if disk.torn_bytes is None else min(disk.torn_bytes, len(data))
            self._inode.content += data[:torn]
            raise
        if self._inode.lost:
            end = len(self._inode.content)
            self._inode.rewrite(end, end + len(data))
        if disk.capacity_bytes is not None:
            room = max(0, disk.capacity_bytes - disk.used_bytes())
            if room < len(data):
                self._inode.content += data[:room]
                disk.refused += 1
                disk.short += room > 0
                raise OSError(errno.ENOSPC, "No space left on device")
        self._inode.content += data
        disk._tell("write {}", self._inode)

    def flush(self) -> None:
        try:
            self._disk.fail_flush(self._inode)
            self._disk.step("flush")
        except OSError as error:
            if error.errno == errno.EIO:
                self._inode.fail_to_sync()
            raise
        self._disk.flush(self._inode)

    def cut(self, size_bytes: int) -> None:
        self._disk.step("cut")
        inode = self._inode
        self._disk._tell("truncate {} to {} bytes", inode, size_bytes)
        inode.rewrite(size_bytes, len(inode.content))
        inode.save(size_bytes, inode.synced_size)
        del inode.content[size_bytes:]
        self._disk.flush(inode)

    def close(self) -> None:
        self._on_close()


def _change(
    names: dict[Path, Inode], directory: Path, word: str, path: Path, inode: Inode | None
) -> None:
    match word.split(" "):
        case ["unlink"]:
            names.pop(path, None)
        case ["link"] if inode is not None:
            names[path] = inode
        case ["rename", new] if inode is not None:
            names.pop(path, None)
            names[directory / new] = inode
        case _:
            raise AssertionError(f"no such change: {word}")


def _survives(inode: Inode, keep: float, rng: random.Random) -> bytes:
    written, flushed = bytes(inode.writable()), bytes(inode.durable())
    added = bytearray(written[len(flushed) :])
    if keep >= 1 or not inode.is_dirty:
        return written
    if keep <= 0:
        return flushed
    if rng.random() < 0.5:
        return flushed + bytes(added[: rng.randrange(len(added) + 1)])
    # The length survived, but some sectors were never written.
    start = len(flushed)
    for sector in range(start - start % SECTOR_BYTES, len(written), SECTOR_BYTES):
        if rng.random() < 0.5:
            low, high = max(sector, start) - start, min(sector + SECTOR_BYTES, len(written)) - start
            added[low:high] = bytes(high - low)
    return flushed + bytes(added)
