"""Votes are checked by the logs on the disks."""

from types import SimpleNamespace
from typing import Any

import pytest

from labrys.control.sim.raftkv.invariants.elections import Elections, check_request, check_vote
from labrys.control.sim.raftkv.invariants.violation import Violation
from labrys.node.raft.configuration import Configuration
from labrys.node.raft.messages import TimeoutNow, VoteReply, VoteRequest
from labrys.node.raft.server_state import Role


def raft(name: str, role: Role = Role.FOLLOWER, term: int = 5, leader: str | None = None) -> Any:
    return SimpleNamespace(id=name, role=role, term=term, leader=leader)


def disk(term: int, index: int) -> Any:
    return SimpleNamespace(newest=(term, index))


CANDIDATE = raft("n2", Role.CANDIDATE)


def test_a_candidate_names_the_end_of_its_log() -> None:
    request = VoteRequest(5, 10, 0, False, False)
    with pytest.raises(
        Violation, match=r"index 10 \(term 0\), but its log ends at index 10 \(term 4\)"
    ):
        check_request(CANDIDATE, disk(4, 10), request)
    check_request(CANDIDATE, disk(0, 10), request)
    # Since a late request was written, its sender may have followed a leader.
    check_request(raft("n2", term=5), disk(4, 10), request)
    check_request(raft("n2", Role.CANDIDATE, term=6), disk(4, 10), request)


@pytest.mark.parametrize(
    ("voters", "candidates", "is_right"),
    [((4, 10), (4, 10), True), ((4, 11), (4, 10), False), ((4, 9), (3, 12), False)],
)
def test_nobody_votes_for_a_log_that_is_older(
    voters: tuple[int, int], candidates: tuple[int, int], is_right: bool
) -> None:
    vote = VoteReply(5, True, pre=False)
    voter, theirs, its = raft("n1"), disk(*voters), disk(*candidates)
    if is_right:
        check_vote(voter, theirs, vote, CANDIDATE, its)
        return
    with pytest.raises(Violation, match=r"n1, whose log ends .* voted for n2"):
        check_vote(voter, theirs, vote, CANDIDATE, its)
    # It has heard a leader since it decided, and its log has grown.
    check_vote(raft("n1", leader="n3"), theirs, vote, CANDIDATE, its)
    check_vote(voter, theirs, vote, raft("n2", Role.CANDIDATE, term=6), its)


def test_only_whom_the_leader_chose_is_elected_in_spite_of_it() -> None:
    elections = Elections()
    elections.note("n1", "n2", TimeoutNow(4))
    elections.check_successor("n2", VoteRequest(5, 10, 4, False, True))
    elections.check_successor("n3", VoteRequest(5, 10, 4, False, False))
    for node, term in (("n3", 5), ("n2", 6)):
        with pytest.raises(Violation, match=f"{node} requests votes in term {term} as the target"):
            elections.check_successor(node, VoteRequest(term, 10, 4, False, True))


def test_a_leader_has_the_votes_of_its_own_term() -> None:
    leader = raft("n2", Role.LEADER)
    leader.configuration = Configuration(("n1", "n2", "n3"))
    elections = Elections()
    for vote in (VoteReply(4, True, pre=False), VoteReply(5, True, pre=True)):
        elections.note("n1", "n2", vote)
    elections.note("n3", "n2", VoteReply(5, False, pre=False))
    with pytest.raises(Violation, match=r"n2 became leader of term 5 .* only n2 voted"):
        elections.check_leader(leader)
    elections.note("n3", "n2", VoteReply(5, True, pre=False))
    elections.check_leader(leader)
