"""Faults in how a follower appends the leader's entries."""

from collections.abc import Sequence

import msgspec

from labrys.node.bugs.elections import sent_early
from labrys.node.bugs.unchecked import UncheckedRaft
from labrys.node.bugs.variant import variant
from labrys.node.raft.effects import Effects
from labrys.node.raft.messages import AppendReply, AppendRequest, Entry, NodeId


class NeverCut(UncheckedRaft):
    """Keeps conflicting entries, because it assumes that any entry at the right index is correct.

    Seen in: a class of bugs in the willemt and RedisLabs family of Raft libraries.
    Seen by: raft (log matching, state machine safety)
    """

    def _append_entries(self, prev_index: int, entries: Sequence[Entry]) -> None:
        beyond = max(0, self.log.last_index - prev_index)
        super()._append_entries(prev_index + beyond, entries[beyond:])


class CutOnEveryAppend(UncheckedRaft):
    """Truncates its log after the previous index of every append request, even a delayed one.

    Acknowledged entries are lost until the leader sends them again.

    Seen in: PySyncObj, which always truncates after the previous index.
    Seen by: raft (persisted state)
    """

    def _append_entries(self, prev_index: int, entries: Sequence[Entry]) -> None:
        if entries and self.log.last_index > prev_index >= self.log.base_index:
            self.truncate_log(prev_index + 1)
        super()._append_entries(prev_index, entries)


class IgnorePreviousTerm(UncheckedRaft):
    """Appends entries if the previous index exists, without checking its term.

    Seen in: a general class of bugs; it violates the consistency check in section 5.3 of the Raft
    paper.
    Seen by: raft (log matching)
    """

    def _on_append_request(self, sender: NodeId, request: AppendRequest) -> None:
        held = self.log.term_at(request.prev_index)
        if held is not None:
            request = msgspec.structs.replace(request, prev_term=held)
        super()._on_append_request(sender, request)


class AckBeforeDisk(UncheckedRaft):
    """Acknowledges entries on receipt, and only then writes them to disk.

    Seen in: stores with a separate disk thread; etcd's note on asynchronous storage writes warns
    about it.
    Seen by: raft (persisted state, durability)
    """

    def effects(self) -> Effects:
        return sent_early(super().effects(), AppendReply)


class CommitBeyondVouched(UncheckedRaft):
    """Commits up to the end of its log, beyond the last entry of the leader's message.

    What follows that entry may come from an older leader.

    Seen in: goraft, which takes the smaller of the leader's commit index and its own last index.
    Seen by: raft (state machine safety, leader completeness)
    """

    def _on_append_request(self, sender: NodeId, request: AppendRequest) -> None:
        super()._on_append_request(sender, request)
        if self.leader == sender and request.term == self.term:
            self.commit_to(min(request.commit, self.log.last_index))


class ApplyOnAppend(UncheckedRaft):
    """A follower applies entries as it receives them, committed or not.

    Seen in: a general class of bugs; Redis-Raft had aborted reads of this kind in 2020.
    Seen by: raft (durability, state machine safety)
    """

    def _append_entries(self, prev_index: int, entries: Sequence[Entry]) -> None:
        super()._append_entries(prev_index, entries)
        self.commit_to(self.log.last_index)


BUGS = {
    "never-cut": variant("conflicting entries at the end of the log are kept", NeverCut),
    "cut-on-every-append": variant(
        "every append request truncates the log, even a delayed request", CutOnEveryAppend
    ),
    "ignore-previous-term": variant(
        "a follower appends entries without checking the previous entry's term", IgnorePreviousTerm
    ),
    "ack-before-disk": variant(
        "a follower acknowledges entries before they are on disk", AckBeforeDisk
    ),
    "commit-beyond-vouched": variant(
        "a follower commits entries that may differ from the leader's", CommitBeyondVouched
    ),
    "apply-on-append": variant("a follower applies entries that are not committed", ApplyOnAppend),
}
