"""Faults in what is taken for committed, and in what is executed of it."""

from collections import deque
from collections.abc import Sequence

import msgspec

from labrys.node.bugs.unchecked import UncheckedRaft
from labrys.node.bugs.variant import variant
from labrys.node.raft.leadership import Leadership
from labrys.node.raft.messages import AppendReply, Entry, NodeId
from labrys.node.service import Service


class _CommitsAlone(Leadership):
    def append(self, entries: Sequence[Entry]) -> None:
        super().append(entries)
        self._server.commit_to(self._server.log.last_index)

    def has_lost_quorum(self) -> bool:
        return False


class EarlyAck(UncheckedRaft):
    """Treats an entry as committed as soon as it is in the leader's own log.

    The leader also never checks whether it still has a majority.

    Seen in: every store with asynchronous replication that is assumed to be safe, such as Redis
    with Sentinel.
    Seen by: raft (durability), linearizable
    """

    leadership_type = _CommitsAlone


class _CommitsAnyTerm(Leadership):
    def _may_commit(self, index: int) -> bool:
        return True

    def open_term(self) -> None:
        self.term_start = self._server.log.last_index


class CommitOldTerm(UncheckedRaft):
    """Commits entries of any term once a majority has them, and appends no entry when elected.

    A later leader may lack such an entry and overwrite it, as in figure 8 of the Raft paper.

    Seen in: goraft, which does not compare the entry's term.
    Seen by: raft (commit rule)
    """

    leadership_type = _CommitsAnyTerm


class _CountsOwnCopyAtOnce(Leadership):
    def append(self, entries: Sequence[Entry]) -> None:
        super().append(entries)
        self.persisted(self._server.log.last_index)


class OwnCopyAtOnce(UncheckedRaft):
    """Counts the leader's own copy before it is on disk.

    Seen in: etcd #14370, where a single member answered while its log was still being saved.
    Seen by: raft (acknowledgements)
    """

    leadership_type = _CountsOwnCopyAtOnce


class _CountsLateSuccess(Leadership):
    def on_append_reply(self, sender: NodeId, reply: AppendReply) -> bool:
        if reply.success:
            reply = msgspec.structs.replace(reply, term=self._server.term)
        return super().on_append_reply(sender, reply)


class CountLateSuccess(UncheckedRaft):
    """Counts an acknowledgement that a follower gave in an earlier term.

    What the follower had then may have been replaced since.

    Seen in: goraft, which does not compare the term of the answer.
    Seen by: raft (acknowledgements)
    """

    leadership_type = _CountsLateSuccess


class CountLateDisk(UncheckedRaft):
    """Counts a completed disk write as its own copy of an entry, even if it is from an earlier
    term.

    Another leader may have replaced the entry before this node became leader again.

    Seen in: etcd's raft, whose notes on asynchronous storage writes describe this ABA problem.
    Seen by: raft (acknowledgements)
    """

    def persisted(self, term: int, last_index: int) -> None:
        super().persisted(self.term, last_index)


class SkipTheRest(UncheckedRaft):
    """Applies only the first batch of newly committed entries, and skips the rest.

    This only happens when more entries are committed at once than fit in one batch.

    Seen in: etcd #10063, CockroachDB #28918: entries beyond the size limit were never applied.
    Seen by: raft (monotone commit), linearizable
    """

    def _take_committed(self) -> tuple[Entry, ...]:
        committed = super()._take_committed()
        self.applied = self.commit
        return committed


class _LetsTheSkippedWait(Service):
    """Gives no answer to writes that were passed over; they wait for their timeout."""

    def apply(self, first_index: int, entries: Sequence[Entry]) -> None:
        self._writes = deque(each for each in self._writes if each.first >= first_index)
        super().apply(first_index, entries)


BUGS = {
    "early-ack": variant("writes are acknowledged before they are replicated", EarlyAck),
    "commit-old-term": variant(
        "entries from older terms are committed as soon as a majority has them", CommitOldTerm
    ),
    "count-late-success": variant(
        "the leader counts a stale acknowledgement from an earlier term", CountLateSuccess
    ),
    "count-late-disk": variant(
        "the leader mistakes the disk write of an overwritten entry for its replacement",
        CountLateDisk,
    ),
    "skip-the-rest": variant(
        "only the first batch of newly committed entries is applied",
        SkipTheRest,
        _LetsTheSkippedWait,
    ),
    "own-copy-at-once": variant(
        "the leader counts itself towards a majority before the entry is on its disk", OwnCopyAtOnce
    ),
}
