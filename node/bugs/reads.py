"""Faults in reads that go to a majority."""

from typing import Any

import msgspec

from labrys.node.bugs.unchecked import UncheckedRaft
from labrys.node.bugs.variant import variant
from labrys.node.raft.effects import Effects
from labrys.node.raft.leadership import Leadership
from labrys.node.raft.reads import ReadQueue
from labrys.node.raft.server_state import ServerState


class StaleRead(UncheckedRaft):
    """Answers reads immediately, whether or not it is the leader.

    Seen in: etcd and Consul in 2014, where a deposed leader answered; jgroups-raft #208.
    Seen by: raft (reads), linearizable
    """

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._at_once: list[int] = []

    def read(self, read_id: int, now_ms: int, *, lease: bool = False) -> bool:
        self._at_once.append(read_id)
        return True

    def effects(self) -> Effects:
        effects = super().effects()
        reads, self._at_once = (*effects.reads, *self._at_once), []
        return msgspec.structs.replace(effects, reads=reads)


class _ConfirmsReadsAtOnce(Leadership):
    def open_term(self) -> None:
        super().open_term()
        self.term_start = 0


class ReadBeforeOwnCommit(UncheckedRaft):
    """A new leader chooses a read index before it has committed an entry in its own term.

    It may not know yet that its predecessor committed more entries.

    Seen in: a general class of bugs; it violates section 6.4 of the Raft dissertation; etcd holds
    such reads back.
    Seen by: raft (reads), linearizable
    """

    leadership_type = _ConfirmsReadsAtOnce


class ReadBeforeApply(UncheckedRaft):
    """Answers as soon as the read index is confirmed, without waiting until it is applied.

    Seen in: a general class of bugs; it violates section 6.4 of the Raft dissertation.
    Seen by: raft (reads), linearizable
    """

    def _take_reads(self) -> tuple[int, ...]:
        ready = tuple(read_id for _, read_id in self.confirmed_reads)
        self.confirmed_reads.clear()
        return ready


class _HastyQueue(ReadQueue):
    def admit(self, next_round: int, commit: int) -> bool:
        return super().admit(next_round - 1, commit)


class _CountsOlderRounds(Leadership):
    def __init__(self, server: ServerState) -> None:
        super().__init__(server)
        self.reads = _HastyQueue()


class CountOlderRounds(UncheckedRaft):
    """Confirms a read with responses to a heartbeat that was sent before the read began.

    Another leader may have been elected in the meantime.

    Seen in: etcd #20418, where answers to an earlier request confirmed a later one.
    Seen by: raft (reads), linearizable
    """

    leadership_type = _CountsOlderRounds


BUGS = {
    "stale-read": variant("reads are answered from the local state of any node", StaleRead),
    "read-before-own-commit": variant(
        "a new leader answers reads before it knows what is committed", ReadBeforeOwnCommit
    ),
    "count-older-rounds": variant(
        "a leader confirms a read with replies to a heartbeat sent before the read began",
        CountOlderRounds,
    ),
    "read-before-apply": variant(
        "reads are answered before the log is applied up to the read index", ReadBeforeApply
    ),
}
