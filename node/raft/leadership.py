"""What a leader does in its term: replicate its log, commit, confirm reads, change the members.

`Raft` makes a `Leadership` when it wins an election and drops it when it steps down, so nothing of
one term can leak into another. Inputs change it at once; `lead` then writes what is due to each
follower, once for everything that came in since the last call.

- The leader never removes entries of its own log; followers get what they lack (`_write_to`, 5.3).
- An entry is committed when a quorum has it on disk, the leader's own disk included, and only
  through an entry of this term (`_may_commit`, 5.4.2).
- Replies count only in the term they were given in (`on_append_reply`).
- A read is answered after a quorum has answered a heartbeat that was sent after the read came
  (`_confirm_rounds`, dissertation 6.4).
- Members change in steps, each committed before the next (`_continue_change`, dissertation 4.3).
"""

from collections.abc import Mapping, Sequence
from typing import Final

import msgspec

from labrys.node.errors import Rejected
from labrys.node.probes import Probe
from labrys.node.raft.configuration import Configuration, encode_configuration
from labrys.node.raft.lease import Lease
from labrys.node.raft.log import command_bytes
from labrys.node.raft.membership import first_step, next_step
from labrys.node.raft.messages import (
    NO_OP,
    AppendReply,
    AppendRequest,
    Entry,
    InstallReply,
    InstallRequest,
    NodeId,
    ReadReply,
    TimeoutNow,
)
from labrys.node.raft.progress import Progress, State
from labrys.node.raft.reads import ReadQueue, Ticket
from labrys.node.raft.server_state import ServerState

# Before Python 3.12 it takes long to look a member up in its class.
_REPLICATE: Final = State.REPLICATE
_SNAPSHOT: Final = State.SNAPSHOT

_Requests = dict[tuple[int, bool], tuple[AppendRequest, int]]
"""Requests of one turn, each with the bytes of its commands, by the index before its entries and
whether there are any: followers that need the same get the same object."""


class Transfer(msgspec.Struct):
    """Leadership is on its way to another node (dissertation 3.10)."""

    target: NodeId
    until_ms: int
    """When the leader gives up and takes proposals again."""
    is_timeout_sent: bool = False


class Leadership:
    """The leader's part of figure 2, for one term of one server.

    Seams, overridden by seeded bugs and mutants to break one rule each: `open_term`, `append`,
    `has_lost_quorum`, `has_lease`, `on_append_reply`, `_may_commit`, `_confirm_rounds`,
    `_send_timeout_now` and `_enter`.
    """

    def __init__(self, server: ServerState) -> None:
        """A quorum has just elected this server; `open_term` comes next."""
        self._server = server
        self.progress: dict[NodeId, Progress] = {}
        """What is known of each follower (figure 2: nextIndex and matchIndex)."""
        self.term_start = 0
        """Index of this term's first entry; until it is committed no read is confirmed."""
        # The vote requests that won the election left after all of this log was on disk.
        self.durable_index = server.log.last_index
        """How much of the leader's own log is on its disk."""
        self.uncommitted_bytes = 0
        """Length of the commands that were accepted in this term and are not committed yet."""
        self.reads = ReadQueue()
        self.lease = Lease(server.config.lease_ms)
        self.heartbeat_due_ms = server.now_ms
        self._is_heartbeat_due = True
        self.transfer: Transfer | None = None
        self._settled: Configuration | None = None
        """A configuration that is committed, with nothing left to change."""
        self._follow_members()

    def open_term(self) -> None:
        """Append the first entry of the term."""
        # Section 8: entries of older terms are committed through an entry of this one. The very
        # first leader writes the members into the log, so that nodes that join learn them from it.
        server = self._server
        if server.configurations[-1][0] == 0:
            self._enter(server.configuration)
        else:
            self.append([Entry(server.term, NO_OP)])
        self.term_start = server.log.last_index

    def append(self, entries: Sequence[Entry]) -> None:
        """Append entries of this term to the log; `lead` replicates them."""
        self._server.extend_log(entries)
        self.uncommitted_bytes += command_bytes(entries)

    def tick(self) -> None:
        """Let time pass: a heartbeat may be due, or a transfer may have failed."""
        now_ms = self._server.now_ms
        if self.transfer is not None and now_ms >= self.transfer.until_ms:
            self._server.reach(Probe.TRANSFER_TIMED_OUT)
            self.transfer = None
        if now_ms >= self.heartbeat_due_ms:
            self._is_heartbeat_due = True

    def has_lost_quorum(self) -> bool:
        """Whether no quorum has answered for so long that this leader has to step down."""
        # Check-quorum (dissertation 6.2): its clients stop waiting and look for a new leader.
        server = self._server
        oldest_ms = server.now_ms - 2 * server.config.election_timeout_ms
        answering = {node for node, peer in self.progress.items() if peer.heard_ms >= oldest_ms}
        return not server.configuration.has_quorum(answering | {server.id})

    def has_lease(self, now_ms: int) -> bool:
        """Whether reads may be answered at `now_ms` without asking the followers."""
        return self._server.commit >= self.term_start and self.lease.holds(now_ms)

    def note_applied(self, size_bytes: int) -> None:
        """Commands of this length were committed and handed out to be applied."""
        self.uncommitted_bytes = max(0, self.uncommitted_bytes - size_bytes)

    # ---- what goes out ------------------------------------------------------------------------

    def lead(self) -> bool:
        """Write to every follower that needs it; False when this server has to step down.

        That is when it is no member any more (dissertation 4.2.2).
        """
        server = self._server
        if server.configuration is not self._settled and not self._continue_change():
            return False
        if server.commit >= self.term_start and self.reads.admit(server.round + 1, server.commit):
            self._is_heartbeat_due = True
        heartbeat, self._is_heartbeat_due = self._is_heartbeat_due, False
        if heartbeat:
            self._begin_round()
        requests: _Requests = {}
        last_index = server.log.last_index
        stirred_before_ms = server.now_ms - 4 * server.config.heartbeat_ms
        for peer, follower in self.progress.items():
            if (
                heartbeat
                or follower.next_index <= last_index
                or follower.needs_care(stirred_before_ms)
            ):
                follower.give_up_flights(stirred_before_ms)
                self._write_to(peer, follower, heartbeat, requests)
        if self.transfer is not None:
            self._finish_transfer(self.transfer)
        return True

    def _begin_round(self) -> None:
        server = self._server
        server.round += 1
        self.lease.heartbeat_sent(server.round, server.now_ms)
        self.heartbeat_due_ms = server.now_ms + server.config.heartbeat_ms
        self._confirm_rounds()  # A leader that is the only voter has a quorum already.

    def _write_to(
        self, peer: NodeId, follower: Progress, heartbeat: bool, requests: _Requests
    ) -> None:
        server = self._server
        config, log, eager = server.config, server.log, server.outbox.eager
        while follower.may_send(config.inflight_count_max, config.inflight_bytes_max):
            previous = follower.next_index - 1
            if previous < log.base_index or follower.state is _SNAPSHOT:
                self._send_chunk(peer, follower)
                return
            if previous >= log.last_index:
                break
            if (previous, True) not in requests:
                entries, size_bytes = log.batch(
                    previous + 1, config.batch_count_max, config.batch_bytes_max
                )
                if previous + len(entries) < log.last_index:
                    server.reach(Probe.APPENDS_IN_PARTS)
                requests[previous, True] = self._request(previous, entries), size_bytes
            request, size_bytes = requests[previous, True]
            eager.append((peer, request))
            follower.sent(previous + len(request.entries), size_bytes, server.now_ms)
            heartbeat = False
        else:
            if follower.state is _REPLICATE and follower.next_index <= log.last_index:
                server.reach(Probe.WINDOW_FULL)
        if heartbeat:
            # While entries are under way it follows the last one that is known to match.
            previous = follower.next_index - 1
            if follower.is_in_flight or previous < log.base_index:
                previous = max(follower.match_index, log.base_index)
            if (previous, False) not in requests:
                requests[previous, False] = self._request(previous, ()), 0
            eager.append((peer, requests[previous, False][0]))

    def _request(self, previous: int, entries: tuple[Entry, ...]) -> AppendRequest:
        server = self._server
        term = server.log.term_at(previous)
        assert term is not None, f"{previous} is not in the log {server.log.first_index}-"
        return AppendRequest(server.term, previous, term, entries, server.commit, server.round)

    def _send_chunk(self, peer: NodeId, follower: Progress) -> None:
        server, meta = self._server, self._server.snapshot
        is_silent = self._is_silent(follower)
        server.reach(Probe.SNAPSHOT_TO_SILENT if is_silent else Probe.SNAPSHOT_TO_LIVE)
        follower.needs_snapshot(meta.index)
        request = InstallRequest(server.term, server.round, meta.index, meta.term, follower.offset)
        server.outbox.eager.append((peer, request))
        follower.sent(meta.index, server.config.chunk_bytes, server.now_ms)

    # ---- what comes back ----------------------------------------------------------------------

    def on_append_reply(self, sender: NodeId, reply: AppendReply) -> bool:
        """A follower has answered; whether anything follows for `lead` or the client."""
        server = self._server
        follower = self.progress.get(sender)
        if reply.term != server.term or reply.round == 0 or follower is None:
            server.reach(Probe.REPLY_TO_OLDER_OFFICE)
            return True  # An answer to an earlier term confirms nothing in this one.
        follower.heard_ms = server.now_ms
        self._acknowledge_round(follower, reply.round)
        last_index = server.log.last_index
        if reply.index > last_index:
            server.violated(
                f"{sender} replied with index {reply.index}, but the leader's log ends at index "
                f"{last_index}"
            )
        elif not reply.success:
            # Leaves at least one entry to send, so the next `lead` probes further back.
            follower.rejected(reply.index, self._next_after_conflict(reply))
        elif follower.accepted(reply.index, server.now_ms) and reply.index > server.commit:
            self.advance_commit()
        # Nothing follows from most of them: a quorum was there before, or is not there yet.
        return (
            server.commit > server.applied
            or follower.next_index <= last_index
            or follower.state is _SNAPSHOT
            or server.configuration is not self._settled
            or self.transfer is not None
            or bool(server.outbox.eager or server.confirmed_reads)
        )

    def _next_after_conflict(self, reply: AppendReply) -> int:
        # Section 5.3, fast back-up: skip the follower's whole term unless we hold it too.
        if reply.hint_term:
            log = self._server.log
            last = log.last_index_of(reply.hint_term)
            if last and log.term_at(last) == reply.hint_term:
                return last + 1
        return reply.hint_index

    def on_install_reply(self, sender: NodeId, reply: InstallReply) -> None:
        """A follower has a chunk of the snapshot, or all of it."""
        server = self._server
        follower = self.progress.get(sender)
        if reply.term != server.term or follower is None:
            return
        follower.heard_ms = server.now_ms
        self._acknowledge_round(follower, reply.round)
        if reply.offset is not None:
            if follower.state is _SNAPSHOT and follower.snapshot_index == reply.index:
                follower.wants(reply.offset)
        elif reply.index <= server.log.last_index and follower.accepted(reply.index, server.now_ms):
            self.advance_commit()

    def persisted(self, last_index: int) -> None:
        """This leader's own disk holds the log up to `last_index`."""
        self.durable_index = max(self.durable_index, last_index)
        self.advance_commit()

    def advance_commit(self) -> None:
        """Commit what a quorum has on disk."""
        server = self._server
        matches = {node: follower.match_index for node, follower in self.progress.items()}
        matches[server.id] = self.durable_index
        index = server.configuration.agreed(matches)
        if index <= server.commit:
            return
        if not self._may_commit(index):
            server.reach(Probe.OLD_TERM_ON_MAJORITY)
            return
        if server.log.term_at(server.commit + 1) != server.term:
            server.reach(Probe.OLD_TERM_COMMITTED)
        server.commit_to(index)

    def _may_commit(self, index: int) -> bool:
        # Section 5.4.2 and figure 8: an entry from an older term is committed only through a newer
        # one, otherwise a later leader could still overwrite it although a majority holds it.
        return self._server.log.term_at(index) == self._server.term

    def _acknowledge_round(self, follower: Progress, number: int) -> None:
        if number > follower.acked_round:
            follower.acked_round = number
            if self.lease.awaits(number):
                self._confirm_rounds()

    def _confirm_rounds(self) -> None:
        server = self._server
        rounds = {node: follower.acked_round for node, follower in self.progress.items()}
        rounds[server.id] = server.round
        confirmed = server.configuration.agreed(rounds)
        self.lease.extend(confirmed)
        for index, ticket in self.reads.confirm(confirmed):
            self._answer_read(index, ticket)

    def _answer_read(self, index: int, ticket: Ticket) -> None:
        server = self._server
        if isinstance(ticket, int):
            server.confirmed_reads.append((index, ticket))
        else:
            follower, batch = ticket
            server.outbox.eager.append((follower, ReadReply(server.term, batch, index)))

    # ---- transfer of the leadership (dissertation 3.10) ---------------------------------------

    def transfer_to(self, target: NodeId | None) -> None:
        """Begin to transfer the leadership; see `Raft.transfer`."""
        server = self._server
        voters = [node for node in server.configuration.voters if node in self.progress]
        if target is None:
            if not voters:
                raise Rejected("refused-change", "there is no other voter to take the leadership")
            target = self._most_complete(voters)
        if target == server.id:
            return
        if target not in voters:
            known = ", ".join(voters) or "none"
            raise Rejected("refused-change", f"{target} is not a voter; other voters: {known}")
        self.transfer = Transfer(target, server.now_ms + server.config.election_timeout_ms)

    def _finish_transfer(self, transfer: Transfer) -> None:
        target = self.progress.get(transfer.target)
        if target is None or transfer.is_timeout_sent:
            return
        if target.match_index == self._server.log.last_index:
            self._send_timeout_now(transfer.target)
            transfer.is_timeout_sent = True

    def _send_timeout_now(self, node: NodeId) -> None:
        # Others will vote for that node although they hear this leader, which ends every lease.
        self.lease.give_up()
        self._server.outbox.eager.append((node, TimeoutNow(self._server.term)))

    def _most_complete(self, nodes: Sequence[NodeId]) -> NodeId:
        return max(nodes, key=lambda node: (self.progress[node].match_index, node))

    # ---- membership (dissertation chapter 4) --------------------------------------------------

    def reconfigure(
        self,
        voters: Sequence[NodeId],
        learners: Sequence[NodeId],
        addresses: Mapping[NodeId, str],
    ) -> None:
        """Begin to change the members; see `Raft.reconfigure`."""
        server = self._server
        if server.commit < self.term_start or not server.is_configuration_committed:
            raise Rejected("refused-change", "an earlier change is not committed yet; try again")
        if self.transfer is not None:
            raise Rejected("transferring", "the leadership is being transferred; try again")
        step = first_step(server.configuration, voters, learners, addresses)
        if step is not None:
            self._enter(step)

    def _enter(self, configuration: Configuration) -> None:
        if any(map(self._is_silent, self.progress.values())):
            self._server.reach(Probe.CHANGE_WITH_SILENT_MEMBER)
        self.append([Entry(self._server.term, encode_configuration(configuration), True)])
        self._follow_members()

    def _follow_members(self) -> None:
        # Removed members still receive entries until the change is committed.
        server = self._server
        for node in server.configuration.members:
            if node != server.id and node not in self.progress:
                self.progress[node] = Progress(server.log.last_index + 1, server.now_ms)

    def _continue_change(self) -> bool:
        """Take the next step of a change once the last is committed; False: step down."""
        server = self._server
        if not server.is_configuration_committed or server.commit < self.term_start:
            return True
        configuration = server.configuration
        members = configuration.members
        removed = [node for node in self.progress if node not in members]
        if server.id not in configuration.voters and not configuration.is_joint:
            self._leave(removed)
            return False
        for node in removed:
            # A last message, so that it learns that the change is committed.
            self._write_to(node, self.progress.pop(node), True, {})
        if not (configuration.is_joint or configuration.target):
            self._settled = configuration
            return True
        caught_up = {server.id, *(node for node in members if self._is_caught_up(node))}
        step = next_step(configuration, caught_up)
        if step is not None and self.transfer is None:
            self._enter(step)
        return True

    def _leave(self, removed: Sequence[NodeId]) -> None:
        # Dissertation 4.2.2: a leader that removed itself leaves when the change is committed.
        server = self._server
        server.reach(Probe.LEADER_REMOVED)
        voters = [node for node in server.configuration.voters if node in self.progress]
        for node in (*removed, *voters):
            self._write_to(node, self.progress[node], True, {})
        self._send_timeout_now(self._most_complete(voters))

    def _is_caught_up(self, node: NodeId) -> bool:
        follower = self.progress.get(node)
        if follower is None:
            return False
        return follower.match_index >= self._server.commit and not self._is_silent(follower)

    def _is_silent(self, follower: Progress) -> bool:
        return follower.heard_ms < self._server.now_ms - self._server.config.election_timeout_ms
