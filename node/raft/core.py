"""Raft as a pure state machine: messages, ticks and proposals in, `Effects` out.

The problem. A node must never say what its disk does not know yet: a vote that is granted and then
forgotten elects two leaders, an entry that is acknowledged and then lost was never replicated.
And it should say as much as possible per disk write, because a write that is flushed costs more
than everything else together.

The idea. Inputs (`tick`, `step`, `propose`, `read`, `persisted`, ...) only change the state in
memory. `effects()` then hands out everything that follows from all inputs since the last call: one
batch for the disk and the messages that wait for it. Calling it once after a burst of inputs is
group commit. The class has no clock, socket, file or randomness of its own, so the same code runs
in the server and, thousands of times a second, in the tests.

Where to find the parts of the paper's figure 2:
- state on all servers: `server_state`; on leaders: `leadership`, with `progress` for each follower
- RequestVote: `Raft._on_vote_request`; AppendEntries: `Raft._on_append_request`
- rules for followers and candidates: `Raft`; for leaders: `leadership`

The rules that carry safety here, with the place that keeps each:
- one vote per term, remembered across crashes: `_on_vote_request`, `Effects.messages` (5.2)
- a vote only for a log at least as new as one's own: `_is_up_to_date` (5.4.1)
- a follower commits only up to the last entry of the leader's message: `_on_append_request` (5.3)
- the log is cut only at a real conflict, so late messages remove nothing: `_append_entries` (5.3)
- a node that lost its data takes no part before it knows what it forgot: `recovery`

"Section n" means the Raft paper (extended version), "dissertation n" Ongaro's thesis.
"""

import random
from collections.abc import Mapping, Sequence
from typing import ClassVar, Final

from labrys.node.errors import Rejected
from labrys.node.probes import Probe
from labrys.node.raft.config import Config
from labrys.node.raft.effects import Effects, Restored, SnapshotMeta
from labrys.node.raft.incoming import IncomingSnapshot
from labrys.node.raft.leadership import Leadership
from labrys.node.raft.messages import (
    AppendReply,
    AppendRequest,
    Entry,
    InstallReply,
    InstallRequest,
    NodeId,
    RaftMessage,
    ReadReply,
    ReadRequest,
    RecallReply,
    RecallRequest,
    TimeoutNow,
    VoteReply,
    VoteRequest,
)
from labrys.node.raft.progress import Progress, State
from labrys.node.raft.reads import FollowerReads
from labrys.node.raft.recovery import Recovery
from labrys.node.raft.server_state import Role, ServerState

# Before Python 3.12 it takes long to look a member up in its class.
_FOLLOWER: Final = Role.FOLLOWER
_PRE_CANDIDATE: Final = Role.PRE_CANDIDATE
_CANDIDATE: Final = Role.CANDIDATE
_LEADER: Final = Role.LEADER


class Raft(ServerState):
    """One member of a cluster. Times are milliseconds on any clock that does not run backwards.

    Seams, overridden by seeded bugs and mutants to break one rule each: `leadership_type` and, of
    the methods, `read`, `persisted`, `effects`, `_take_reads`, `_become_follower`,
    `_start_pre_vote`, `_hears_a_leader`, `_is_up_to_date`, `_may_vote_for`, `_on_vote_reply`,
    `_on_append_request` and `_append_entries`; see also `ServerState` and `Leadership`.
    """

    leadership_type: ClassVar[type[Leadership]] = Leadership

    def __init__(self, config: Config, restored: Restored, rng: random.Random, now_ms: int) -> None:
        """A follower that knows what `restored` says: a first start or a restart."""
        super().__init__(config, restored, now_ms)
        hard_state = restored.hard_state
        self._rng = rng
        self._leadership: Leadership | None = None
        """There as long as this server leads."""
        # Before a restart this node may have answered a leader, whose lease depends on that.
        self._leader_heard_ms: int | None = now_ms if hard_state.term else None
        self._votes: set[NodeId] = set()
        """Who supports this candidate."""
        self._recovery = Recovery(rng.getrandbits(62), now_ms) if hard_state.is_observer else None
        self._reset_election_timer()
        self._follower_reads = FollowerReads(rng.getrandbits(61))
        """Reads of this node's own clients that need an index from the leader."""
        self._incoming: IncomingSnapshot | None = None

    # ---- facts for others ---------------------------------------------------------------------

    @property
    def is_observer(self) -> bool:
        """Whether this node takes no part yet because it has no data; see `recovery`."""
        return self._recovery is not None

    @property
    def is_transferring(self) -> bool:
        """Whether this leader is transferring its leadership and takes no proposals."""
        return self._leadership is not None and self._leadership.transfer is not None

    @property
    def is_streaming(self) -> bool:
        """Whether this leader is sending its snapshot; a newer one would start over."""
        return self._leadership is not None and any(
            peer.state is State.SNAPSHOT for peer in self._leadership.progress.values()
        )

    @property
    def uncommitted_bytes(self) -> int:
        """As leader, the length of the accepted commands that are not committed yet; else 0."""
        return self._leadership.uncommitted_bytes if self._leadership is not None else 0

    @property
    def durable_index(self) -> int:
        """As leader, up to where the log counts as being on its own disk; else 0."""
        return self._leadership.durable_index if self._leadership is not None else 0

    def lags(self) -> dict[NodeId, int]:
        """As leader, how many entries each other member has not confirmed; else nothing."""
        if self._leadership is None:
            return {}
        last = self.log.last_index
        return {node: last - peer.match_index for node, peer in self._leadership.progress.items()}

    @property
    def deadline_ms(self) -> int:
        """When `tick` has something to do next; it may move later without notice."""
        if self._leadership is not None:
            return self._leadership.heartbeat_due_ms
        if self._recovery is not None:
            return self._recovery.request_due_ms
        return self._election_due_ms

    @property
    def is_ready(self) -> bool:
        """Whether clients are served: a leader is known and, if it is this node, knows what is
        committed."""
        if self._leadership is not None:
            return self.commit >= self._leadership.term_start
        return self.leader is not None

    def has_lease(self, now_ms: int) -> bool:
        """Whether this is the leader and no other can have been elected at `now_ms`."""
        return self._leadership is not None and self._leadership.has_lease(now_ms)

    # ---- inputs -------------------------------------------------------------------------------

    def tick(self, now_ms: int) -> None:
        """Let time pass: campaign, send heartbeats, step down without a quorum."""
        self._advance_clock(now_ms)
        if self._recovery is not None:
            self._ask_for_recovery(self._recovery)
        if self._leadership is not None:
            self._leadership.tick()
            if self._leadership.has_lost_quorum():
                self.reach(Probe.QUORUM_LOST)
                self._become_follower(self.term, None)
            return
        self._follower_reads.ask_again(now_ms - self.config.election_timeout_ms)
        if now_ms >= self._election_due_ms:
            if self._may_campaign():
                self._start_pre_vote()
            else:
                self.leader = None  # It is silent; this node can only wait for another.
                self._reset_election_timer()

    def step(self, sender: NodeId, message: RaftMessage, now_ms: int) -> bool:
        """Take in one message; whether something may follow from it, for `effects` to hand out.

        The sender may be outside the configuration: a newer one may name it (dissertation 4.2.2).
        """
        self._advance_clock(now_ms)
        if type(message) is RecallRequest:
            self._on_recovery_request(sender, message)
            return True
        if type(message) is RecallReply:
            self._on_recovery_reply(sender, message)
            return True
        if self._recovery is not None and self._recovery.floor is None:
            return False  # It does not know yet which votes it gave.
        if type(message) is VoteRequest:
            self._on_vote_request(sender, message)  # it alone decides to believe the term
            return True
        if message.term > self.term and not _is_pre_vote(message):
            self._become_follower(message.term, None)
        if type(message) is AppendRequest:
            self._on_append_request(sender, message)
        elif type(message) is AppendReply:
            return self._leadership is None or self._leadership.on_append_reply(sender, message)
        elif type(message) is ReadRequest:
            if self._leadership is not None:
                self._leadership.reads.add((sender, message.batch))
        elif type(message) is ReadReply:
            for read_id in self._follower_reads.answered(message.batch):
                self.confirmed_reads.append((message.index, read_id))
        elif type(message) is VoteReply:
            self._on_vote_reply(sender, message)
        elif type(message) is InstallRequest:
            self._on_install_request(sender, message)
        elif type(message) is InstallReply:
            if self._leadership is not None:
                self._leadership.on_install_reply(sender, message)
        elif type(message) is TimeoutNow:
            self._on_timeout_now(message)
        return True

    def propose(self, command: bytes) -> int | None:
        """Append a command as leader: its index, to be watched in `committed`, else None."""
        return self.propose_all((command,))

    def propose_all(self, commands: Sequence[bytes]) -> int | None:
        """Append commands at consecutive indexes: the first index; None if not accepted here."""
        leadership = self._leadership
        if leadership is None or leadership.transfer is not None:
            return None
        first = self.log.last_index + 1
        term = self.term
        leadership.append([Entry(term, command) for command in commands])
        return first

    def read(self, read_id: int, now_ms: int, *, lease: bool = False) -> bool:
        """Ask for a linearizable read; False when no leader is known here.

        The id comes back in `Effects.reads` once this node's state may answer it, also after a
        change of leader, or never while there is none. With `lease` a leader whose lease holds at
        `now_ms` answers without a round of heartbeats; on other nodes it changes nothing.
        """
        leadership = self._leadership
        if leadership is None:
            if self.leader is None:
                return False
            self._follower_reads.add(read_id)
            return True
        if lease and self.has_lease(now_ms):
            self.reach(Probe.LEASE_READ)
            self.confirmed_reads.append((self.commit, read_id))
            return True
        if lease:
            self.reach(Probe.LEASE_REFUSED)
        if self.commit < leadership.term_start:
            self.reach(Probe.READ_BEFORE_FIRST_COMMIT)
        leadership.reads.add(read_id)
        return True

    def persisted(self, term: int, last_index: int) -> None:
        """A batch is on disk. Only the leader of that same term may count it as its own copy.

        In any other term the entry at `last_index` may have been replaced meanwhile, and the
        leader would count an entry that its disk does not hold.
        """
        if term < self.term:
            self.reach(Probe.DISK_LATE_FOR_TERM)
            return
        if self.role is _CANDIDATE:
            self._lead_if_elected()
        if self._leadership is not None:
            self._leadership.persisted(last_index)

    def unreachable(self, peer: NodeId) -> None:
        """A link to the peer broke or a message to it was dropped: what is under way is lost."""
        if self._leadership is not None and peer in self._leadership.progress:
            self._leadership.progress[peer].lost()

    def transfer(self, target: NodeId | None) -> None:
        """Begin to transfer the leadership to `target`, or to the voter with the longest log.

        Until it is done, or an election timeout is over, nothing is accepted. Raises Rejected.
        """
        self._leading().transfer_to(target)

    def reconfigure(
        self,
        voters: Sequence[NodeId],
        learners: Sequence[NodeId],
        addresses: Mapping[NodeId, str],
    ) -> None:
        """Begin to change the members to these; raises Rejected. `configuration` shows how far it
        got.

        A change is accepted only when the one before is committed, and only by a leader that has
        committed an entry of its own term (Ongaro's correction of 2015 to dissertation 4.1: else
        two leaders could change the same old configuration, to disjoint majorities).
        """
        self._leading().reconfigure(voters, learners, addresses)

    def _leading(self) -> Leadership:
        if self._leadership is None:
            raise Rejected("no-leader", f"{self.id} does not lead; ask the leader {self.leader}")
        return self._leadership

    # ---- effects ------------------------------------------------------------------------------

    def effects(self) -> Effects:
        """Everything that follows from the inputs since the last call; see `Effects`."""
        outbox = self.outbox
        if self._leadership is not None:
            if not self._leadership.lead():
                self._become_follower(self.term, None)
        elif self.leader is not None:
            batch = self._follower_reads.ask(self.now_ms)
            if batch is not None:
                outbox.eager.append((self.leader, ReadRequest(self.term, batch)))
        first = self.applied + 1
        committed = self._take_committed() if self.commit > self.applied else ()
        persist = outbox.take_persist(self.term, self.vote, self._recovery is not None, self.log)
        messages = outbox.take_messages()
        eager = outbox.take_eager()
        reads = self._take_reads() if self.confirmed_reads else ()
        return Effects(eager, persist, messages, first, committed, reads)

    def _take_committed(self) -> tuple[Entry, ...]:
        config = self.config
        count = min(self.commit - self.applied, config.apply_count_max)
        committed, size_bytes = self.log.batch(self.applied + 1, count, config.apply_bytes_max)
        self.applied += len(committed)
        if self.applied < self.commit:
            self.reach(Probe.APPLIES_IN_PARTS)
        if self._leadership is not None:
            self._leadership.note_applied(size_bytes)
        return committed

    def _take_reads(self) -> tuple[int, ...]:
        ready = []
        while self.confirmed_reads and self.confirmed_reads[0][0] <= self.applied:
            ready.append(self.confirmed_reads.popleft()[1])
        if self.confirmed_reads:
            self.reach(Probe.READ_BEFORE_APPLIED)
        return tuple(ready)

    # ---- elections (section 5.2) --------------------------------------------------------------

    def _advance_clock(self, now_ms: int) -> None:
        assert now_ms >= self.now_ms, f"time ran back: {self.now_ms} -> {now_ms}"
        self.now_ms = now_ms

    def _reset_election_timer(self) -> None:
        # Randomised, so that split votes are rare and do not repeat.
        least = self.config.election_timeout_ms
        self._election_due_ms = self.now_ms + least + self._rng.randrange(least)

    def _become_follower(self, term: int, leader: NodeId | None) -> None:
        assert term >= self.term, f"term moved back: {self.term} -> {term}"
        if self.role is _FOLLOWER and term == self.term and leader == self.leader:
            return
        if term > self.term:
            self.term = term
            self.vote = None
        if self.role is not _FOLLOWER:
            self.role = _FOLLOWER
            self._reset_election_timer()
        self.leader = leader
        self._votes.clear()
        leadership, self._leadership = self._leadership, None
        if leadership is not None:
            if self.commit < self.log.last_index:
                self.reach(Probe.DEPOSED_WITH_UNCOMMITTED)
            for ticket in leadership.reads.take_all():
                self.reach(Probe.READ_OUTLIVED_OFFICE)
                if isinstance(ticket, int):  # A follower asks again by itself.
                    self._follower_reads.add(ticket)

    def _may_campaign(self) -> bool:
        if self._recovery is not None:
            return False
        # Dissertation 4.2.2: a voter that is being removed still campaigns until that is committed,
        # because it may be the only one whose log can win.
        for index, configuration in reversed(self.configurations):
            if configuration.is_voter(self.id):
                if configuration is not self.configuration:
                    self.reach(Probe.VOTED_OUT_CAMPAIGNS)
                return True
            if index <= self.commit:
                break
        return False

    def _start_pre_vote(self) -> None:
        # Dissertation 9.6: ask first, so that a node that was cut off does not come back with a
        # high term and depose a leader that all others hear.
        self.role = _PRE_CANDIDATE
        self._request_votes(self.term + 1, pre=True)
        if self.configuration.has_quorum(self._votes):
            self._start_election()

    def _start_election(self, *, is_transfer: bool = False) -> None:
        self.role = _CANDIDATE
        self.term += 1
        self.vote = self.id
        # A single voter is elected in `persisted`, when its own vote cannot be forgotten any more.
        self._request_votes(self.term, pre=False, is_transfer=is_transfer)

    def _request_votes(self, term: int, *, pre: bool, is_transfer: bool = False) -> None:
        self.leader = None
        self._votes = {self.id}
        self._reset_election_timer()
        request = VoteRequest(term, self.log.last_index, self.log.last_term, pre, is_transfer)
        self.outbox.messages.extend((peer, request) for peer in self._other_voters())

    def _other_voters(self) -> list[NodeId]:
        configuration = self.configuration
        return [n for n in configuration.members if configuration.is_voter(n) and n != self.id]

    def _on_vote_request(self, sender: NodeId, request: VoteRequest) -> None:
        if self._recovery is not None:
            return
        if self._hears_a_leader() and not request.is_transfer:
            self.reach(Probe.VOTE_REFUSED_LIVE_LEADER)
            return  # Dissertation 4.2.3: a leader that is heard cannot be deposed.
        up_to_date = self._is_up_to_date(request.last_index, request.last_term)
        if not up_to_date:
            self.reach(Probe.VOTE_REFUSED_OLD_LOG)
        if request.pre:
            granted = up_to_date and request.term > self.term
            term = request.term if granted else self.term
            self.outbox.messages.append((sender, VoteReply(term, granted, pre=True)))
            return
        if request.term > self.term:
            self._become_follower(request.term, None)
        granted = up_to_date and request.term == self.term and self._may_vote_for(sender)
        if granted:
            self.vote = sender
            self._reset_election_timer()
        elif up_to_date and request.term == self.term:
            self.reach(Probe.VOTE_REFUSED_SECOND)
        self.outbox.messages.append((sender, VoteReply(self.term, granted, pre=False)))

    def _hears_a_leader(self) -> bool:
        if self.role is _LEADER:
            return True
        # By the clock alone, whatever became of that leader: its lease depends on it.
        heard_ms = self._leader_heard_ms
        return heard_ms is not None and self.now_ms - heard_ms < self.config.election_timeout_ms

    def _is_up_to_date(self, last_index: int, last_term: int) -> bool:
        # Section 5.4.1: the later last term wins, in the same term the longer log.
        return (last_term, last_index) >= (self.log.last_term, self.log.last_index)

    def _may_vote_for(self, candidate: NodeId) -> bool:
        return self.vote is None or self.vote == candidate

    def _on_vote_reply(self, sender: NodeId, reply: VoteReply) -> None:
        # A vote counts only in the very campaign it was given to: same kind, same term.
        campaign = (_PRE_CANDIDATE, self.term + 1) if reply.pre else (_CANDIDATE, self.term)
        if not reply.granted or (self.role, reply.term) != campaign:
            if reply.granted and reply.term < self.term:
                self.reach(Probe.LATE_VOTE)
            return
        self._votes.add(sender)
        if not reply.pre:
            self._lead_if_elected()
        elif self.configuration.has_quorum(self._votes):
            self._start_election()

    def _on_timeout_now(self, message: TimeoutNow) -> None:
        # Dissertation 3.10: the leader chose this node as its successor, so no pre-vote is needed.
        if message.term == self.term and self.role is _FOLLOWER and self._may_campaign():
            self._start_election(is_transfer=True)

    def _lead_if_elected(self) -> None:
        if self.configuration.has_quorum(self._votes):
            self._become_leader()

    def _become_leader(self) -> None:
        assert self.role is _CANDIDATE, f"{self.role} cannot become leader of {self.term}"
        if self.configuration.is_joint or self.configuration.target:
            self.reach(Probe.OFFICE_DURING_CHANGE)
        self.role = _LEADER
        self.leader = self.id
        self._leadership = leadership = self.leadership_type(self)
        for read_id in self._follower_reads.take_all():
            leadership.reads.add(read_id)
        leadership.open_term()

    # ---- log replication, the follower's side (section 5.3) -----------------------------------

    def _on_append_request(self, sender: NodeId, request: AppendRequest) -> None:
        if request.term < self.term:
            self.reach(Probe.APPEND_OF_OLDER_TERM)
            self._answer_older_term(sender)
            return
        self._hear_leader(sender, request.term)
        previous, entries = request.prev_index, request.entries
        last_new_index = previous + len(entries)
        behind = self.log.base_index - previous
        if behind > 0:
            # What the snapshot covers is committed, so it is what the leader has there.
            self.reach(Probe.APPEND_BEFORE_SNAPSHOT)
            previous, entries = self.log.base_index, entries[behind:]
        elif self.log.term_at(previous) != request.prev_term:
            self.outbox.messages.append((sender, self._conflict(request)))
            return
        if entries:
            self._append_entries(previous, entries)
        # Figure 2: "index of last new entry". What follows it in our log may come from an older
        # leader, however far the new leader has committed.
        commit = request.commit
        if last_new_index < commit:
            if last_new_index < self.log.last_index:
                self.reach(Probe.COMMIT_HELD_BACK)
            commit = last_new_index
        self.commit_to(commit)
        reply = AppendReply(self.term, request.round, success=True, index=last_new_index)
        self.outbox.messages.append((sender, reply))

    def _answer_older_term(self, sender: NodeId) -> None:
        # Our term makes the deposed leader step down (section 5.1). The reply must say no more:
        # the request may be so late that its sender leads again, in the very term of this reply.
        reply = AppendReply(self.term, 0, success=False, index=0)
        self.outbox.messages.append((sender, reply))

    def _hear_leader(self, sender: NodeId, term: int) -> None:
        if self.role is _LEADER:
            self.violated(f"{sender} and {self.id} both lead term {self.term}")
        self._become_follower(term, sender)
        self._leader_heard_ms = self.now_ms
        self._reset_election_timer()

    def _conflict(self, request: AppendRequest) -> AppendReply:
        index = request.prev_index
        term = self.log.term_at(index)
        if term is not None:
            self.reach(Probe.CONFLICT_OF_TERMS)
        hint = self.log.last_index + 1 if term is None else self.log.first_index_of(term)
        return AppendReply(self.term, request.round, False, index, hint, term or 0)

    def _append_entries(self, prev_index: int, entries: Sequence[Entry]) -> None:
        # An entry that is there already stays, and so does what follows it; only a different term
        # at the same index shows that the rest of our log must go.
        known = 0
        held = self.log.last_index - prev_index
        both = min(held, len(entries))
        while known < both:
            index = prev_index + 1 + known
            if self.log.term_at(index) != entries[known].term:
                if index <= self.commit:
                    self.violated(
                        f"{self.id} would truncate committed entry {index} (commit index "
                        f"{self.commit})"
                    )
                self.truncate_log(index)
                break
            known += 1
        if known < len(entries):
            self.extend_log(entries[known:] if known else entries)
        elif known < held:
            self.reach(Probe.LATE_APPEND_KEPT_TAIL)
        self._end_recovery_if_complete()

    # ---- snapshots, the follower's side (section 7) -------------------------------------------

    def compact(self, meta: SnapshotMeta) -> None:
        """Drop the log before a snapshot that is on this node's disk, except for a short tail."""
        if self._incoming is not None and meta.index > self.snapshot.index:
            self.reach(Probe.SNAPSHOT_WHILE_RECEIVING)
        super().compact(meta)

    def _on_install_request(self, sender: NodeId, request: InstallRequest) -> None:
        if request.term < self.term:
            self._answer_older_term(sender)
            return
        self._hear_leader(sender, request.term)
        if request.index <= self.commit:
            self._answer_install(sender, request, None)
            return
        incoming = self._incoming
        if incoming is not None and incoming.is_complete:
            return  # It is being checked: `installed` or `refuse_install` will answer.
        if incoming is None or not incoming.includes(sender, request):
            if incoming is not None:
                self.reach(Probe.SNAPSHOT_BEGUN_ANEW)
            incoming = self._incoming = IncomingSnapshot(sender, request)
        if incoming.take(request):
            if request.offset:
                self.reach(Probe.SNAPSHOT_IN_CHUNKS)
            self.outbox.chunks.append(request)
        if not incoming.is_complete:
            self._answer_install(sender, request, incoming.offset)

    def _answer_install(self, leader: NodeId, request: InstallRequest, offset: int | None) -> None:
        reply = InstallReply(self.term, request.round, request.index, offset)
        self.outbox.messages.append((leader, reply))

    def installed(self, meta: SnapshotMeta) -> bool:
        """A snapshot from a leader is on this node's disk.

        True: the caller replaces its state by it before it takes the next effects. False: this
        node has got further in the meantime and keeps what it has.
        """
        incoming, self._incoming = self._incoming, None
        if incoming is not None:
            reply = InstallReply(self.term, 0, meta.index, None)
            self.outbox.messages.append((incoming.leader, reply))
        if meta.index <= self.commit:
            self.reach(Probe.SNAPSHOT_OUTRUN)
            return False
        self.restart_from(meta)
        self._end_recovery_if_complete()
        return True

    def refuse_install(self, index: int) -> None:
        """The snapshot that was received is corrupt: ask for it again, from its beginning."""
        if self._incoming is not None and self._incoming.index == index:
            reply = InstallReply(self.term, 0, index, 0)
            self.outbox.messages.append((self._incoming.leader, reply))
            self._incoming = None

    # ---- a node without data (see `recovery`) -------------------------------------------------

    def _ask_for_recovery(self, recovery: Recovery) -> None:
        if self.now_ms < recovery.request_due_ms:
            return
        recovery.request_due_ms = self.now_ms + self.config.heartbeat_ms
        if recovery.floor is None:
            request = RecallRequest(recovery.nonce)
            missing = recovery.missing(self._other_voters())
            self.outbox.messages.extend((peer, request) for peer in missing)

    def _on_recovery_request(self, sender: NodeId, request: RecallRequest) -> None:
        # Votes and acknowledgements that the sender gave before it lost its data are void.
        self._votes.discard(sender)
        progress = self._leadership.progress if self._leadership is not None else {}
        if sender in progress:
            if progress[sender].match_index:
                self.reach(Probe.ACKNOWLEDGEMENTS_FORGOTTEN)
            progress[sender] = Progress(self.log.last_index + 1, self.now_ms)
        is_blank = self._recovery is not None and not (self.term or self.log.last_index)
        reply = RecallReply(
            request.nonce, self.term, self.log.last_index, self.log.last_term, is_blank
        )
        self.outbox.messages.append((sender, reply))

    def _on_recovery_reply(self, sender: NodeId, reply: RecallReply) -> None:
        recovery = self._recovery
        if recovery is None or recovery.floor is not None:
            return
        recovery.receive(sender, reply)
        if self.config.may_found and recovery.is_new_cluster(self.id, self.configuration):
            self._recovery = None
            self._reset_election_timer()
            return
        floor = recovery.conclude(self._other_voters())
        if floor is not None:
            self._become_follower(max(floor.term, self.term), None)
            self.vote = self.id  # In that term it may have voted already: no other gets its vote.
            self._end_recovery_if_complete()

    def _end_recovery_if_complete(self) -> None:
        recovery = self._recovery
        if recovery is not None and recovery.is_complete(self.log.last_term, self.log.last_index):
            self.reach(Probe.OBSERVER_CAUGHT_UP)
            self._recovery = None
            self._reset_election_timer()


def _is_pre_vote(message: RaftMessage) -> bool:
    """Whether it grants a pre-vote: its term has not begun, so no node is in it yet."""
    return type(message) is VoteReply and message.pre and message.granted
