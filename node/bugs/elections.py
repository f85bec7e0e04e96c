"""Faults in how leaders come to lead, and stop."""

from collections.abc import Sequence

import msgspec

from labrys.node.bugs.unchecked import UncheckedRaft, WithoutPreVote
from labrys.node.bugs.variant import variant
from labrys.node.raft.effects import Effects, Persist
from labrys.node.raft.messages import AppendRequest, HardState, NodeId, VoteReply
from labrys.node.raft.server_state import Role
from labrys.node.storage.durable_log import Received, Storage


class ForgetVote(Storage):
    """Does not persist its term and vote, only the fact that it is no longer an observer.

    After a restart, the node votes twice in one term or follows an outdated leader. Pre-vote and
    leader stickiness are disabled, because they would hide much of this.

    Seen in: PySyncObj, whose journal holds neither term nor vote.
    Seen by: raft (persisted state, decreasing terms, election safety)
    """

    def write(self, batches: Sequence[Persist]) -> list[Received]:
        return super().write([_without_vote(batch) for batch in batches])


def _without_vote(batch: Persist) -> Persist:
    state = batch.hard_state
    kept = HardState(is_observer=state.is_observer) if state is not None else None
    return msgspec.structs.replace(batch, hard_state=kept)


class VoteTwice(UncheckedRaft):
    """Votes for every candidate that asks, even for a second one in the same term.

    Seen in: the suspected cause of two leaders in one term in Jepsen's runs of dqlite
    (canonical/raft #386).
    Seen by: raft (election safety, persisted state)
    """

    def _may_vote_for(self, candidate: NodeId) -> bool:
        return True


class VoteBeforeDisk(UncheckedRaft):
    """Grants a vote before it is on disk, so a node that is killed in between can vote again.

    Seen in: a general class of bugs, and a milder form of PySyncObj's, whose votes never reach the
    disk.
    Seen by: raft (persisted state)
    """

    def effects(self) -> Effects:
        return sent_early(super().effects(), VoteReply)


def sent_early(effects: Effects, kind: type) -> Effects:
    """The effects with the messages of one kind among those that wait for no disk."""
    early = tuple(each for each in effects.messages if isinstance(each[1], kind))
    rest = tuple(each for each in effects.messages if not isinstance(each[1], kind))
    return msgspec.structs.replace(effects, eager=effects.eager + early, messages=rest)


class AnyLogWins(UncheckedRaft):
    """Votes for a candidate without checking its log.

    Seen in: a general class of bugs; it violates section 5.4.1 of the Raft paper.
    Seen by: raft (leader completeness)
    """

    def _is_up_to_date(self, last_index: int, last_term: int) -> bool:
        return True


class LeadAfterStepDown(WithoutPreVote):
    """Becomes leader once it has enough votes, even if it is no longer a candidate.

    Votes from one term then make it the leader of a later term. Pre-vote is disabled.

    Seen in: goraft, whose becomeLeader does not check whether it is still a candidate.
    Seen by: raft (election safety, persisted state)
    """

    def _become_follower(self, term: int, leader: NodeId | None) -> None:
        votes = set(self._votes) if self.role is Role.CANDIDATE else set()
        super()._become_follower(term, leader)
        self._votes |= votes

    def _on_vote_reply(self, sender: NodeId, reply: VoteReply) -> None:
        if self.role is Role.FOLLOWER and self._votes and reply.granted and not reply.pre:
            self._votes.add(sender)
            if self.configuration.has_quorum(self._votes):
                self.role = Role.CANDIDATE
                self._become_leader()
        else:
            super()._on_vote_reply(sender, reply)


class SpeakAfterStepDown(UncheckedRaft):
    """After being deposed, sends one more round of entries as the leader of the new term.

    Followers accept them and overwrite the real leader's entries.

    Seen in: goraft, whose heartbeat does not check the role again.
    Seen by: raft (election safety)
    """

    def _become_follower(self, term: int, leader: NodeId | None) -> None:
        followers = list(self._leadership.progress.items()) if self._leadership else []
        super()._become_follower(term, leader)
        for peer, follower in followers:
            previous = max(follower.match_index, self.log.base_index)
            held = self.log.term_at(previous)
            if held is not None:
                entries = self.log.since(previous + 1, self.config.batch_count_max)
                request = AppendRequest(term, previous, held, entries, self.commit, self.round)
                self.outbox.eager.append((peer, request))


class CountLateVotes(WithoutPreVote):
    """Counts a vote without checking which election it belongs to.

    A late vote from an earlier term can elect a leader, although the majority may have voted for
    another node in this term.

    Seen in: goraft, which does not compare the term of the answer.
    Seen by: raft (election safety)
    """

    def _on_vote_reply(self, sender: NodeId, reply: VoteReply) -> None:
        if reply.granted and not reply.pre:
            reply = VoteReply(self.term, granted=True, pre=False)
        super()._on_vote_reply(sender, reply)


BUGS = {
    "forget-vote": variant(
        "term and vote are lost on restart, and pre-vote is disabled",
        ForgetVote,
        WithoutPreVote,
    ),
    "vote-twice": variant("a node votes for two candidates in the same term", VoteTwice),
    "vote-before-disk": variant("a vote is granted before it is saved to disk", VoteBeforeDisk),
    "any-log-wins": variant("a vote is granted without checking the candidate's log", AnyLogWins),
    "lead-after-step-down": variant(
        "a node that is no longer a candidate becomes leader", LeadAfterStepDown
    ),
    "speak-after-step-down": variant(
        "a deposed leader sends one more round of entries as leader of the new term",
        SpeakAfterStepDown,
    ),
    "count-late-votes": variant(
        "a candidate counts a stale vote from an earlier election", CountLateVotes
    ),
}
