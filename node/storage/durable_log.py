"""The durable log: terms, votes and entries in checksummed segments, beside the snapshots.

A segment is a file of frames (see `frames`, which distinguishes a torn tail from damage). It begins
with a header; every other frame is one group commit: a MessagePack list of records, each a new term
and vote, entries that replace the log from an index on, or a base behind which the log restarts.

When a segment is long enough the next one is made: whole, under another name, flushed, renamed, the
directory flushed, and named in the file `newest`. Only then is anything written to it. So only the
newest segment can have a torn tail, and it cannot go missing without being noticed. Each header
repeats the checksum with which its predecessor ended and the term and vote in force, so that a
predecessor which lost its end is noticed, and one that a snapshot covers can be deleted.

A failed flush is final: the caller stops the node. The kernel keeps the data in memory and calls it
clean, so the next start reads what is not on the disk, and another flush would not write it. That
can only be the last frame, which is therefore written again before anything relies on it. A write
that failed for want of room is taken back, and may be tried again.
"""

import contextlib
import itertools
import zlib
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NoReturn, Self

import msgspec

from labrys.node.errors import CorruptLog, DiskFull, MachineError
from labrys.node.raft.configuration import Configuration
from labrys.node.raft.effects import Persist, Restored, SnapshotMeta
from labrys.node.raft.messages import Entry, HardState, InstallRequest, NodeId
from labrys.node.storage.disk import FULL, Disk, File, OsDisk
from labrys.node.storage.frames import (
    HEADER_BYTES,
    Damaged,
    encode_frame,
    is_blind_spot,
    payloads,
)
from labrys.node.storage.snapshots import WRITE_BYTES, CorruptSnapshot, Snapshots
from labrys.node.storage.version import RELEASE, written_by

FORMAT = 2
SEGMENT_BYTES = 16 << 20
CLUSTER = "labrys"
LOG_PREFIX = "log-"
_DRAFT = "draft-log"
_NEWEST = "newest"


class Header(msgspec.Struct, frozen=True, array_like=True, tag=0):
    """How a segment begins."""

    format: int
    cluster: str
    node: NodeId
    sequence: int
    last_index: int
    """Where the log ended when the segment was made: what follows continues or replaces that."""
    previous: int
    """With which checksum the segment before ended; see `_chained`."""
    state: HardState
    release: str = ""
    """The version of labrys that wrote it."""


class _AnyHeader(msgspec.Struct, frozen=True, array_like=True, tag=0):
    """A header as far as it is the same in all formats."""

    format: int
    cluster: Any
    node: Any
    sequence: Any
    last_index: Any
    previous: Any
    state: Any
    release: str = ""


class StateRecord(msgspec.Struct, frozen=True, array_like=True, tag=1):
    """A new term or vote."""

    state: HardState


class EntriesRecord(msgspec.Struct, frozen=True, array_like=True, tag=2):
    """These entries replace the log from `first_index` on."""

    first_index: int
    entries: tuple[Entry, ...]


class BaseRecord(msgspec.Struct, frozen=True, array_like=True, tag=3):
    """The log begins anew behind `index`, which a snapshot covers."""

    index: int


class Received(msgspec.Struct, frozen=True):
    """The last chunk of a leader's snapshot arrived: `meta`, or None when it is corrupt."""

    index: int
    meta: SnapshotMeta | None
    reason: str = ""


Record = Header | StateRecord | EntriesRecord | BaseRecord

_encoder = msgspec.msgpack.Encoder()
_decoder: msgspec.msgpack.Decoder[list[Record]] = msgspec.msgpack.Decoder(list[Record])
_header_decoder = msgspec.msgpack.Decoder(tuple[_AnyHeader])


class _Segment(msgspec.Struct):
    sequence: int
    last_index: int
    """As in its header."""


class Storage:
    """The data directory of one node, locked against a second process. Blocking: use a thread.

    `hard_state`, `snapshot` and `entries` hold what was found when it was opened; they do not
    follow writes. `base_index` is the index before the first of `entries`.
    """

    def __init__(
        self,
        directory: Path,
        node: NodeId,
        *,
        cluster: str = CLUSTER,
        first_state: HardState = HardState(),  # noqa: B008  (it is immutable)
        disk: Disk | None = None,
        segment_bytes: int = SEGMENT_BYTES,
        snapshot_write_bytes: int = WRITE_BYTES,
    ) -> None:
        """Open or create; raises MachineError, or CorruptLog when something is damaged.

        A new directory begins with `first_state`.
        """
        self.hard_state = first_state
        self.snapshot: SnapshotMeta | None = None
        self.base_index = 0
        self.entries: list[Entry] = []
        self.cut_bytes = 0
        """Length of the torn tail that was removed."""
        self._directory = directory
        self._node = node
        self._cluster = cluster
        self._disk = disk or OsDisk()
        self._segment_bytes = segment_bytes
        self._snapshot_write_bytes = snapshot_write_bytes
        self._segments: list[_Segment] = []
        self._file: File
        self._last_frame = (0, b"")
        """Where the last frame that was found begins, and its bytes."""
        self._size_bytes = 0
        self._chain = 0
        self._last_index = 0
        self._state = first_state
        """Of the newest segment: its length, how it ends, and what is in force at its end."""
        try:
            with contextlib.ExitStack() as undo:
                self._disk.make_directory(directory)
                undo.callback(self._lock().close)
                self.snapshots = self._open_snapshots()
                undo.callback(self.snapshots.close)
                self._open()
                undo.callback(lambda: self._file.close())
                self._undo = undo.pop_all()
        except OSError as error:
            raise MachineError(f"cannot use the data directory {directory}: {error}") from error

    @property
    def segment_count(self) -> int:
        """How many files the log consists of."""
        return len(self._segments)

    def restored(self, initial: Configuration) -> Restored:
        """What the core begins with; `initial` is the configuration where nothing says another."""
        snapshot = self.snapshot or SnapshotMeta(0, 0, initial)
        return Restored(self.hard_state, snapshot, self.entries)

    def write(self, batches: Sequence[Persist]) -> list[Received]:
        """Make the batches durable with one write and one flush; raises MachineError, finally.

        DiskFull alone may pass: the same batches may be written again.
        """
        received = [
            end for batch in batches for chunk in batch.chunks for end in self._receive(chunk)
        ]
        records: list[Record] = []
        for batch in batches:
            if batch.base is not None:
                records.append(BaseRecord(batch.base.index))
            if batch.hard_state is not None:
                records.append(StateRecord(batch.hard_state))
            if batch.entries:
                records.append(EntriesRecord(batch.first_index, batch.entries))
        if records:
            self._write(records)
        return received

    def compact(self, index: int) -> None:
        """Delete the segments that hold nothing behind `index`, which a snapshot covers."""
        unneeded = 0
        while unneeded + 1 < len(self._segments):
            if self._segments[unneeded + 1].last_index > index:
                break
            unneeded += 1
        if not unneeded:
            return
        try:
            # The oldest first: what is left after a crash has no gap.
            for segment in self._segments[:unneeded]:
                self._disk.remove(self._path(segment.sequence))
                self._disk.flush_directory(self._directory)
        except OSError as error:
            raise self._final("removing old segments", error) from error
        del self._segments[:unneeded]

    def close(self) -> None:
        """Close the files and give up the lock."""
        self._undo.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    # ---- writing ------------------------------------------------------------------------------

    def _receive(self, chunk: InstallRequest) -> list[Received]:
        try:
            meta = self.snapshots.receive(chunk)
        except CorruptSnapshot as error:
            return [Received(chunk.index, None, str(error))] if chunk.is_last else []
        return [Received(chunk.index, meta)] if chunk.is_last else []

    def _write(self, records: list[Record]) -> None:
        if self._size_bytes >= self._segment_bytes:
            self._begin_segment(self._segments[-1].sequence + 1)
        frame = encode_frame(_encoder.encode(records))
        while is_blind_spot(self._size_bytes + len(frame)):
            records = [*records, self._state_after(records)]
            frame = encode_frame(_encoder.encode(records))
        try:
            self._file.append(frame)
        except OSError as error:
            if error.errno in FULL:
                self._take_back(error)
            raise self._final("writing", error) from error
        try:
            self._file.flush()
        except OSError as error:
            raise self._final("flushing", error) from error
        self._size_bytes += len(frame)
        self._chain = _chained(self._chain, frame)
        self._note(records)

    def _state_after(self, records: Sequence[Record]) -> StateRecord:
        """Return the term and vote in force after these records; repeating them is harmless."""
        states = (record for record in reversed(records) if isinstance(record, StateRecord))
        return next(states, StateRecord(self._state))

    def _take_back(self, error: OSError) -> NoReturn:
        try:
            self._file.cut(self._size_bytes)
        except OSError as worse:
            raise self._final(
                "rolling back a partial write after the disk filled up", worse
            ) from error
        path = self._path(self._segments[-1].sequence)
        raise DiskFull(f"no room to write {path}: {error}; make room on the disk") from error

    def _final(self, what: str, error: OSError) -> MachineError:
        return MachineError(
            f"{what} {self._path(self._segments[-1].sequence)} failed: {error}; the state of the "
            "disk is unknown, so this node stops. Fix the disk and restart the node"
        )

    def _begin_segment(self, sequence: int) -> None:
        header = Header(
            FORMAT, self._cluster, self._node, sequence, self._last_index, self._chain, self._state,
            RELEASE,
        )  # fmt: skip
        frame = encode_frame(_encoder.encode([header]))
        try:
            self._make_file(self._path(sequence), frame)
            self._name_newest(sequence)
            file = self._disk.open(self._path(sequence))
        except OSError as error:
            if error.errno in FULL:
                raise DiskFull(f"no room for another segment in {self._directory}") from error
            raise MachineError(
                f"cannot create a log segment in {self._directory}: {error}; fix the disk and "
                "restart the node"
            ) from error
        if self._segments:
            self._file.close()
        self._file = file
        self._segments.append(_Segment(sequence, self._last_index))
        self._size_bytes = len(frame)
        self._chain = _chained(0, frame)

    def _name_newest(self, sequence: int) -> None:
        self._make_file(self._directory / _NEWEST, encode_frame(b"%d" % sequence))

    def _make_file(self, path: Path, data: bytes) -> None:
        draft = self._directory / _DRAFT
        try:
            file = self._disk.create(draft)
            try:
                file.append(data)
                file.flush()
            finally:
                file.close()
            self._disk.rename(draft, path)
            self._disk.flush_directory(self._directory)
        except OSError:
            with contextlib.suppress(OSError):
                self._disk.remove(draft)
            raise

    def _note(self, records: Sequence[Record]) -> None:
        for record in records:
            match record:
                case EntriesRecord(first_index, entries):  # By far the most frequent: first.
                    self._last_index = first_index + len(entries) - 1
                case StateRecord(state):
                    self._state = state
                case BaseRecord(index):
                    self._last_index = index

    # ---- opening ------------------------------------------------------------------------------

    def _lock(self) -> File:
        lock = self._disk.lock(self._directory / "lock")
        if lock is None:
            raise MachineError(
                f"the data directory {self._directory} is in use by another node: stop that node, "
                "or use a different --data"
            )
        return lock

    def _open_snapshots(self) -> Snapshots:
        directory = self._directory / "snapshots"
        return Snapshots(directory, self._cluster, self._disk, self._snapshot_write_bytes)

    def _open(self) -> None:
        self._disk.remove(self._directory / _DRAFT)
        sequences, named = self._sequences()
        if not sequences:
            self._begin_segment(1)
        elif named != sequences[-1]:
            self._name_newest(sequences[-1])
        for sequence in sequences:
            self._replay_segment(sequence, is_last=sequence == sequences[-1])
        if sequences:
            path = self._path(sequences[-1])
            if self.cut_bytes:
                file = self._disk.open(path)
                file.cut(self._size_bytes)
                file.close()
            # An earlier process that was killed, or stopped by a failed flush, may have left data
            # that only the kernel has. Other nodes will learn what is found here, so it has to be
            # durable first. A flush alone would not write what the kernel takes for clean.
            self._disk.rewrite(path, *self._last_frame)
            self._disk.flush_directory(self._directory)
            self._file = self._disk.open(path)
        self._state = self.hard_state
        self._last_index = self.base_index + len(self.entries)
        self._fit_snapshot()

    def _sequences(self) -> tuple[list[int], int]:
        """The segments there are, and the newest as it is named; raises CorruptLog."""
        names = self._disk.names(self._directory)
        found = [int(n[len(LOG_PREFIX) :]) for n in names if n.startswith(LOG_PREFIX)]
        newest = self._directory / _NEWEST
        named = self._named_newest(newest) if _NEWEST in names else 0
        if named and named not in found:
            raise self._corrupt(
                self._path(named), 0, f"the segment is missing, but {newest} refers to it"
            )
        for before, after in itertools.pairwise(found):
            if after != before + 1:
                path = self._path(before + 1)
                raise self._corrupt(
                    path, 0, "the segment is missing, but older and newer segments exist"
                )
        if not found:
            # A snapshot without a log means that the log was removed by hand.
            if self.snapshots.newest() is not None:
                raise self._corrupt(self._path(1), 0, "the log is missing, but a snapshot exists")
        elif not named and found != [1]:
            raise self._corrupt(newest, 0, "the file is missing, but log segments exist")
        return found, named

    def _named_newest(self, path: Path) -> int:
        try:
            for _, payload in payloads(self._disk.read(path)):
                return int(payload)
        except (Damaged, ValueError) as error:
            raise self._corrupt(path, 0, f"it cannot be read ({error})") from error
        raise self._corrupt(path, 0, "it is empty")

    def _replay_segment(self, sequence: int, *, is_last: bool) -> None:
        path = self._path(sequence)
        data = self._disk.read(path)
        end = chain = begin = 0
        try:
            for offset, payload in self._payloads(data):
                begin, end = offset, offset + HEADER_BYTES + len(payload)
                self._replay(path, offset, payload, sequence)
                chain = _chained(chain, data[offset : offset + HEADER_BYTES])
        except Damaged as error:
            raise self._corrupt(path, error.offset, error.what) from error
        if end == 0:
            raise self._corrupt(path, 0, "the segment header is missing")
        if end < len(data):
            if not is_last:
                raise self._corrupt(
                    path,
                    end,
                    "the segment ends with an incomplete record, but a newer segment follows",
                )
            self.cut_bytes = len(data) - end
        self._last_frame = begin, data[begin:end]
        self._size_bytes = end
        self._chain = chain

    def _payloads(self, data: bytes) -> Iterator[tuple[int, bytes]]:
        return payloads(data)

    def _replay(self, path: Path, offset: int, payload: bytes, sequence: int) -> None:
        if offset == 0:
            _check_format(path, payload)
        try:
            records = _decoder.decode(payload)
        except (msgspec.MsgspecError, UnicodeDecodeError) as error:
            raise Damaged(offset, f"a record cannot be read ({error})") from error
        if isinstance(records[0], Header) != (offset == 0):
            raise Damaged(offset, "a header is in the wrong place")
        for record in records:
            match record:
                case EntriesRecord(first_index, entries):  # By far the most frequent: first.
                    self._replay_entries(offset, first_index, entries)
                case Header():
                    self._begin_replay(path, record, sequence)
                case StateRecord(state):
                    self.hard_state = state
                case BaseRecord(index):
                    self.base_index = index
                    self.entries.clear()

    def _replay_entries(self, offset: int, first_index: int, entries: tuple[Entry, ...]) -> None:
        place = first_index - 1 - self.base_index
        if place > len(self.entries):
            raise Damaged(offset, f"entries before {first_index} are missing")
        if place < 0:
            # They replaced what older segments held, which a snapshot covers by now.
            self.base_index, place = first_index - 1, 0
        del self.entries[place:]
        self.entries.extend(entries)

    def _begin_replay(self, path: Path, header: Header, sequence: int) -> None:
        if header.cluster != self._cluster:
            raise MachineError(
                f"{path} belongs to cluster {header.cluster!r}, but this node is in cluster "
                f"{self._cluster!r}: give each cluster its own --data, or set --cluster-id"
            )
        if header.node != self._node:
            raise MachineError(
                f"{path} belongs to node {header.node}, but this is node {self._node}: give each "
                "node its own --data"
            )
        if header.sequence != sequence:
            raise Damaged(
                0,
                f"the header says that this is segment {header.sequence}, which does not match the "
                "file name",
            )
        if not self._segments:
            self.hard_state = header.state
            self.base_index = header.last_index
        elif header.previous != self._chain:
            raise Damaged(0, "the previous segment was truncated")
        self._segments.append(_Segment(sequence, header.last_index))

    def _fit_snapshot(self) -> None:
        """Let the log begin behind the newest snapshot, whatever a crash came between."""
        self.snapshot = snapshot = self.snapshots.newest()
        if snapshot is None or snapshot.index < self.base_index:
            if self.base_index > 0:
                found = "there is none" if snapshot is None else f"it ends at {snapshot.index}"
                corrupt = "; ".join(self.snapshots.corrupt)
                path = self._path(self._segments[0].sequence)
                what = (
                    f"the log starts after index {self.base_index} and needs a snapshot up to that "
                    f"index, but {found}"
                )
                raise self._corrupt(path, 0, f"{what}{f' ({corrupt})' if corrupt else ''}")
            return
        place = snapshot.index - self.base_index
        fits = place <= len(self.entries) and (
            place == 0 or self.entries[place - 1].term == snapshot.term
        )
        if fits:
            self.base_index = snapshot.index
            del self.entries[:place]
            return
        # The crash came before the log was begun anew, or the node had applied, and so put into
        # the snapshot, what others had on disk and it had not.
        self.base_index = snapshot.index
        self.entries.clear()
        records: list[Record] = [BaseRecord(snapshot.index)]
        if self.hard_state.term < snapshot.term:
            self.hard_state = HardState(snapshot.term, None, self.hard_state.is_observer)
            records.append(StateRecord(self.hard_state))
        self._write(records)

    def _path(self, sequence: int) -> Path:
        return self._directory / f"{LOG_PREFIX}{sequence:010d}"

    def _corrupt(self, path: Path, offset: int, what: str) -> CorruptLog:
        return CorruptLog(
            f"{path} is damaged at byte {offset}: {what}. This node has lost entries that it "
            "acknowledged, so it cannot safely rejoin the cluster. Restore the file from a copy, "
            "or remove this node from the cluster and add a new one"
        )


def _check_format(path: Path, payload: bytes) -> None:
    """Raise MachineError if the segment that begins so is in another format."""
    try:
        (header,) = _header_decoder.decode(payload)
    except (msgspec.MsgspecError, UnicodeDecodeError):
        return  # It is damaged, which the caller reports.
    if header.format != FORMAT:
        raise MachineError(
            f"{path} {written_by(header.format, header.release, FORMAT)}. Start the node with the "
            "version that wrote it, or with an empty --data"
        )


def _chained(chain: int, frame: bytes) -> int:
    return zlib.crc32(frame[:HEADER_BYTES], chain)
