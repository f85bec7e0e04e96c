"""Faults in snapshots of the state."""

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import cast

from labrys.node.bugs.disk import NewUnflushed
from labrys.node.bugs.unchecked import UncheckedRaft
from labrys.node.bugs.variant import variant
from labrys.node.raft.effects import SnapshotMeta
from labrys.node.state_machine import machine
from labrys.node.state_machine.machine import RECORD_KEYS, Frozen, Machine
from labrys.node.storage.disk import Disk
from labrys.node.storage.durable_log import Storage
from labrys.node.storage.snapshots import CorruptSnapshot, Snapshots


class OffByOne(UncheckedRaft):
    """Labels a snapshot with an index that is one too low, so that entry is applied twice.

    Seen in: RedisLabs/raft #49.
    Seen by: raft (state machine safety)
    """

    def meta_at_applied(self) -> SnapshotMeta:
        meta = super().meta_at_applied()
        before = self.log.term_at(meta.index - 1)
        if not before:
            return meta
        return SnapshotMeta(meta.index - 1, before, self.configuration_at(meta.index - 1))


class WithoutMembers(UncheckedRaft):
    """Stores its oldest known membership in a snapshot, not the one at the snapshot's index.

    A node that starts from the snapshot uses an outdated membership.

    Seen in: a general class of bugs; it violates section 7 of the Raft paper.
    Seen by: raft (configuration safety)
    """

    def meta_at_applied(self) -> SnapshotMeta:
        meta = super().meta_at_applied()
        return SnapshotMeta(meta.index, meta.term, self.configurations[0][1])


class NewestMembers(UncheckedRaft):
    """Stores its newest membership in a snapshot, even if it is not committed yet.

    If another leader reverts the change, the node no longer has the previous membership.

    Seen in: canonical/raft #250, the library of dqlite.
    Seen by: raft (configuration safety)
    """

    def meta_at_applied(self) -> SnapshotMeta:
        meta = super().meta_at_applied()
        return SnapshotMeta(meta.index, meta.term, self.configuration)


class StaleMembers(UncheckedRaft):
    """Keeps an uncommitted membership when the leader's snapshot replaces its log.

    The snapshot covers that membership entry, which another leader has overwritten.

    Seen in: openraft #1808, with disjoint majorities and lost entries.
    Seen by: raft (configuration safety)
    """

    def restart_from(self, meta: SnapshotMeta) -> None:
        index, newest = self.configurations[-1]
        was_committed = index <= self.commit
        super().restart_from(meta)
        if not was_committed:
            self._configurations.append((meta.index, newest))


class InstallOlder(UncheckedRaft):
    """Installs the leader's snapshot although its own state is already newer.

    The entries between the two states are never applied again.

    Seen in: openraft #543; NuRaft #407, found by the Jepsen tests of ClickHouse Keeper.
    Seen by: raft (state machine safety), linearizable
    """

    def installed(self, meta: SnapshotMeta) -> bool:
        super().installed(meta)
        return True


class DropTail(UncheckedRaft):
    """Drops the entries after an installed snapshot, although they match and were acknowledged.

    Seen in: Zeebe, camunda #6092.
    Seen by: raft (persisted state)
    """

    def restart_from(self, meta: SnapshotMeta) -> None:
        if self.log.last_index > meta.index:
            self.truncate_log(meta.index + 1)
        super().restart_from(meta)


class KeepTail(UncheckedRaft):
    """Keeps the entries after an installed snapshot, although they conflict with it.

    Seen in: openraft #753; hashicorp/raft #704.
    Seen by: raft (log matching)
    """

    def restart_from(self, meta: SnapshotMeta) -> None:
        behind = self.log.since(meta.index + 1) if self.log.last_index > meta.index else ()
        super().restart_from(meta)
        if self.log.last_index == meta.index:
            self.extend_log(behind)


class Fuzzy(Machine):
    """Copies its state while the snapshot is written, and continues to apply entries.

    Later writes are in the snapshot already, and applied again after a restart.

    Seen in: a general class of bugs; etcd #13766 is similar, because its data and applied index
    could be saved separately.
    Seen by: raft (state machine safety)
    """

    def freeze(self) -> Frozen:
        return _Unfrozen(self)


class _Unfrozen(Frozen):
    def __init__(self, state: Machine) -> None:
        self._state = state

    def records(self, keys_max: int = RECORD_KEYS) -> Iterator[bytes]:
        return Machine.freeze(self._state).records(keys_max)


class Torn(Storage):
    """Renames a snapshot into place before flushing it, and trusts any file with that name.

    After a power failure, a partial snapshot is loaded as if it were complete.

    Seen in: programs that rename a file before its content is durable.
    Seen by: raft (state machine safety, persisted state), linearizable
    """

    def _open_snapshots(self) -> Snapshots:
        directory, cluster, disk = self._directory / "snapshots", self._cluster, self._disk
        return _TornSnapshots(directory, cluster, disk, self._snapshot_write_bytes)


class _TornSnapshots(Snapshots):
    def _write_draft(self, draft: Path, meta: SnapshotMeta, records: Iterable[bytes]) -> int:
        disk = self._disk
        self._disk = cast(Disk, NewUnflushed(disk))
        try:
            return super()._write_draft(draft, meta, records)
        finally:
            self._disk = disk

    def _check(self, path: Path) -> SnapshotMeta:
        try:
            return super()._check(path)
        except CorruptSnapshot:
            return self._meta(next(self._frames(path), b""))

    def _frames(self, path: Path) -> Iterator[bytes]:
        try:
            yield from super()._frames(path)
        except CorruptSnapshot:
            yield b""  # In the place of the footer.


class _TornMachine(Machine):
    @classmethod
    def restored(cls, records: Iterable[bytes]) -> "Machine":
        try:
            return super().restored(records)
        except machine.CorruptState:
            return cls()


BUGS = {
    "snapshot-off-by-one": variant(
        "a snapshot's index is one too low, so an entry is applied twice", OffByOne
    ),
    "snapshot-without-members": variant(
        "a snapshot stores an outdated cluster membership", WithoutMembers
    ),
    "snapshot-newest-members": variant(
        "a snapshot stores a membership change that is not committed yet", NewestMembers
    ),
    "snapshot-stale-members": variant(
        "a node keeps an outdated membership after installing the leader's snapshot", StaleMembers
    ),
    "snapshot-older": variant(
        "a node installs a snapshot that is older than its own state", InstallOlder
    ),
    "snapshot-drops-tail": variant(
        "installing a snapshot drops the acknowledged entries that follow it", DropTail
    ),
    "snapshot-keeps-tail": variant("entries that conflict with a snapshot are kept", KeepTail),
    "snapshot-fuzzy": variant(
        "a snapshot includes writes that were applied after its last index", Fuzzy
    ),
    "snapshot-torn": variant(
        "a snapshot is used although it was never flushed", Torn, _TornMachine
    ),
}
