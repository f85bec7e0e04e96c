"""Checks that elections compare logs as they are (section 5.4.1 of the Raft paper).

A candidate has to name the end of its log, a voter may not have a newer one, and a leader needs the
votes of its own term. Only whom a leader has chosen as its successor may be elected in spite of it.
A mistake here does harm only if the right nodes fail, so the messages themselves are checked.
"""

from collections import defaultdict

from labrys.control.sim.raftkv.invariants.persisted import PersistedState
from labrys.control.sim.raftkv.invariants.violation import Violation
from labrys.node.raft.core import Raft
from labrys.node.raft.messages import NodeId, TimeoutNow, VoteReply, VoteRequest
from labrys.node.raft.server_state import Role


class Elections:
    """The votes of all terms, and whom leaders chose as their successors."""

    def __init__(self) -> None:
        self._votes: defaultdict[tuple[int, NodeId], set[NodeId]] = defaultdict(set)
        """By term and candidate."""
        self._chosen: set[tuple[int, NodeId]] = set()
        """By the term of the leader (section 3.10 of the dissertation)."""

    def note(self, node: NodeId, peer: NodeId, message: TimeoutNow | VoteReply) -> None:
        """Take a message that a node sends."""
        if type(message) is TimeoutNow:
            self._chosen.add((message.term, peer))
        elif type(message) is VoteReply and message.granted and not message.pre:
            self._votes[message.term, peer].add(node)

    def check_successor(self, node: NodeId, request: VoteRequest) -> None:
        """Check a node that asks for votes as the successor of a leader."""
        if request.is_transfer and (request.term - 1, node) not in self._chosen:
            raise Violation(
                f"election safety: {node} requests votes in term {request.term} as the target of a "
                f"leadership transfer, but the leader of term {request.term - 1} did not transfer "
                "leadership to it"
            )

    def check_leader(self, raft: Raft) -> None:
        """Check a node that has just been elected."""
        votes = {raft.id} | self._votes[raft.term, raft.id]
        if not raft.configuration.has_quorum(votes):
            raise Violation(
                f"election safety: {raft.id} became leader of term {raft.term} without a majority; "
                f"only {', '.join(sorted(votes))} voted for it"
            )


def check_request(raft: Raft, disk: PersistedState, request: VoteRequest) -> None:
    """Check what a node that asks for votes says of its log."""
    if request.pre or raft.role is not Role.CANDIDATE or raft.term != request.term:
        return  # It may have followed a leader since, and its log may have changed.
    if (request.last_term, request.last_index) != disk.newest:
        raise Violation(
            f"election safety: {raft.id} claims in a vote request that its log ends at index "
            f"{request.last_index} (term {request.last_term}), but its log ends {_told(disk)}"
        )


def check_vote(
    raft: Raft, disk: PersistedState, reply: VoteReply, candidate: Raft, its_disk: PersistedState
) -> None:
    """Check a vote that a node gives."""
    if reply.pre or raft.leader is not None or candidate.role is not Role.CANDIDATE:
        return  # One of them may have followed a leader since, and its log may have changed.
    if reply.term == raft.term == candidate.term and disk.newest > its_disk.newest:
        raise Violation(
            f"election safety: {raft.id}, whose log ends {_told(disk)}, voted for {candidate.id}, "
            f"whose log is older and ends {_told(its_disk)}"
        )


def _told(disk: PersistedState) -> str:
    term, index = disk.newest
    return f"at index {index} (term {term})"
