"""The files of a simulated node, and what a power failure leaves of them.

They are real files in memory, which the program reads and writes itself. Its guest reports each
change, or lets labrys find the changes by comparing a file with what it was at the flush before.
A power failure treats those that no flush has covered as `nemesis.disks.volume` does: they
are lost, kept, torn or full of holes.

What was installed counts as flushed, and so does what a script changes while no program runs.
"""

import os
import random
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from operator import attrgetter
from pathlib import Path
from typing import Any, NamedTuple

from labrys.control.nemesis.disks import losses as _losses
from labrys.control.nemesis.disks import volume
from labrys.control.nemesis.disks.journal import Metadata
from labrys.control.nemesis.disks.room import Room
from labrys.control.sim.kernel.changes import Change, Changes, Part
from labrys.control.sim.kernel.names import Names


class _Jump(NamedTuple):
    """A change of a size that a comparison cannot tell from appending; see `Change`."""

    size: int
    at: int
    written: int


class Files:
    """The files below the home of one node."""

    def __init__(self, home: Path) -> None:
        home.mkdir()
        self.ignores_flushes = False
        self._home = home
        self._kept = home.with_suffix(".kept")
        self.last = 0
        """The number of the last change."""
        self._changes: defaultdict[int, Changes] = defaultdict(Changes)
        """By inode."""
        self._compared: dict[int, bytes] | None = None
        """By inode: the content at the last comparison; None if the guest reports changes."""
        self._jumps: dict[int, list[_Jump | None]] = {}
        """By inode: how its size has jumped since the last comparison. None is a commit."""
        self._resized: set[int] = set()
        """The files that were truncated or extended since the journal's last commit."""
        self._transaction = 0
        """The number of the journal's running transaction."""
        self._metadata: defaultdict[int, Metadata] = defaultdict(Metadata)
        """By inode."""
        self.rooms: defaultdict[int, Room] = defaultdict(Room)
        """By inode."""
        self._left: dict[int, tuple[int, int]] | None = {}
        """By inode: the fingerprints of changed files as a program left them; None: it runs."""
        self.rule: str | None = None
        """What makes names durable; None: no power failure is planned, so nobody looks."""
        self._names: Names | None = None
        self._paths: dict[int, Path] = {}
        """By inode, as `exists` last saw them."""

    def upload(self, files: Mapping[str, bytes]) -> None:
        """Write files, by path below the home; they are durable."""
        for name, content in files.items():
            path = self._home / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
            inode = path.stat().st_ino
            self._changes.pop(inode, None)
            self._jumps.pop(inode, None)
            self._metadata.pop(inode, None)
            self.rooms.pop(inode, None)
            if self._compared is not None:
                self._compared[inode] = content

    def begin(self) -> None:
        """Note what is there before the start of a program whose files are compared."""
        self.begin_life(None, compares=True)

    def flush(self, inode: int, content: bytes, *, fails: bool = False) -> None:
        """Make the content of a file durable, or lose it: see `volume.File.fail_to_sync`."""
        self.compare(inode, content)
        self.end_flush(inode, self.begin_flush(inode), fails=fails)

    def flush_all(self) -> None:
        """Make everything durable, but what a failed flush has lost."""
        self._compare_all()
        for changes in self._changes.values():
            changes.flush(self.last, fails=False)
        self._forget_journal()
        self.flush_names()

    def lose_unflushed(self, unsynced: str, seed: str) -> dict[str, Any]:
        """Leave what survives a power failure; return what was lost. No process may run."""
        self.end_life()
        self._settle()
        rng = random.Random(seed)
        facts = {"lost_names": 0, "lost_bytes": 0, "torn_files": 0}
        if not self.last:
            facts["never_written"] = 1
        losses: list[_losses.Loss] = []
        is_size_lost = False
        if self._names is not None:
            # The journal has either all changes of names and sizes since the last flush, or none.
            has_journal = self.rule == volume.JOURNAL
            is_committed = unsynced == volume.KEEP or (
                unsynced != volume.LOSE
                and (rng.random() < 0.5 or (has_journal and unsynced == volume.ALWAYS_TEAR))
            )
            of_names, losses = self._names.lose(are_kept=is_committed)
            facts |= of_names
            if is_committed:
                self._commit_sizes()
            else:
                is_size_lost = has_journal and bool(facts["lost_names"] or self._resized)
        for inode, path in _files(self._home):
            if changes := self._changes.pop(inode, None):
                lost_bytes, is_torn, loss = changes.lose(
                    path, unsynced, rng, is_size_lost=is_size_lost
                )
                losses += loss
                facts["lost_bytes"] += lost_bytes
                facts["torn_files"] += is_torn
        self._changes.clear()
        self._forget_journal()
        for room in self.rooms.values():
            room.fill_holes()
        return facts | _losses.listed([_losses.seen_from(str(self._home), one) for one in losses])

    # ---- for the machine and its process ------------------------------------------------------

    def keep_names(self, rule: str) -> None:
        """Set what makes names durable, one of `volume.NAMES`; see `_watch`."""
        self.rule = rule

    def watch(self, data: Path | None) -> None:
        """Let the names below this folder be lost from now on, if a rule is set."""
        if self._names is None and self.rule is not None and data is not None:
            self._names = Names(data, self._kept, self.rule)

    def flush_names(self) -> None:
        if self._names is not None:
            self._names.flush_all()
            self._commit_sizes()

    def begin_life(self, data: Path | None, *, compares: bool) -> None:
        self.end_life()
        self._settle()
        self.watch(data)
        self._left = None
        if compares:
            self._compared = {inode: path.read_bytes() for inode, path in self._all().items()}

    def end_life(self) -> None:
        """Note how a program has left the files."""
        if self._left is not None:
            return
        self._compare_all()
        self._compared = None
        self._jumps.clear()
        if self._names is not None:
            self._names.end_life()
        self._left = self._fingerprints()

    def change(self, inode: int, size: int, at: int, written: int, old: bytes) -> None:
        """Note a write or a change of the size; see `Change`."""
        self.last += 1
        self._changes[inode].add(Change(self.last, size, at, written, old))
        if written:
            self._metadata[inode].write(self._transaction, size, at, at + written)
        else:
            self._metadata[inode].resize(self._transaction, size, at)
        if not written and self._compared is None:
            self._resized.add(inode)

    def note_blocks(self, inode: int) -> None:
        """Note that fallocate(2) has given blocks to a file, or has taken some away."""
        self._metadata[inode].reshape(self._transaction)

    def note_jump(self, inode: int, size: int, at: int, written: int) -> None:
        """Note a change of the size, or a write beyond the end, for the next comparison."""
        if self._compared is not None:
            self._jumps.setdefault(inode, []).append(_Jump(size, at, written))
            if not written:
                self._resized.add(inode)

    def taken_bytes(self, folder: Path | None) -> int:
        """Return how much room the files below a folder take, or those below the home."""
        sizes = {inode: path.stat().st_size for inode, path in _files(folder or self._home)}
        return sum(self.rooms[inode].taken_bytes(size) for inode, size in sizes.items())

    def compare(self, inode: int, now: bytes) -> None:
        """Note the changes that have led to this content."""
        assert self._compared is not None, "the guest reports its changes"
        old, self._compared[inode] = self._compared.get(inode, b""), now
        size = len(old)

        def jump(at: int, written: int) -> None:
            nonlocal old, size
            self.change(inode, size, at, written, old[at:])
            old, size = old[:at], at + written

        for each in self._jumps.pop(inode, ()):
            if each is None:
                self._changes[inode].commit()
                continue
            if each.size > size:
                jump(size, each.size - size)
            jump(each.at, each.written)
        if len(now) < size:
            jump(len(now), 0)
        if not now.startswith(old):
            for low in range(0, len(old), volume.SECTOR_BYTES):
                sector = old[low : low + volume.SECTOR_BYTES]
                if not now.startswith(sector, low):
                    self.change(inode, size, low, len(sector), sector)
        if written := len(now[len(old) : size].rstrip(b"\0")):
            self.change(inode, size, len(old), written, bytes(written))
        if len(now) > size:
            jump(size, len(now) - size)

    def begin_flush(self, inode: int, part: Part | None = None) -> int:
        """Begin a flush of a file or folder, and return the number of the last change."""
        self._metadata[inode].write_out(self._transaction, part)
        return self.last

    def end_flush(
        self,
        inode: int,
        last: int,
        *,
        fails: bool = False,
        part: Part | None = None,
        is_data_only: bool = False,
    ) -> None:
        """End a flush of a file or folder that began after the change with this number."""
        if inode in self._changes and (fails or not self.ignores_flushes):
            self._changes[inode].flush(last, fails=fails, part=part)
        if self._names is not None and not fails:
            commits = self._metadata[inode].waits_for(self._transaction, is_data_only=is_data_only)
            commits = self._names.flush(inode, commits=commits, is_data_only=is_data_only)
            if commits and not self.ignores_flushes:
                self._commit_sizes()

    def _commit_sizes(self) -> None:
        """With a journal, make all truncations and extensions durable, as the names are."""
        for inode in self._resized if self.rule == volume.JOURNAL else ():
            if inode in self._jumps:
                self._jumps[inode].append(None)
            elif inode in self._changes:
                self._changes[inode].commit()
        self._resized.clear()
        self._transaction += 1

    def _forget_journal(self) -> None:
        """Note that no change of a file is waiting for the journal any more."""
        for metadata in self._metadata.values():
            metadata.write_out(self._transaction)
        self._resized.clear()
        self._transaction += 1

    def is_dirty(self, inode: int) -> bool:
        return inode in self._changes and self._changes[inode].is_dirty

    def can_tear(self, path: Path) -> bool:
        """Whether a file has grown into another sector since it was flushed."""
        facts = path.stat()
        if changes := self._changes.get(facts.st_ino):
            return bool(volume.tears(changes.flushed_size, facts.st_size))
        if self._compared is None:
            return False
        return bool(volume.tears(len(self._compared.get(facts.st_ino, b"")), facts.st_size))

    def exists(self, inode: int) -> bool:
        """Whether a file has a name."""
        with suppress(KeyError, OSError):
            if self._paths[inode].stat().st_ino == inode:
                return True
        self._paths = dict(_files(self._home))
        return inode in self._paths

    def has_failed(self) -> bool:
        """Whether a failed flush has lost data that can still be read."""
        return any(changes.has_failed for changes in self._changes.values())

    # ---- helpers ------------------------------------------------------------------------------

    def _all(self) -> dict[int, Path]:
        """Return the files, with those that a power failure may bring back."""
        return dict((*_files(self._kept), *_files(self._home)))

    def _compare_all(self) -> None:
        if self._compared is not None:
            for inode, path in self._all().items():
                self.compare(inode, path.read_bytes())

    def _fingerprints(self) -> dict[int, tuple[int, int]]:
        changed = {inode: changes for inode, changes in self._changes.items() if changes}
        paths = self._all() if changed else {}
        return {at: each.fingerprint(paths[at]) for at, each in changed.items() if at in paths}

    def _settle(self) -> None:
        """Count as flushed what somebody else has changed since the program ended."""
        assert self._left is not None, "a program runs"
        same = {inode for inode, _ in self._fingerprints().items() & self._left.items()}
        for inode in self._changes.keys() - same:
            del self._changes[inode]
        if self._names is not None:
            self._names.settle()


def _files(folder: Path) -> Iterator[tuple[int, Path]]:
    """Yield the regular files below a folder with their inodes, in the order of their paths."""
    try:
        entries = sorted(os.scandir(folder), key=attrgetter("name"))
    except (FileNotFoundError, PermissionError):
        return
    for entry in entries:
        if entry.is_dir(follow_symlinks=False):
            yield from _files(folder / entry.name)
        elif entry.is_file(follow_symlinks=False):
            yield entry.inode(), folder / entry.name
