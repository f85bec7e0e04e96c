"""Faults in how entries get to the disk, and in what is believed of it."""

import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any, cast

import msgspec

from labrys.node.bugs.variant import variant
from labrys.node.raft.configuration import decode_configuration
from labrys.node.raft.messages import NO_OP, Entry, NodeId
from labrys.node.state_machine.commands import decode_logged
from labrys.node.storage.disk import Disk, File, OsDisk
from labrys.node.storage.durable_log import Storage
from labrys.node.storage.frames import HEADER_BYTES, Damaged, frame_size, is_sound, is_torn_at


class LoseTail(Storage):
    """Restarts without its newest entries, as if they had never been flushed.

    Seen in: faulty stores, and disks that lie about what they have flushed.
    Seen by: raft (persisted state, leader completeness)
    """

    LOST_COUNT = 20

    def __init__(self, directory: Path, node: NodeId, **options: Any) -> None:
        super().__init__(directory, node, **options)
        keep = max(0, len(self.entries) - self.LOST_COUNT)
        del self.entries[keep:]


class _Wrapped:
    """A disk on which some files are not what they should be."""

    def __init__(self, disk: Disk) -> None:
        self._disk = disk

    def __getattr__(self, name: str) -> Any:
        return getattr(self._disk, name)


class _Unflushed:
    """A file that goes unflushed."""

    def __init__(self, file: File) -> None:
        self.append, self.cut, self.close = file.append, file.cut, file.close

    def flush(self) -> None:
        pass


class _OldUnflushed(_Wrapped):
    def open(self, path: Path) -> File:
        """A file that is continued: nothing of what is added is flushed."""
        return _Unflushed(self._disk.open(path))

    def rewrite(self, path: Path, offset: int, data: bytes) -> None:
        """Nor is what was there before."""


class NewUnflushed(_Wrapped):
    """A disk on which new files go unflushed."""

    def create(self, path: Path) -> File:
        return _Unflushed(self._disk.create(path))


class SkipFsync(Storage):
    """Never flushes its log: acknowledges entries, terms and votes once the kernel has them.

    After a power failure, it treats whatever is left of the log as complete.

    Seen in: NATS JetStream 2.12.1, which flushes every two minutes; PySyncObj's journal.
    Seen by: raft (persisted state, durability)
    """

    def __init__(
        self, directory: Path, node: NodeId, *, disk: Disk | None = None, **options: Any
    ) -> None:
        unflushed = cast(Disk, _OldUnflushed(disk or OsDisk()))
        super().__init__(directory, node, disk=unflushed, **options)


class IgnoreFlushError(Storage):
    """Ignores a failed flush, as if the next flush would write the data.

    The kernel may have dropped that data, and still reports success for the next flush.

    Seen in: PostgreSQL up to 11.1, which called fsync again and believed it.
    Seen by: raft (persisted state), on disks that return errors
    """

    def __init__(
        self, directory: Path, node: NodeId, *, disk: Disk | None = None, **options: Any
    ) -> None:
        hopeful = cast(Disk, _Hopeful(disk or OsDisk()))
        super().__init__(directory, node, disk=hopeful, **options)


class _Hopeful(_Wrapped):
    def open(self, path: Path) -> File:
        return _HopefulFile(self._disk.open(path))

    def rewrite(self, path: Path, offset: int, data: bytes) -> None:
        with contextlib.suppress(OSError):
            self._disk.rewrite(path, offset, data)


class _HopefulFile:
    def __init__(self, file: File) -> None:
        self._file = file
        self.append, self.cut, self.close = file.append, file.cut, file.close

    def flush(self) -> None:
        with contextlib.suppress(OSError):
            self._file.flush()


class TrustPageCache(Storage):
    """Treats everything that it reads after a restart as durable, even if its flush failed.

    The kernel still caches the data but marks it as clean, so another flush writes nothing. The
    node then acknowledges entries that the next power failure destroys.

    Seen in: the first release of this node; Rebello et al. describe the class (ATC 2020).
    Seen by: raft (persisted state), on disks that return errors and then lose power
    """

    def __init__(
        self, directory: Path, node: NodeId, *, disk: Disk | None = None, **options: Any
    ) -> None:
        trusting = cast(Disk, _Trusting(disk or OsDisk()))
        super().__init__(directory, node, disk=trusting, **options)


class _Trusting(_Wrapped):
    def rewrite(self, path: Path, offset: int, data: bytes) -> None:
        file = self._disk.open(path)
        file.flush()
        file.close()


class CutTheMiddle(Storage):
    """Mistakes damage in the middle of the log for a torn write, and truncates the log there.

    The node forgets entries that it has acknowledged, but still votes and becomes leader.

    Seen in: NATS JetStream 2.12.1; the stores that Alagappan et al. studied (FAST 2018).
    Seen by: raft (persisted state, leader completeness), with damaged files
    """

    def _payloads(self, data: bytes) -> Iterator[tuple[int, bytes]]:
        with contextlib.suppress(Damaged):
            yield from super()._payloads(data)


class LeaveTornTail(CutTheMiddle):
    """Appends after a torn write instead of removing it. The next start stops reading there.

    Seen in: stores like goraft, which read any bytes in the log as entries after a restart.
    Seen by: raft (persisted state)
    """

    def _replay_segment(self, sequence: int, *, is_last: bool) -> None:
        super()._replay_segment(sequence, is_last=is_last)
        self._size_bytes += self.cut_bytes
        self.cut_bytes = 0


class SkipChecksum(Storage):
    """Does not verify the checksums of log records, and skips records that it cannot decode.

    It still checks record boundaries and membership entries, because it would otherwise lose the
    end of its log or be cut off from the cluster.

    Seen in: goraft; NATS JetStream 2.12.1.
    Seen by: raft (log matching, state machine safety), with damaged files
    """

    GAP_MAX = 10_000

    def __init__(self, directory: Path, node: NodeId, **options: Any) -> None:
        self._corrupt_offsets: set[int] = set()
        super().__init__(directory, node, **options)
        self.entries = [e if _makes_sense(e) else Entry(e.term, NO_OP) for e in self.entries]

    def _payloads(self, data: bytes) -> Iterator[tuple[int, bytes]]:
        offset = 0
        while (body := offset + HEADER_BYTES) <= len(data):
            size = frame_size(data[offset:body])
            if size is None and is_torn_at(data, offset):
                return
            if size is None:
                raise Damaged(offset, "the header of a record does not match its checksum")
            if body + size > len(data):
                return
            payload = data[body : body + size]
            if not is_sound(data[offset:body], payload):
                self._corrupt_offsets.add(offset)
            yield offset, payload
            offset = body + size

    def _replay(self, path: Path, offset: int, payload: bytes, sequence: int) -> None:
        try:
            super()._replay(path, offset, payload, sequence)
        except Damaged:
            if offset == 0:
                raise

    def _replay_entries(self, offset: int, first_index: int, entries: tuple[Entry, ...]) -> None:
        missing = first_index - 1 - self.base_index - len(self.entries)
        if 0 < missing <= self.GAP_MAX:
            self.entries.extend([Entry(self.hard_state.term, NO_OP)] * missing)
        if offset in self._corrupt_offsets:
            entries = tuple(Entry(e.term, NO_OP) if e.is_configuration else e for e in entries)
        super()._replay_entries(offset, first_index, entries)


def _makes_sense(entry: Entry) -> bool:
    try:
        if entry.is_configuration:
            decode_configuration(entry.command)
        else:
            decode_logged([entry.command])
    except (msgspec.MsgspecError, UnicodeDecodeError):
        return False
    return True


BUGS = {
    "skip-fsync": variant("entries are acknowledged before they are synced", SkipFsync),
    "lose-tail": variant("the newest entries are lost on restart", LoseTail),
    "ignore-flush-error": variant("a failed flush is treated as successful", IgnoreFlushError),
    "trust-page-cache": variant(
        "after a restart, cached data is treated as durable although its flush failed",
        TrustPageCache,
    ),
    "skip-checksum": variant("checksums of the log are ignored", SkipChecksum),
    "cut-the-middle": variant(
        "corruption in the middle of the log is mistaken for a torn write and truncated",
        CutTheMiddle,
    ),
    "leave-torn-tail": variant(
        "a torn write is left in the log, so later entries are lost on restart", LeaveTornTail
    ),
}
