"""The persisted state of a node, and whether it contradicts what the node has sent.

Its term, a vote that it granted and entries that it acknowledged must be on the node's disk before
it sends them (Raft paper, figure 2: "updated on stable storage before responding"), stay there
while the term lasts, and be there after a restart.
"""

from collections.abc import Sequence

from labrys.control.sim.raftkv.invariants.violation import Violation
from labrys.node.raft.configuration import Configuration, decode_configuration
from labrys.node.raft.effects import Persist, Restored, SnapshotMeta
from labrys.node.raft.messages import (
    AppendReply,
    AppendRequest,
    Entry,
    HardState,
    InstallReply,
    NodeId,
    RaftMessage,
    VoteReply,
    VoteRequest,
)


class PersistedState:
    """What is on a node's disk, as far as the node has reported."""

    def __init__(self, base: SnapshotMeta, hard_state: HardState) -> None:
        self.hard_state = hard_state
        self.base = base
        """The snapshot before the first entry of the log."""
        self.snapshot = base
        self.entries: list[Entry] = []
        self._configurations = [(base.index, base.configuration)]
        self._acknowledged = (0, 0)
        """The newest term and index up to which the node has acknowledged its log."""

    @classmethod
    def found(cls, restored: Restored) -> "PersistedState":
        """Return the state that a node found when it started."""
        kept = cls(restored.snapshot, restored.hard_state)
        kept.entries = list(restored.entries)
        kept.reread()
        return kept

    def reread(self) -> None:
        """Update the configurations after `base` and `entries` were set."""
        self._configurations = [(self.base.index, self.base.configuration)]
        self._note(self.base.index + 1, self.entries)

    @property
    def newest(self) -> tuple[int, int]:
        """Term and index of the newest entry, by which elections compare logs (section 5.4.1)."""
        return max(self._log_end, (self.snapshot.term, self.snapshot.index))

    @property
    def _log_end(self) -> tuple[int, int]:
        last = self.entries[-1].term if self.entries else self.base.term
        return last, self.base.index + len(self.entries)

    @property
    def configuration(self) -> Configuration:
        """The newest configuration, from the log or from a newer snapshot."""
        # A snapshot from the leader also replaces a longer log of an older term.
        if (self.snapshot.term, self.snapshot.index) > self._log_end:
            return self.snapshot.configuration
        return self._configurations[-1][1]

    def at(self, index: int) -> Entry | None:
        """Return the stored entry at the index."""
        place = index - self.base.index - 1
        return self.entries[place] if 0 <= place < len(self.entries) else None

    def term_at(self, index: int) -> int | None:
        """Return the term of the stored entry at the index, if it is known."""
        for meta in (self.base, self.snapshot):
            if meta.index == index:
                return meta.term
        entry = self.at(index)
        return None if entry is None else entry.term

    def write(self, node: NodeId, batch: Persist) -> None:
        """Store one batch, except for parts of a snapshot."""
        if batch.hard_state is not None:
            self.hard_state = batch.hard_state
        term, acknowledged = self._acknowledged
        may_go = batch.base is not None or acknowledged >= batch.first_index
        held = self.term_at(acknowledged) if may_go else None
        if batch.base is not None:
            self.base = batch.base
            self.entries.clear()
            self.reread()
        if batch.entries:
            self._append(batch)
        elif batch.base is None:
            return
        is_there = acknowledged < batch.first_index or self.term_at(acknowledged) == held
        if term == self.hard_state.term and not is_there and acknowledged > self.base.index:
            raise Violation(
                f"persisted state: {node} acknowledged its log up to index {acknowledged} in term "
                f"{term}, then dropped that entry"
            )

    def _append(self, batch: Persist) -> None:
        del self.entries[batch.first_index - self.base.index - 1 :]
        while len(self._configurations) > 1 and self._configurations[-1][0] >= batch.first_index:
            self._configurations.pop()
        self.entries.extend(batch.entries)
        self._note(batch.first_index, batch.entries)

    def acknowledge(self, term: int, index: int) -> None:
        """Record that the node has acknowledged its log up to the index, in a term."""
        if (term, index) > self._acknowledged:
            self._acknowledged = term, index

    def say(self, node: NodeId, peer: NodeId, message: RaftMessage) -> None:
        """Check that a message which the node is about to send agrees with its disk."""
        if type(message) is AppendRequest:  # the most frequent types first
            if self.hard_state.term < message.term:
                self._knows(node, False, message)
        elif type(message) is AppendReply:
            if message.success:
                self._knows(node, self._holds(message.term, message.index), message)
                self.acknowledge(message.term, message.index)
        elif type(message) is VoteReply:
            if message.granted and not message.pre:
                self._knows(node, self._has_voted(message.term, peer), message)
        elif type(message) is VoteRequest:
            if not message.pre:
                self._knows(node, self._has_voted(message.term, node), message)
        elif type(message) is InstallReply and message.offset is None:
            self._knows(node, self._holds(message.term, message.index), message)
            self.acknowledge(message.term, message.index)

    def follows(self, node: NodeId, before: "PersistedState") -> None:
        """Check that a restarted node still has everything that it sent before."""
        old, new = before.hard_state, self.hard_state
        if new.term < old.term or (new.term == old.term and old.vote not in (None, new.vote)):
            raise Violation(
                f"persisted state: {node} lost its term or vote: it had {old} before its restart, "
                f"and {new} afterwards"
            )
        term, acknowledged = before._acknowledged
        if term == new.term and acknowledged > self.base.index:
            held, found = before.term_at(acknowledged), self.term_at(acknowledged)
            if found is None or (held is not None and found != held):
                raise Violation(
                    f"persisted state: {node} acknowledged its log up to index {acknowledged} in "
                    f"term {term}, but restarted with a log that ends at index {self.newest[1]}"
                )
        self._acknowledged = before._acknowledged

    def take_part(self, node: NodeId, to_regain: int) -> None:
        """Check a node that votes again after it lost its data; `to_regain` was committed before
        that."""
        if self.newest[1] < to_regain:
            raise Violation(
                f"persisted state: {node} lost its data and resumed voting before it caught up: "
                f"its log ends at index {self.newest[1]}, but index {to_regain} was already "
                "committed"
            )

    def _has_voted(self, term: int, candidate: NodeId) -> bool:
        state = self.hard_state
        return state.term > term or (state.term == term and state.vote == candidate)

    def _holds(self, term: int, index: int) -> bool:
        # In a newer term the log may have been truncated since.
        state = self.hard_state
        if state.term != term:
            return state.term > term
        return self.base.index + len(self.entries) >= index or self.newest[1] >= index

    def _knows(self, node: NodeId, is_known: bool, message: RaftMessage) -> None:
        if not is_known:
            raise Violation(
                f"persisted state: {node} sent {message} before persisting that state: its disk "
                f"has {self.hard_state} and a log that ends at index {self.newest[1]}"
            )

    def _note(self, first: int, entries: Sequence[Entry]) -> None:
        for index, entry in enumerate(entries, first):
            if entry.is_configuration:
                self._configurations.append((index, decode_configuration(entry.command)))
