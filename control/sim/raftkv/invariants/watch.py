"""Checks the invariants of Raft during a simulation, at every step of every node."""

from collections import Counter
from collections.abc import Callable, Sequence
from http import HTTPStatus
from typing import Final, NamedTuple
from urllib.parse import unquote

import msgspec

from labrys.control.sim.raftkv.invariants.answers import Answers, Witness
from labrys.control.sim.raftkv.invariants.confirmations import Confirmations
from labrys.control.sim.raftkv.invariants.elections import Elections, check_request, check_vote
from labrys.control.sim.raftkv.invariants.persisted import PersistedState
from labrys.control.sim.raftkv.invariants.replica import Replica
from labrys.control.sim.raftkv.invariants.safety import Invariants
from labrys.control.sim.raftkv.invariants.violation import Violation
from labrys.node.answers import Answer
from labrys.node.api import Call
from labrys.node.engine import Engine
from labrys.node.outcome import Outcome
from labrys.node.probes import Probe
from labrys.node.raft.core import Raft
from labrys.node.raft.effects import Effects, Persist
from labrys.node.raft.messages import NodeId, RaftMessage, TimeoutNow, VoteReply, VoteRequest
from labrys.node.raft.server_state import Role
from labrys.node.runtime import Runtime
from labrys.node.settings import Settings
from labrys.node.state_machine.machine import Machine
from labrys.node.storage.durable_log import Storage

# Cached: enum member lookup is slow before Python 3.12.
_LEADER: Final = Role.LEADER


class ProbeCounts:
    """Counts how often nodes reached each rare state."""

    def __init__(self) -> None:
        self._counts: Counter[Probe] = Counter()

    def reach(self, probe: Probe) -> None:
        """Implements `labrys.node.probes.ProbeHook`."""
        self._counts[probe] += 1

    def by_label(self) -> dict[str, int]:
        """Return the counts of the reached states, in the order of their declaration."""
        return {probe.label: self._counts[probe] for probe in Probe if self._counts[probe]}


_WITH_VALUE: Final = (HTTPStatus.OK, HTTPStatus.NOT_FOUND)
"""The status of answers to reads: the value was found, or not found."""
KV: Final = b"/v1/kv/"
STALE: Final = b"=stale"
LEASE: Final = b"=lease"
"""How the URLs of reads begin, and how those end that may be old, or rest on a lease."""


class Asked(NamedTuple):
    """What was known when a request arrived."""

    committed: int = 0
    """The answer must reflect the log up to this index."""
    moment: int | None = None
    """Since when a majority must have followed its leader; None: it need not."""
    key: str | None = None
    """What the request reads, if it is a single key."""


NOTHING: Final = Asked()


class _Answered(msgspec.Struct, frozen=True):
    """The answer to a read of a key, as far as it is checked here."""

    revision: int


_answer_decoder: Final = msgspec.json.Decoder(_Answered)


class InvariantWatch:
    """Checks the invariants at every step of all nodes; see `invariants`."""

    def __init__(
        self, has_broken: Callable[[str], None], clocks_are_even: Callable[[], bool]
    ) -> None:
        """`has_broken` is called with the first violation.

        Leases are safe only while clocks run at about the same rate, which faults may change:
        `clocks_are_even` returns whether they always did.
        """
        self.invariants = Invariants()
        self.confirmations = Confirmations()
        self.disks: dict[NodeId, PersistedState] = {}
        self.rafts: dict[NodeId, Raft] = {}
        """The running nodes."""
        self.probes = ProbeCounts()
        self.replica: Replica | None = None
        """Set when the first node starts."""
        self.answers = Answers(self._outcome_of)
        self._elections = Elections()
        self.broken: str | None = None
        self._engines: dict[NodeId, WatchedEngine] = {}
        self._leader_terms: dict[NodeId, int] = {}
        self._clocks: dict[NodeId, Callable[[], int]] = {}
        self._clocks_are_even = clocks_are_even
        self._has_broken = has_broken
        self._excused: set[NodeId] = set()
        self._to_regain: dict[NodeId, int] = {}
        """By node that lost its data: the index up to which it must have the log before it
        votes."""

    def begin(
        self, raft: Raft, storage: Storage, settings: Settings, now_ms: Callable[[], int]
    ) -> None:
        """Record and check a node that has started from its disk."""
        self._clocks[raft.id] = now_ms
        if self.replica is None:
            self.replica = Replica(settings.parts.machine())
        found = PersistedState.found(storage.restored(settings.initial))
        before = self.disks.get(raft.id)
        self.disks[raft.id] = found
        self.rafts[raft.id] = raft
        if before is not None and raft.id not in self._excused:
            found.follows(raft.id, before)
        self._excused.discard(raft.id)
        self.invariants.find(raft.id, found)
        if found.hard_state.is_observer:
            self._to_regain.setdefault(raft.id, len(self.invariants.committed))

    def engine(self, settings: Settings, storage: Storage, around: Runtime) -> Engine:
        """Return the engine of a node that starts."""
        engine = self._engines[settings.config.id] = WatchedEngine(settings, storage, around, self)
        return engine

    def end(self, node: NodeId) -> None:
        """Record that a node has ended."""
        self.rafts.pop(node, None)
        self._engines.pop(node, None)

    def excuse(self, node: NodeId) -> None:
        """Allow a node's disk to have less than before: a fault has damaged its data."""
        self._excused.add(node)

    def store(self, node: NodeId, batches: Sequence[Persist], unflushed_bytes: int = 0) -> None:
        """Check batches that a node regards as stored; `unflushed_bytes` of its log are not
        flushed."""
        if batches and unflushed_bytes:
            raise Violation(
                f"persisted state: {node} regards its log as durable, but {unflushed_bytes} "
                "bytes of it are not flushed"
            )
        disk, raft = self.disks[node], self.rafts[node]
        for batch in batches:
            was_observer = disk.hard_state.is_observer
            self.invariants.store(node, disk, batch)
            if was_observer and not disk.hard_state.is_observer:
                disk.take_part(node, self._to_regain.pop(node, 0))
            if raft.role is _LEADER and raft.term == batch.term:
                disk.acknowledge(batch.term, batch.last_index)
        if raft.snapshot.index > disk.snapshot.index:
            disk.snapshot = raft.snapshot
        self.invariants.govern(raft, disk)

    def say(self, node: NodeId, peer: NodeId, message: RaftMessage) -> None:
        """Check a message that a node is about to send."""
        self.invariants.say(node, self.disks[node], peer, message, self.rafts.get(peer))
        self.confirmations.note(node, message)
        if type(message) is TimeoutNow or type(message) is VoteReply:
            self._elections.note(node, peer, message)
        if type(message) is VoteRequest:
            self._elections.check_successor(node, message)
            check_request(self.rafts[node], self.disks[node], message)
        elif type(message) is VoteReply and message.granted and peer in self.rafts:
            voter, candidate = self.rafts[node], self.rafts[peer]
            check_vote(voter, self.disks[node], message, candidate, self.disks[peer])

    def lead(self, raft: Raft) -> None:
        """Check a node that is leader in its own view."""
        if self._leader_terms.get(raft.id) != raft.term:
            self._leader_terms[raft.id] = raft.term
            self._elections.check_leader(raft)
            if any(each.role is _LEADER and each is not raft for each in self.rafts.values()):
                self.probes.reach(Probe.TWO_LEADERS)
            for each in self.rafts.values():
                self._look_at_lease(each)
        elif raft.term < self.invariants.newest_term:
            self._look_at_lease(raft)
        self.invariants.lead(raft, self.disks[raft.id])

    def _look_at_lease(self, raft: Raft) -> None:
        newest = self.invariants.newest_term
        if raft.role is not _LEADER or raft.term >= newest:
            return
        if raft.has_lease(self._clocks[raft.id]()) and self._clocks_are_even():
            raise Violation(
                f"leases: {raft.id} still has its lease in term {raft.term}, but "
                f"{self.invariants.leaders[newest]} is leader of term {newest}"
            )

    def apply(self, raft: Raft, applied: int, effects: Effects) -> None:
        """Check committed entries that a node is about to apply after index `applied`."""
        first, replica = effects.first_committed, self.replica
        assert replica is not None, "a node applies entries before its start"
        new = self.invariants.apply(raft, applied, first, effects.committed)
        known = (each.configuration for each in self.rafts.values())
        self.invariants.is_there_to_stay(raft, new, self.disks, known)
        for index in new:
            entry = self.invariants.committed[index - 1][0]
            self.answers.execute(entry.command, replica.execute(index, entry))
        if new:
            replica.remember(new[-1])

    def _outcome_of(self, session: int, seq: int) -> Outcome | None:
        return None if self.replica is None else self.replica.outcome_of(session, seq)

    def ask(self, call: Call) -> Asked:
        """Return what the answer to a request must reflect."""
        if call.method != "GET" or not call.url.startswith(KV):
            return NOTHING
        quoted, _, _ = call.url[len(KV) :].partition(b"?")[0].partition(b"/")
        key = unquote(quoted.decode("ascii"))
        if call.url.endswith(STALE):
            return Asked(key=key)
        moment = None if call.url.endswith(LEASE) else self.confirmations.now()
        return Asked(len(self.invariants.committed), moment, key)

    def answer(self, raft: Raft, asked: Asked, answer: Answer) -> None:
        """Check the answer to a request."""
        if answer.status not in _WITH_VALUE:
            return
        if asked.key is not None and answer.status == HTTPStatus.OK and self.replica is not None:
            revision = _answer_decoder.decode(answer.body).revision
            self.replica.check_answer(raft.id, asked.key, revision)
        if raft.applied < asked.committed:
            raise Violation(
                f"reads: {raft.id} answered a read from its state at index {raft.applied}, but "
                f"index {asked.committed} was committed before the read began"
            )
        if asked.moment is not None:
            known = (each.configuration for each in self.rafts.values())
            self.confirmations.check(raft.id, asked.moment, self.invariants.leaders, known)

    def left_to_do(self) -> dict[NodeId, str]:
        """Return what running nodes have not finished; nothing if all are at rest."""
        newest = max((engine.raft.commit for engine in self._engines.values()), default=0)
        left = {node: engine.left_to_do(newest) for node, engine in self._engines.items()}
        return {node: what for node, what in left.items() if what is not None}

    def compare(self, raft: Raft, index: int, machine: Machine) -> None:
        """Check the state of a node after the index."""
        if self.replica is not None:
            self.replica.compare(raft.id, index, machine)

    def tell(self, violation: Violation) -> None:
        """Report a violation. The nodes continue; the caller stops the run."""
        if self.broken is None:
            self.broken = str(violation)
            self._has_broken(self.broken)


class Unwatched(InvariantWatch):
    """Checks nothing, for runs that are judged by what the clients saw; counts probes."""

    def engine(self, settings: Settings, storage: Storage, around: Runtime) -> Engine:
        return Engine(settings, storage, around)

    def store(self, node: NodeId, batches: Sequence[Persist], unflushed_bytes: int = 0) -> None:
        """See `InvariantWatch`."""

    def answer(self, raft: Raft, asked: Asked, answer: Answer) -> None:
        """See `InvariantWatch`."""


class WatchedEngine(Engine):
    """An engine that is checked at every step."""

    def __init__(
        self, settings: Settings, storage: Storage, around: Runtime, watch: InvariantWatch
    ) -> None:
        super().__init__(settings, storage, around)
        self._watch = watch
        self._applied = self._committed = self.raft.applied
        self._seen: tuple[object, ...] = ()
        """What the last check saw, to skip checks when nothing changed."""
        witness = Witness(self.raft.id, self._service, watch.answers)
        self.api = settings.parts.api(witness, self)
        self._watch.begin(self.raft, storage, settings, around.now_ms)
        self._watch.compare(self.raft, self._applied, self._service.machine)

    def left_to_do(self, newest: int) -> str | None:
        """Return what the node has not finished, None if it is at rest.

        `newest` is the newest committed entry. Without operations, all of this is over soon. What
        is not would harm later clients: a node that follows no more, a leader that takes no writes,
        a log that only grows.
        """
        raft, service, snapshotter = self.raft, self._service, self._snapshotter
        if raft.applied < newest and raft.id in raft.configuration.members:
            return f"has applied {raft.applied} of {newest} committed entries"
        if raft.is_transferring:
            return "is still transferring its leadership"
        if raft.uncommitted_bytes:
            return (
                f"still reports {raft.uncommitted_bytes} uncommitted bytes, although all entries "
                "are committed"
            )
        if service.refusal is not None:
            return f"refuses writes: {service.refusal}"
        if service.pending_count:
            return f"still reports {service.pending_count} pending requests"
        if snapshotter.is_writing or snapshotter.is_due():
            return "has not written a snapshot, although one is due"
        return None

    def _flush(self) -> None:
        raft, watch = self.raft, self._watch
        self._see()
        super()._flush()
        if raft.role is _LEADER:
            self._see()
            watch.lead(raft)
        if raft.commit < self._committed:
            raise Violation(
                f"monotone commit: the commit index of {raft.id} went back from {self._committed} "
                f"to {raft.commit}"
            )
        self._committed = raft.commit

    def _see(self) -> None:
        raft = self.raft
        configurations = raft.configurations
        state = raft.role, raft.term, configurations[0], configurations[-1]
        if state != self._seen:
            self._seen = state
            self._watch.invariants.see(raft)

    def _send(self, peer: NodeId, message: RaftMessage) -> None:
        self._watch.say(self.raft.id, peer, message)
        super()._send(peer, message)

    def _apply(self, effects: Effects) -> None:
        self._watch.apply(self.raft, self._applied, effects)
        super()._apply(effects)
        self._applied += len(effects.committed)
        self._watch.compare(self.raft, self._applied, self._service.machine)

    def _install(self, machine: Machine) -> None:
        super()._install(machine)
        self._applied = self.raft.applied
        self._watch.compare(self.raft, self._applied, machine)
