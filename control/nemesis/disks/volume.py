"""A disk in memory that tracks what would survive a power failure, and can simulate one.

This file runs on the nodes, so it uses only the standard library.

The problem. A killed process loses no written data: the kernel still has it. Only a power failure
shows whether a database flushes the data that it acknowledges. So the disk must always know what is
durable, and still be as fast as a database needs.

The idea. A file is its current content, and what is needed to go back to the durable one: the size
at the last flush, and the old content of every sector below that size that has changed since.
Appending saves nothing and a flush only forgets, so both stay cheap. Names are two trees, the
current one and the durable one, and the list of changes between them.

When names become durable depends on the file system (`Volume.names`). With `journal`, the default,
a flush that commits the single journal of ext4 and XFS makes all earlier changes of names durable;
`_journal` knows which flushes do. With `posix` a change needs a flush of one of its directories,
which also makes the earlier changes durable that it depends on. No common file system is as strict,
so losses that only `posix` allows are counted separately.

The journal also orders the sizes of files. A truncation or an extension is one step in it, like a
rename, and becomes durable with the names (`File.commit_size`). A size that grows by appending
enters the journal after its data, so it does not survive if an earlier step is lost.

The kernel writes unflushed changes back after some time (`Volume.writeback_s`). This is computed
when it matters: before a file changes again, and at a power failure.

A write with O_DSYNC flushes only its own pages, and the size that is needed to read them
(`File.sync_pages`).

A failed flush loses its data: Linux keeps the pages and marks them clean. So programs still read
the new content, the next flush succeeds, and the disk has the old content (`File.fail_to_sync`).

Invariants
- Flushed data is never lost: bytes below the flushed size change only in sectors that were written
  to since.
- After a power failure each change of a name has happened or not: changes are atomic and survive in
  their order, none, some or all of the unflushed ones.
- A torn file is torn at sector boundaries, and never ends inside an extension or a hole.
- What a truncation has cut off is either all there or all gone.
"""

import copy
import errno
import math
import os
import random
import time
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from labrys.control.nemesis.disks import losses
from labrys.control.nemesis.disks.journal import Metadata
from labrys.control.nemesis.disks.room import Room

SECTOR_BYTES = 512
PAGE_BYTES = 4096
"""The smallest unit that is written."""
LOSE, TEAR, HOLES, KEEP, ALWAYS_TEAR = "lose", "tear", "holes", "keep", "always-tear"
UNSYNCED = (LOSE, TEAR, HOLES, KEEP, ALWAYS_TEAR)
"""What happens to unflushed data; see `Volume.power_failure`."""
JOURNAL, POSIX = "journal", "posix"
NAMES = (JOURNAL, POSIX)
"""What makes names durable: any commit of the journal, or only a flush of their directory."""
WRITEBACK_S = 30.0
"""After how long the kernel writes unflushed changes back (vm.dirty_expire_centisecs)."""
CAPACITY_BYTES = 1 << 30
"""The capacity of a disk that is not full."""
PENDING_MAX = 10_000
"""How many unflushed changes of names are kept; beyond that the oldest become durable."""
NAME_BYTES_MAX = 255
NOREPLACE = 1


class Node:
    """A file, directory or link, without its names."""

    kind = 0

    def __init__(self, number: int, mode: int, uid: int, gid: int) -> None:
        self.number = number
        self.mode = mode
        self.uid = uid
        self.gid = gid
        self.links = 1
        self.modified_ns = self.changed_ns = time.time_ns()
        self._metadata = Metadata()

    @property
    def size(self) -> int:
        """Return the attributes, as for stat(2)."""
        return 0


class File(Node):
    """The content of a file, and how to go back to the durable one."""

    kind = 0o100000

    def __init__(self, number: int, mode: int, uid: int, gid: int) -> None:
        super().__init__(number, mode, uid, gid)
        self.content = bytearray()
        self.synced_size = 0
        self._cut_size: int | None = None
        """The smallest size below the flushed one to which it was truncated since."""
        self._set_size: int | None = None
        """The size to which it was last truncated or extended since the flush."""
        self._extended_size = 0
        """Where the last extension since the flush ends; 0: there was none."""
        self._holes: list[range] = []
        """What writes beyond the end have skipped since the flush."""
        self.is_size_lost = False
        """At a power failure: whether the journal lacks every change of its size."""
        self._written_ns = 0
        """When its content last changed."""
        self.saved: dict[int, bytes] = {}
        """By number: the flushed content of sectors below the flushed size that have changed
        since."""
        self.lost: dict[int, bytes] = {}
        """By number: the durable content of sectors whose flush failed, until they are written
        again."""
        self._room = Room()
        self.dirty_since_ns = 0
        """When it first changed after the last flush; 0: it has not."""
        self.was_flushed = False
        """Whether the process itself ever flushed it."""

    @property
    def size(self) -> int:
        """The size."""
        return len(self.content)

    @property
    def is_dirty(self) -> bool:
        """Whether it has unflushed changes."""
        return bool(self.saved) or self.synced_size != len(self.content)

    @property
    def room_bytes(self) -> int:
        """Return the space that it takes on the disk, including reserved space."""
        return self._room.taken_bytes(len(self.content))

    def save(self, low: int, high: int) -> None:
        """Save the durable sectors with the bytes from `low` to `high`."""
        for sector in _sectors(low, high):
            if sector not in self.saved:
                start = sector * SECTOR_BYTES
                end = min(start + SECTOR_BYTES, self.synced_size)
                self.saved[sector] = bytes(self.content[start:end])

    def sync(self) -> None:
        """Make the content durable."""
        self.saved.clear()
        self.synced_size = len(self.content)
        self._cut_size = self._set_size = None
        self._extended_size, self._holes = 0, []
        self.dirty_since_ns = 0

    def sync_pages(self, low: int, high: int) -> None:
        """Make only the pages with these bytes durable, and all truncations and extensions."""
        low, high = self._pages(low, high)
        self._sync_set_size()
        self._grow_synced_size(high, flushed_from=low)
        for sector in _sectors(low, high):
            self.saved.pop(sector, None)
        if not self.is_dirty:
            self.dirty_since_ns = 0

    def fail_to_sync(self) -> None:
        """Lose the data of a failed flush: it can still be read, but counts as written."""
        self._commit_cut()  # Otherwise the lost data would uncover what was cut off.
        self._lose(self.synced_size, len(self.content))
        self.lost |= self.saved
        self.saved.clear()
        self.dirty_since_ns = 0

    def fail_to_sync_pages(self, low: int, high: int) -> None:
        """Lose only the data of the pages with these bytes."""
        low, high = self._pages(low, high)
        self._commit_cut()
        self._lose(max(low, self.synced_size), high)
        for sector in _sectors(low, high):
            if sector in self.saved:
                self.lost[sector] = self.saved.pop(sector)

    def _pages(self, low: int, high: int) -> tuple[int, int]:
        """Return the part of the content that is in the pages with these bytes; (0, 0): none."""
        start, end = low - low % PAGE_BYTES, min(high + -high % PAGE_BYTES, len(self.content))
        return (start, end) if low < high and start < end else (0, 0)

    def _lose(self, low: int, high: int) -> None:
        for sector in _sectors(low, high):
            start = sector * SECTOR_BYTES
            self.lost.setdefault(sector, bytes(self.content[start : self.synced_size]))

    @property
    def _is_resized(self) -> bool:
        """Whether a truncation or an extension is not durable yet."""
        return self._cut_size is not None or self._extended_size > self.synced_size

    def commit_size(self) -> None:
        """Make its truncations and extensions durable, but none of its data."""
        self._commit_cut()
        self._grow_synced_size(self._extended_size, flushed_from=self._extended_size)
        self._extended_size = 0

    def _commit_cut(self) -> None:
        if self._cut_size is not None:
            self.synced_size = cut = self._cut_size
            self.saved = {
                sector: old[: cut - sector * SECTOR_BYTES]
                for sector, old in self.saved.items()
                if sector * SECTOR_BYTES < cut
            }
        self._cut_size = None

    def _sync_set_size(self) -> None:
        self.commit_size()
        if self._set_size is not None:
            self._grow_synced_size(self._set_size, flushed_from=self._set_size)
        self._set_size = None

    def _grow_synced_size(self, size: int, flushed_from: int) -> None:
        """Extend the durable content with zeros; the caller flushes what follows `flushed_from`."""
        before, self.synced_size = self.synced_size, max(self.synced_size, size)
        end = min(size, flushed_from)
        if self.content.count(0, before, end) < end - before:
            for sector in _sectors(before, end):
                start = sector * SECTOR_BYTES
                self.saved.setdefault(sector, bytes(self.content[start:before]))

    def rewrite(self, low: int, high: int) -> None:
        """Let the next flush write the pages with these bytes, which an earlier flush lost."""
        for sector in _sectors(low - low % PAGE_BYTES, -(-high // PAGE_BYTES) * PAGE_BYTES):
            on_disk = self.lost.pop(sector, None)
            if on_disk is not None and sector * SECTOR_BYTES < self.synced_size:
                self.saved.setdefault(sector, on_disk)

    def flushable(self) -> bytearray:
        """Return the content that the disk would have after a flush."""
        found = self.content[:]
        for sector, old in self.lost.items():
            start = sector * SECTOR_BYTES
            there = min(SECTOR_BYTES, len(found) - start)
            if there > 0:
                found[start : start + there] = old[:there].ljust(there, b"\0")
        return found

    def writable(self) -> bytearray:
        """Return the content that the disk can have without another flush."""
        if not self.lost:
            return self.content
        found = self.flushable()
        # A size that was not flushed yet does not go beyond lost data.
        ends = [
            at * SECTOR_BYTES + len(old) for at, old in self.lost.items() if len(old) < SECTOR_BYTES
        ]
        return found[: min((end for end in ends if end >= self.synced_size), default=len(found))]

    def durable(self) -> bytearray:
        """Return the durable content."""
        found = self.flushable()[: self.synced_size]
        found.extend(bytes(self.synced_size - len(found)))
        for sector, old in self.saved.items():
            start = sector * SECTOR_BYTES
            there = min(SECTOR_BYTES, self.synced_size - start)
            found[start : start + there] = old[:there].ljust(there, b"\0")
        return found


class Directory(Node):
    """A directory: its current names, and the durable ones."""

    kind = 0o040000

    def __init__(self, number: int, mode: int, uid: int, gid: int) -> None:
        super().__init__(number, mode, uid, gid)
        self.links = 2
        self.names: dict[bytes, Node] = {}
        self.durable_names: dict[bytes, Node] = {}


class Link(Node):
    """A symbolic link."""

    kind = 0o120000

    def __init__(self, number: int, uid: int, gid: int, target: bytes) -> None:
        super().__init__(number, 0o777, uid, gid)
        self.target = target

    @property
    def size(self) -> int:
        """The length of its target."""
        return len(self.target)


Change = tuple[tuple[Directory, bytes, Node | None], ...]
"""Names that are set or (None) removed in one step."""


class _Pending(NamedTuple):
    """A change of names that may not be durable yet."""

    since_ns: int
    change: Change


class Volume:
    """A file system. Methods raise OSError."""

    def __init__(self) -> None:
        self.capacity_bytes = CAPACITY_BYTES
        self.used_bytes = 0
        """The space that a file takes for its name."""
        self.names = JOURNAL
        """One of `NAMES`."""
        self.writeback_s: float | None = None
        """After how long the kernel writes unflushed changes back; None: never."""
        self._was_written = False
        """Whether a file was written to since the test began."""
        self._last_number = 1
        self._pending: list[_Pending] = []
        self._resized: set[File] = set()
        """With a journal: the files that were truncated or extended since its last commit."""
        self._transaction = 0
        """The number of the journal's running transaction."""
        self._committed_ns = 0
        """When a flush last committed the journal, or would have if the file system had one."""
        self.root = Directory(1, 0o755, os.geteuid(), os.getegid())

    # ---- names --------------------------------------------------------------------------------

    def find(self, directory: Directory, name: bytes) -> Node:
        """Return the file, directory or link of that name."""
        try:
            return directory.names[name]
        except KeyError:
            _check_length(name)
            raise OSError(errno.ENOENT, os.strerror(errno.ENOENT)) from None

    def create(self, directory: Directory, name: bytes, mode: int, uid: int, gid: int) -> File:
        """Create an empty file."""
        made = File(self._number(), mode & 0o7777, uid, gid)
        self._add(directory, name, made)
        return made

    def make_directory(
        self, directory: Directory, name: bytes, mode: int, uid: int, gid: int
    ) -> Directory:
        """Create an empty directory."""
        made = Directory(self._number(), mode & 0o7777, uid, gid)
        self._add(directory, name, made)
        directory.links += 1
        return made

    def make_link(
        self, directory: Directory, name: bytes, target: bytes, uid: int, gid: int
    ) -> Link:
        """Create a symbolic link."""
        made = Link(self._number(), uid, gid, target)
        self._add(directory, name, made)
        return made

    def add_name(self, node: Node, directory: Directory, name: bytes) -> None:
        """Add another name for a file."""
        self._add(directory, name, node, is_new=False)
        node.links += 1

    def unlink(self, directory: Directory, name: bytes) -> None:
        """Remove a name, but not that of a directory."""
        node = self.find(directory, name)
        if isinstance(node, Directory):
            raise OSError(errno.EISDIR, os.strerror(errno.EISDIR))
        self._change(((directory, name, None),))
        self._drop(node)

    def remove_directory(self, directory: Directory, name: bytes) -> None:
        """Remove an empty directory."""
        node = self.find(directory, name)
        if not isinstance(node, Directory):
            raise OSError(errno.ENOTDIR, os.strerror(errno.ENOTDIR))
        if node.names:
            raise OSError(errno.ENOTEMPTY, os.strerror(errno.ENOTEMPTY))
        self._change(((directory, name, None),))
        directory.links -= 1

    def rename(
        self, old: Directory, old_name: bytes, new: Directory, new_name: bytes, flags: int = 0
    ) -> None:
        """Rename, and replace the target if it exists."""
        node = self.find(old, old_name)
        _check_length(new_name)
        there = new.names.get(new_name)
        if flags & ~NOREPLACE:
            raise OSError(errno.EINVAL, os.strerror(errno.EINVAL))
        if there is not None and flags & NOREPLACE:
            raise OSError(errno.EEXIST, os.strerror(errno.EEXIST))
        if there is node:
            return
        is_directory = isinstance(node, Directory)
        if isinstance(there, Directory):
            if not is_directory:
                raise OSError(errno.EISDIR, os.strerror(errno.EISDIR))
            if there.names:
                raise OSError(errno.ENOTEMPTY, os.strerror(errno.ENOTEMPTY))
            new.links -= 1
        elif there is not None:
            if is_directory:
                raise OSError(errno.ENOTDIR, os.strerror(errno.ENOTDIR))
            self._drop(there)
        self._change(((old, old_name, None), (new, new_name, node)))
        if is_directory:
            old.links -= 1
            new.links += 1

    def sync_directory(self, directory: Directory) -> None:
        """Make the names in `directory` durable, with the earlier changes that they depend on."""
        self._commit_for(directory, is_data_only=False)
        if self.names == JOURNAL:
            return
        touched = {directory}
        flushed: list[_Pending] = []
        rest: list[_Pending] = []
        for pending in reversed(self._pending):
            directories = {place for place, _, _ in pending.change}
            if directories & touched:
                touched |= directories
                flushed.append(pending)
            else:
                rest.append(pending)
        for pending in reversed(flushed):
            _make_durable(pending.change)
        self._pending = rest[::-1]

    def _commit_for(self, node: Node, *, is_data_only: bool) -> None:
        """Commit the journal if a flush of this file or directory has to."""
        if node._metadata.waits_for(self._transaction, is_data_only=is_data_only):
            self._committed_ns = time.time_ns()
            if self.names == JOURNAL:
                self._sync_names()
            else:
                self._transaction += 1

    def touch(self, node: Node) -> None:
        """Note a change of an owner, a mode or a time."""
        node._metadata.touch(self._transaction)
        node.changed_ns = time.time_ns()

    def _sync_names(self, before_ns: float = math.inf) -> None:
        """Make the changes of names durable that happened before that time.

        The place of a truncation among them is not kept, so with one the whole journal is durable.
        """
        if before_ns == math.inf or (self._pending and self._pending[0].since_ns < before_ns):
            before_ns = math.inf if self._resized else before_ns
            while self._resized:
                self._resized.pop().commit_size()
        self._transaction += before_ns == math.inf
        kept = 0
        for pending in self._pending:
            if pending.since_ns >= before_ns:
                break
            _make_durable(pending.change)
            kept += 1
        del self._pending[:kept]

    # ---- content ------------------------------------------------------------------------------

    def write(self, file: File, offset: int, data: bytes | memoryview) -> int:
        """Write `data` and return how much of it fitted; raises ENOSPC if nothing did."""
        self._was_written = True
        content = file.content
        before = len(content)
        end = offset + len(data)
        if file.links and data:
            end = file._room.fitting_end(before, offset, end, self.capacity_bytes - self.used_bytes)
            if end <= offset:
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
            self._require_memory(offset - before)
            data = data[: end - offset]
            # Only the pages of the write change, and a hole may begin in the last page before it.
            low, high = min(offset, before), end + PAGE_BYTES
            low -= low % PAGE_BYTES
            self.used_bytes += file._room.missing_bytes(before, low, high)
            file._room.write(before, offset, end)
            self.used_bytes -= file._room.missing_bytes(max(before, end), low, high)
        self._begin_change(file, offset, end)
        file._metadata.write(self._transaction, before, offset, end)
        if offset < file.synced_size:
            file.save(offset, min(end, file.synced_size))
        if offset > before:
            content.extend(bytes(offset - before))
            file._holes.append(range(before + 1, offset + 1))
        content[offset:end] = data
        file.modified_ns = time.time_ns()
        return len(data)

    def resize(self, file: File, size: int) -> None:
        """Truncate the file, or extend it with a hole."""
        before, had = len(file.content), file.room_bytes
        if size > before:
            if file.links:
                self._require_memory(size - before)
            self._begin_change(file, before, size)
            file.content.extend(bytes(size - before))
            file._extended_size = size
        elif size < before:
            self._begin_change(file, size, before)
            if size < file.synced_size:
                file.save(size, min(before, file.synced_size))
                file._cut_size = size if file._cut_size is None else min(size, file._cut_size)
            del file.content[size:]
            file._extended_size = min(file._extended_size, size)
            file._holes = [range(hole.start, min(hole.stop, size)) for hole in file._holes]
        if file._is_resized and self.names == JOURNAL:
            self._resized.add(file)
        file._set_size = size
        file._metadata.resize(self._transaction, before, size)
        file._room.resize(before, size)
        if file.links:
            self.used_bytes += file.room_bytes - had
        file.modified_ns = time.time_ns()

    def reserve(self, file: File, size: int, offset: int = 0) -> None:
        """Reserve space for `size` bytes from `offset` on; raises ENOSPC if there is not enough."""
        if not file.links:
            return
        more, had = file._room.missing_bytes(file.size, offset, offset + size), file.room_bytes
        if more and self.used_bytes + more > self.capacity_bytes:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        if more:
            file._metadata.reshape(self._transaction)
        file._room.reserve(offset, offset + size)
        self.used_bytes += file.room_bytes - had

    def fill(self, file: File, low: int, high: int) -> None:
        """Give room to mapped pages, even on a full disk: Linux does that before they change."""
        had = file.room_bytes
        file._room.write(file.size, low, high)
        if file.links:
            self.used_bytes += file.room_bytes - had

    def sync_file(
        self, file: File, part: tuple[int, int] | None = None, *, is_data_only: bool = False
    ) -> None:
        """Make the content durable, or only the pages of a part. That may commit the journal."""
        file._metadata.write_out(self._transaction, part)
        if part is None:
            file.sync()
        else:
            file.sync_pages(*part)
        file.was_flushed = True
        self._commit_for(file, is_data_only=is_data_only)

    def sync_all(self) -> None:
        """Make everything durable."""
        files = [*_files(self.root)]
        for file in files:
            file._metadata.write_out(self._transaction)
        self._sync_names()
        for file in files:
            file.sync()

    def begin_test(self) -> None:
        """Make everything durable, and forget that it was written."""
        self.sync_all()
        self._was_written = False

    def write_back(self) -> None:
        """Make durable what the kernel has written back by now."""
        if self.writeback_s is None:
            return
        before_ns = time.time_ns() - self.writeback_s * 1e9
        self._sync_names(before_ns)
        for file in _files(self.root):
            if 0 < file.dirty_since_ns < before_ns:
                self._write_file_back(file)

    def _write_file_back(self, file: File) -> None:
        file._metadata.write_out(self._transaction)
        if self.names == JOURNAL and (file._is_resized or file.size != file.synced_size):
            self._sync_names(math.inf if self._resized else file._written_ns)
        file.sync()

    def _begin_change(self, file: File, low: int, high: int) -> None:
        """Prepare a change of these bytes: first apply what the kernel has written back by now."""
        now_ns = time.time_ns()
        if not file.dirty_since_ns:
            file.dirty_since_ns = now_ns
        elif self.writeback_s is not None and (
            file.dirty_since_ns < now_ns - self.writeback_s * 1e9
        ):
            self._write_file_back(file)
            file.dirty_since_ns = now_ns
        file._written_ns = now_ns
        if file.lost:
            file.rewrite(low, high)

    # ---- power failure ------------------------------------------------------------------------

    def power_failure(self, unsynced: str, seed: str) -> dict[str, Any]:
        """Reset everything to what survives a power failure; return what was lost. Open files are
        closed.

        Unflushed changes are lost (`lose`), all survive (`keep`), or survive in part: names in
        their order up to some point, and of each file nothing, all, or a part. With `tear` the part
        is what a file system leaves that writes data before sizes: the beginning of appended data,
        and any sectors of overwritten data. With `holes` it is any sectors of both: the file may
        have its new size without the data, which then reads as zeros. With `always-tear` a file
        that has grown into another sector by appending is always cut.
        """
        self.write_back()
        rng = random.Random(seed)
        kept, lost_from_ns = self._journal_left(unsynced, rng)
        lost_names = len(self._pending) - kept
        before, named = list(_files(self.root)), dict(_paths(self.root))
        for pending in self._pending[:kept]:
            _make_durable(pending.change)
        survivors: dict[Node, Node] = {}
        facts = {"lost_names": lost_names, "lost_bytes": 0, "torn_files": 0, "never_flushed": 0}
        if not self._was_written:
            facts["never_written"] = 1
        if self.names == POSIX:
            journaled = [one for one in self._pending[kept:] if one.since_ns <= self._committed_ns]
            facts["names_a_journal_keeps"] = len(journaled)
        self._pending, self._resized = [], set()
        self.used_bytes = 0
        self.root = self._survivor_tree(self.root, survivors)
        for old, new in survivors.items():
            if isinstance(old, File) and isinstance(new, File):
                old.is_size_lost = old._written_ns >= lost_from_ns
                content, lost_bytes, is_torn = surviving(old, unsynced, rng)
                new.content = content
                new.sync()
                new._metadata = old._metadata
                new._metadata.write_out(self._transaction)
                new._room = old._room
                new._room.fill_holes()
                self.used_bytes += new.room_bytes
                facts["lost_bytes"] += lost_bytes
                facts["torn_files"] += is_torn
                if lost_bytes and not old.was_flushed:
                    facts["never_flushed"] += 1
        self._transaction += 1
        gone = [file for file in before if file.content and file not in survivors]
        facts["lost_bytes"] += sum(len(file.content) for file in gone)
        facts["never_flushed"] += sum(not file.was_flushed for file in gone)
        was = {new: old for old, new in survivors.items() if isinstance(old, File)}
        left = {path: (was[new], new) for path, new in _paths(self.root)}
        return facts | losses.listed([*lost(named, left)])

    def _journal_left(self, unsynced: str, rng: random.Random) -> tuple[int, float]:
        """Return how many changes of names survive, and from when on no change of a size does."""
        count, has_journal = len(self._pending), self.names == JOURNAL
        if unsynced == LOSE:
            return 0, 0
        is_whole = unsynced == KEEP or (has_journal and unsynced == ALWAYS_TEAR)
        if is_whole or (self._resized and rng.random() < 0.5):
            for file in self._resized:
                file.commit_size()
            return count, math.inf
        if self._resized:
            return 0, 0
        kept = count - rng.randint(0, count)
        return kept, self._pending[kept].since_ns if has_journal and kept < count else math.inf

    def _survivor_tree(self, root: Directory, survivors: dict[Node, Node]) -> Directory:
        """Copy the durable tree without the files' content; `survivors` maps old files to new
        ones."""

        def copied(node: Node) -> Node:
            number = 1 if node is root else self._number()
            if isinstance(node, Directory):
                return Directory(number, node.mode, node.uid, node.gid)
            if isinstance(node, Link):
                return Link(number, node.uid, node.gid, node.target)
            return File(number, node.mode, node.uid, node.gid)

        fresh = copied(root)
        assert isinstance(fresh, Directory), "the root is a directory"
        survivors[root] = fresh
        waiting = [(root, fresh)]
        while waiting:
            old, new = waiting.pop()
            for name, node in old.durable_names.items():
                if node in survivors:
                    survivors[node].links += 1
                else:
                    made = survivors[node] = copied(node)
                    if isinstance(node, Directory) and isinstance(made, Directory):
                        new.links += 1
                        waiting.append((node, made))
                new.names[name] = new.durable_names[name] = survivors[node]
        return fresh

    # ---- helpers ------------------------------------------------------------------------------

    def _number(self) -> int:
        """Return a new number, so that nobody gets the new file by an old reference."""
        self._last_number += 1
        return self._last_number

    def _require_memory(self, hole_bytes: int) -> None:
        """A hole takes no room on the disk, but it takes memory here."""
        if (
            hole_bytes > 0
            and hole_bytes + sum(each.size for each in _files(self.root)) > CAPACITY_BYTES
        ):
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    def _add(self, directory: Directory, name: bytes, node: Node, *, is_new: bool = True) -> None:
        _check_length(name)
        if name in directory.names:
            raise OSError(errno.EEXIST, os.strerror(errno.EEXIST))
        self._change(((directory, name, node),))
        if is_new:
            node._metadata.reshape(self._transaction)

    def _drop(self, node: Node) -> None:
        node.links -= 1
        self.touch(node)
        if not node.links and isinstance(node, File):
            self.used_bytes -= node.room_bytes

    def _change(self, change: Change) -> None:
        for directory, name, node in change:
            if node is None:
                directory.names.pop(name, None)
            else:
                directory.names[name] = node
                node._metadata.touch(self._transaction)
            directory._metadata.touch(self._transaction)
            directory.modified_ns = time.time_ns()
        self._pending.append(_Pending(time.time_ns(), change))
        if len(self._pending) > PENDING_MAX:
            _make_durable(self._pending.pop(0).change)


def _check_length(name: bytes) -> None:
    if len(name) > NAME_BYTES_MAX:
        raise OSError(errno.ENAMETOOLONG, os.strerror(errno.ENAMETOOLONG))


def _make_durable(change: Change) -> None:
    for directory, name, node in change:
        if node is None:
            directory.durable_names.pop(name, None)
        else:
            directory.durable_names[name] = node


def _files(root: Directory) -> Iterator[File]:
    """Return all files below `root`, each once."""
    seen: set[Node] = {root}
    waiting = [root]
    while waiting:
        for node in waiting.pop().names.values():
            if node in seen:
                continue
            seen.add(node)
            if isinstance(node, Directory):
                waiting.append(node)
            elif isinstance(node, File):
                yield node


def _paths(root: Directory) -> Iterator[tuple[str, File]]:
    """Yield the files below `root` with their paths."""
    seen: set[Node] = {root}
    waiting = [("", root)]
    while waiting:
        folder, directory = waiting.pop()
        for name, node in directory.names.items():
            if isinstance(node, File):
                yield folder + os.fsdecode(name), node
            elif isinstance(node, Directory) and node not in seen:
                seen.add(node)
                waiting.append((f"{folder}{os.fsdecode(name)}/", node))


def lost(
    before: Mapping[str, File], after: Mapping[str, tuple[File, File]]
) -> Iterator[losses.Loss]:
    """Yield what a power failure took; `after` has by path a file and what is left of it."""
    yield from losses.of_names(
        {path: losses.Named(file, file.size) for path, file in before.items()},
        {path: losses.Named(old, new.size) for path, (old, new) in after.items()},
    )
    for path, (old, new) in after.items():
        if old.is_dirty or old.lost:
            yield from losses.of_content(path, old.content, new.content)


def surviving(file: File, unsynced: str, rng: random.Random) -> tuple[bytearray, int, bool]:
    """Return the content after a power failure, how many bytes are lost, and whether it is torn."""
    new, old = file.writable(), file.durable()
    lost_before = SECTOR_BYTES * len(file.lost)
    if not file.is_dirty or unsynced == KEEP:
        return new, lost_before, False
    whole = old, new
    is_size_lost = file.is_size_lost or unsynced == LOSE
    if file._is_resized and not is_size_lost:
        is_size_lost = unsynced != ALWAYS_TEAR and rng.random() < 0.5
        if not is_size_lost:
            file = copy.copy(file)
            file.saved = dict(file.saved)
            file.commit_size()
            old = file.durable()
    borders = [
        size
        for size in (() if is_size_lost else tears(len(old), len(new)))
        if not any(size in hole for hole in file._holes)
    ]
    must_tear = unsynced == ALWAYS_TEAR and bool(borders)
    unsynced = TEAR if unsynced == ALWAYS_TEAR else unsynced
    if unsynced != LOSE and not must_tear:
        # Each file is decided for itself.
        unsynced = rng.choice((LOSE, KEEP, unsynced, unsynced))
    if unsynced == KEEP and not is_size_lost:
        return new, lost_before, False
    changed = sorted({*file.saved, *_sectors(len(old), len(new))})
    sizes = [len(old)] if is_size_lost else [len(old), len(new)]
    if unsynced in (LOSE, KEEP):
        kept = {*changed} if unsynced == KEEP else set()
        size = len(old)
    elif unsynced == TEAR:
        # A larger size is written after the data.
        size = rng.choice(borders if must_tear else [*sizes, *borders])
        kept = {sector for sector in changed if sector * SECTOR_BYTES >= len(old)}
        kept |= {sector for sector in changed if sector in file.saved and rng.random() < 0.5}
        if len(old) % SECTOR_BYTES and size > len(old):
            kept.add(len(old) // SECTOR_BYTES)
    else:
        # ext4 records the growth within a file's last block before it allocates further blocks.
        size = rng.choice([*sizes, *{len(old) + -len(old) % PAGE_BYTES}.intersection(borders)])
        kept = {sector for sector in changed if rng.random() < 0.5}
    if file._cut_size is not None:
        # The truncation is lost, and what was written after it went to other blocks.
        kept = {sector for sector in kept if sector < file._cut_size // SECTOR_BYTES}
    found = old[:size]
    found.extend(bytes(size - len(found)))
    lost_bytes = lost_before
    for sector in changed:
        start = sector * SECTOR_BYTES
        end = start + SECTOR_BYTES
        if sector in kept and start < size:
            part = new[start : min(end, size)]
            found[start : start + len(part)] = part
            lost_bytes += max(0, min(end, len(new)) - max(start, size))
        else:
            written_from = start if sector in file.saved else max(start, len(old))
            lost_bytes += max(0, min(end, len(new)) - written_from)
    return found, lost_bytes, found not in whole


def tears(old_size: int, new_size: int) -> list[int]:
    """Return the sizes between the two at which a power failure can cut appended data."""
    return [sector * SECTOR_BYTES for sector in _sectors(old_size, new_size)][1:]


def _sectors(low: int, high: int) -> range:
    """Return the numbers of the sectors with the bytes from `low` to `high`."""
    return range(low // SECTOR_BYTES, -(-high // SECTOR_BYTES)) if high > low else range(0)
