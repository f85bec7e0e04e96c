"""The safety properties of Raft (figure 3 of the paper), checked with a view of all nodes at once.

- election safety: one leader per term, and only it sends messages as leader;
- log matching: an entry's index and term determine its command and its predecessor's term, hence,
  by induction, the whole log before it; and terms never fall in a log;
- leader completeness: a new leader has every entry committed in earlier terms; and once an entry
  is committed, no node without it could win an election with the logs on the disks;
- commit rule: a leader commits older entries only together with one of its own term;
- state machine safety: no two nodes apply different entries at one index;
- monotone commit: a node applies one index after the other;
- acknowledgements: a leader counts only what its followers told it in its term, and what its own
  disk has; and a follower acknowledges only entries that are the leader's;
- durability: when an entry is first committed, a majority of *disks* has it;
- configuration safety: see `configurations`.

Other modules check the rest: a disk never contradicts what its node has sent (`persisted`), the
state of a node is the one that the log leads to (`replica`), elections compare logs as they are
(`elections`), clients are told what the log says (`answers`), a read never returns a state older
than what was committed before it began, and no leader is elected while another one has a lease
(`watch`). The simulation and the model tests of the node call these checks at every step, and a
check raises at the very step that violates a property.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from labrys.control.sim.raftkv.invariants.configurations import Configurations, in_words, told
from labrys.control.sim.raftkv.invariants.persisted import PersistedState
from labrys.control.sim.raftkv.invariants.violation import Violation
from labrys.node.raft.configuration import Configuration
from labrys.node.raft.core import Raft
from labrys.node.raft.effects import Persist
from labrys.node.raft.messages import (
    AppendReply,
    AppendRequest,
    Entry,
    InstallReply,
    InstallRequest,
    NodeId,
    RaftMessage,
)
from labrys.node.raft.server_state import Role

# Cached: enum member lookup is slow before Python 3.12.
_LEADER: Final = Role.LEADER


class Invariants:
    """Checks everything that the nodes of one cluster send and store."""

    def __init__(self) -> None:
        self.leaders: dict[int, NodeId] = {}
        """By term."""
        self.newest_term = 0
        """The newest term that had a leader."""
        self._commit_when_elected: dict[int, int] = {}
        """By term: the commit index of its leader at the beginning."""
        self._acknowledged: dict[NodeId, tuple[int, int]] = {}
        """By node: the newest term and index up to which it has acknowledged the log, also if it
        lost its data since."""
        self.committed: list[tuple[Entry, int]] = []
        """By index - 1: the entry, and the term in which it was first seen committed."""
        self._born: dict[tuple[int, int], tuple[int, bytes]] = {}
        """By index and term: the term of the entry before, and the command."""
        self._configurations = Configurations()

    def see(self, raft: Raft) -> None:
        """Check a node whose role or members may have changed."""
        is_leader = raft.role is _LEADER
        if is_leader and self.leaders.get(raft.term) != raft.id:
            self._see_leader(raft)
        self._configurations.see(raft, len(self.committed))

    def _see_leader(self, raft: Raft) -> None:
        known = self.leaders.get(raft.term)
        if known is not None:
            raise Violation(
                f"election safety: {known} and {raft.id} are both leader of term {raft.term}"
            )
        self.leaders[raft.term] = raft.id
        self._commit_when_elected[raft.term] = raft.commit
        self.newest_term = max(self.newest_term, raft.term)
        for index, (entry, term) in enumerate(self.committed, 1):
            if index <= raft.log.base_index:
                continue
            held = raft.log.since(index, 1)
            if term < raft.term and held != (entry,):
                raise Violation(
                    f"leader completeness: {raft.id} is leader of term {raft.term} with {held} at "
                    f"index {index}, but {entry} was committed at that index in term {term}"
                )

    def lead(self, leader: Raft, disk: PersistedState) -> None:
        """Check what a leader has committed, and what it counts as being on disks."""
        self._commit(leader)
        self._count(leader, disk)

    def _commit(self, leader: Raft) -> None:
        """Check the commit index of a leader (section 5.4.2 of the paper).

        Without this rule a committed entry can be lost, but only if three leaders in a row fail,
        each at the wrong moment (figure 8).
        """
        term = leader.log.term_at(leader.commit)
        if term != leader.term and leader.commit > self._commit_when_elected[leader.term]:
            raise Violation(
                f"commit rule: {leader.id}, the leader of term {leader.term}, committed entry "
                f"{leader.commit} from term {term} before any entry from its own term, so a later "
                "leader can still overwrite that entry"
            )

    def _count(self, leader: Raft, disk: PersistedState) -> None:
        """Check up to where a leader takes its log to be on its own disk and on others."""
        own = leader.durable_index
        if own > leader.log.base_index and disk.term_at(own) != leader.log.term_at(own):
            raise Violation(
                f"acknowledgements: {leader.id}, the leader of term {leader.term}, treats its own "
                f"log as durable up to index {own}, but that entry is not on its disk"
            )
        last = leader.log.last_index
        for node, lag in leader.lags().items():
            term, told = self._acknowledged.get(node, (0, 0))
            if last - lag > (told if term == leader.term else 0) and term <= leader.term:
                raise Violation(
                    f"acknowledgements: {leader.id}, the leader of term {leader.term}, treats the "
                    f"log of {node} as replicated up to index {last - lag}, but {node} last "
                    f"acknowledged index {told} in term {term}"
                )

    def say(
        self,
        node: NodeId,
        disk: PersistedState,
        peer: NodeId,
        message: RaftMessage,
        receiver: Raft | None = None,
    ) -> None:
        """Check a message that a node is about to send; `receiver` is the peer, if it runs."""
        if type(message) is AppendRequest or type(message) is InstallRequest:
            leader = self.leaders.get(message.term)
            if leader != node:
                raise Violation(
                    f"election safety: {node} sent a message as leader of term {message.term}, but "
                    f"the leader of that term is {leader or 'unknown'}"
                )
        disk.say(node, peer, message)
        if (type(message) is AppendReply and message.success) or (
            type(message) is InstallReply and message.offset is None
        ):
            told = message.term, message.index
            self._acknowledged[node] = max(told, self._acknowledged.get(node, told))
            if receiver is not None and receiver.role is _LEADER:
                self._agree(node, disk, receiver, message)

    def _agree(
        self, node: NodeId, disk: PersistedState, leader: Raft, reply: AppendReply | InstallReply
    ) -> None:
        """Check that what a node acknowledges to a leader is what the leader has there."""
        if not reply.term == leader.term == disk.hard_state.term:
            return  # In a newer term the log may have been truncated since.
        own, others = disk.term_at(reply.index), leader.log.term_at(reply.index)
        if own != others and own is not None and others is not None:
            raise Violation(
                f"acknowledgements: {node} acknowledged index {reply.index}, but its entry there "
                f"is from term {own} and the leader's entry is from term {others}"
            )

    def govern(self, raft: Raft, disk: PersistedState) -> None:
        """Check that a node follows the newest configuration in its log."""
        # Two logs that end with the same index and term are equal.
        if disk.newest != (raft.log.last_term, raft.log.last_index):
            return
        if disk.configuration != raft.configuration:
            raise Violation(
                f"configuration safety: {raft.id} uses the configuration {told(raft)}, but the "
                f"newest configuration in its log is {in_words(disk.configuration)}"
            )

    def store(self, node: NodeId, disk: PersistedState, batch: Persist) -> None:
        """Record a batch that a node has stored, and check it against the other logs."""
        disk.write(node, batch)
        # An entry that never reached a disk may be lost, and its index and term used again.
        before = disk.at(batch.first_index - 1)
        if before is not None:
            previous = before.term
        else:
            previous = disk.base.term if batch.first_index == disk.base.index + 1 else -1
        for index, entry in enumerate(batch.entries, batch.first_index):
            fact = (previous, entry.command)
            if previous < 0:
                previous = entry.term  # The entry before it is unknown.
                continue
            _assert_order(node, index, previous, entry.term)
            if self._born.setdefault((index, entry.term), fact) != fact:
                raise Violation(
                    f"log matching: the entry of {node} at index {index} differs from another "
                    f"entry with the same index and term ({entry.term})"
                )
            previous = entry.term

    def find(self, node: NodeId, disk: PersistedState) -> None:
        """Check what a node found on its disk when it started."""
        previous = disk.base.term
        for index, entry in enumerate(disk.entries, disk.base.index + 1):
            _assert_order(node, index, previous, entry.term)
            previous = entry.term
            fact = self._born.get((index, entry.term))
            if fact is not None and fact[1] != entry.command:
                raise Violation(
                    f"log matching: {node} restarted with a different entry at index {index}"
                )

    def apply(self, raft: Raft, applied: int, first: int, entries: Sequence[Entry]) -> list[int]:
        """Check entries that a node applies after index `applied`; return the indexes that are
        new."""
        new = []
        for index, entry in enumerate(entries, first):
            if index != applied + 1:
                raise Violation(
                    f"monotone commit: {raft.id} applied index {index} right after index {applied}"
                )
            applied = index
            if index > len(self.committed):
                self.committed.append((entry, raft.term))
                if entry.is_configuration:
                    self._configurations.commit(index, entry)
                new.append(index)
            elif self.committed[index - 1][0] != entry:
                raise Violation(
                    f"state machine safety: {raft.id} applied {entry} at index {index}, but "
                    f"another node applied {self.committed[index - 1][0]}"
                )
        return new

    def is_there_to_stay(
        self,
        raft: Raft,
        new: Sequence[int],
        disks: Mapping[NodeId, PersistedState],
        known: Iterable[Configuration],
    ) -> None:
        """Check that enough disks have the entries that a node was the first to apply.

        `known` are the configurations of all nodes, for a node that is not the leader.
        """
        if not new:
            return
        # A commit may have started the next step of a membership change at once.
        configurations = (
            [configuration for _, configuration in raft.configurations[-2:]]
            if raft.role is _LEADER
            else list(known)
        )
        for index in new:
            holders = self._holders(index, disks)
            if not any(configuration.has_quorum(holders) for configuration in configurations):
                where = (
                    f"only on the disks of {', '.join(sorted(holders))}"
                    if holders
                    else "on no disk"
                )
                raise Violation(f"durability: entry {index} is committed, but is {where}")
        self._cannot_be_lost(new[-1], holders, disks)

    def _holders(self, index: int, disks: Mapping[NodeId, PersistedState]) -> set[NodeId]:
        entry = self.committed[index - 1][0]
        return {
            node
            for node, disk in disks.items()
            if disk.at(index) == entry
            or disk.snapshot.index >= index
            or disk.hard_state.is_observer  # It cannot vote without its data.
        }

    def _cannot_be_lost(
        self, index: int, holders: set[NodeId], disks: Mapping[NodeId, PersistedState]
    ) -> None:
        newest = {
            node: disk.newest for node, disk in disks.items() if not disk.hard_state.is_observer
        }
        for node, disk in disks.items():
            if node in holders:
                continue
            mine = disk.newest
            voters = {name for name, each in newest.items() if each <= mine}
            if disk.configuration.has_quorum(voters):
                raise Violation(
                    f"leader completeness: entry {index} is committed, but {node} does not have it "
                    f"and could still be elected by {sorted(voters)}"
                )


def _assert_order(node: NodeId, index: int, previous: int, term: int) -> None:
    if term < previous:
        raise Violation(
            f"log matching: the log of {node} has an entry from term {term} at index {index}, "
            f"after an entry from the later term {previous}"
        )
