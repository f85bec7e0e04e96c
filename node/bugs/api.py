"""Faults between the core and the clients: in the service and in the HTTP API."""

from collections import deque
from collections.abc import Sequence
from typing import Any

import msgspec

from labrys.node.answers import Answer, Respond, answer_for, answer_for_txn, fault
from labrys.node.api import Api, Call
from labrys.node.bugs.variant import variant
from labrys.node.outcome import Outcome
from labrys.node.raft.messages import Entry, ForwardReply, ForwardRequest
from labrys.node.service import Service
from labrys.node.state_machine.commands import Cas, Ops, Put, Request, Txn
from labrys.node.state_machine.commands import encode_request as encode
from labrys.node.state_machine.machine import same_json


class UnknownAsFailure(Api):
    """Reports a request as certainly failed when its outcome is unknown.

    Seen in: clients and proxies of many stores, which turn a timeout into a failure.
    Seen by: linearizable
    """

    def handle(self, call: Call, respond: Respond) -> None:
        def certain(answer: Answer) -> None:
            respond(Answer(answer.status, answer.body.replace(_INDEFINITE, _DEFINITE)))

        super().handle(call, certain)


_INDEFINITE, _DEFINITE = b'"definite":false', b'"definite":true'


class CasAtPropose(Service):
    """Evaluates a compare-and-set when it is proposed, and then replicates a plain write.

    The comparison misses writes that are in the log but not yet applied.

    Seen in: stores that check a condition before they replicate.
    Seen by: linearizable
    """

    def _write(self, request: Request, respond: Respond) -> None:
        if isinstance(request, Cas):
            held = self.machine.get(request.key)
            if held.code != "ok" or not same_json(held.value, request.expect):
                code = "mismatch" if held.code == "ok" else held.code
                respond(answer_for(Outcome(code, held.revision, held.value)))
                return
            request = Put(request.key, request.value)
        super()._write(request, respond)


class AnswerByIndex(Service):
    """Reports success to the client waiting for a log index, whichever entry was committed there.

    A deposed leader thus acknowledges writes that another leader has overwritten.

    Seen in: services built on Raft; goraft's clients also wait for an index, but hang instead.
    Seen by: linearizable
    """

    def note_leadership(self) -> None:
        writes, self._writes = self._writes, deque()
        super().note_leadership()
        self._writes = writes

    def propose(self) -> None:
        super().propose()
        self._writes = deque(sorted(self._writes, key=lambda waiting: waiting.first))

    def apply(self, first_index: int, entries: Sequence[Entry]) -> None:
        # What a snapshot has passed over meanwhile waits for the timeout.
        self._writes = deque(each for each in self._writes if each.first >= first_index)
        super().apply(first_index, entries)

    def _is_ours(self, entry: Entry) -> bool:
        return True


class AckOnForward(Service):
    """A follower answers a write with success as soon as it has passed it on to the leader.

    Seen in: proxies that respond before their backend does.
    Seen by: linearizable
    """

    def _forward(self, request: Request, respond: Respond) -> None:
        leader = self._raft.leader
        if isinstance(request, Put) and leader is not None and leader != self._raft.id:
            forward = ForwardRequest(next(self._ids), encode(request))
            if self._send(leader, forward):
                respond(Answer(200, b'{"revision":0}'))
                return
        super()._forward(request, respond)


class MixReplies(Service):
    """Matches each response from the leader to the oldest pending request, not to its own request.

    Seen in: proxies that expect responses in the order of the requests.
    Seen by: linearizable
    """

    def on_forward_reply(self, message: ForwardReply) -> None:
        if self._forwards:
            oldest = next(iter(self._forwards))
            super().on_forward_reply(msgspec.structs.replace(message, request_id=oldest))


class FullMeansFailed(Service):
    """Tells waiting clients that nothing was written when its disk turns out to be full.

    The followers may have the entries already, and commit them.

    Seen in: etcd #16659, where a transaction that had written was answered with an error.
    Seen by: linearizable
    """

    def observe(self) -> None:
        super().observe()
        if self.refusal is not None:
            writes, self._writes = self._writes, deque()
            for waiting in writes:
                waiting.finish(fault(507, "disk-full", True, self.refusal))


class TooLongMeansFailed(Service):
    """A follower reports a write as failed when the leader's response is too long to forward.

    Seen in: labrys 0.2.0, whose hunts had no answer that was long enough.
    Seen by: linearizable, with transactions that write and read
    """

    def _has_no_effect(self, request: Request, answer: Answer) -> bool:
        return True


class TxnInPieces(Service):
    """Executes the operations of a transaction as separate commands, one after the other.

    Other clients can see a partial transaction, and a failure can leave it half applied.

    Seen in: stores whose transactions are only batches.
    Seen by: transactions, bank
    """

    def _write(self, request: Request, respond: Respond) -> None:
        if isinstance(request, Txn):
            self._go_on(request.ops, [], respond)
        else:
            super()._write(request, respond)

    def _go_on(self, ops: Ops, results: list[Any], respond: Respond) -> None:
        def then(answer: Answer) -> None:
            if answer.status != 200:
                respond(answer)
                return
            done = [*results, *msgspec.json.decode(answer.body)["results"]]
            if len(done) < len(ops):
                self._go_on(ops, done, respond)
            else:
                respond(answer_for_txn(Outcome("ok", self.machine.revision, done)))

        super()._write(Txn((ops[len(results)],)), then)


BUGS = {
    "unknown-as-failure": variant("an unknown outcome is reported as a failure", UnknownAsFailure),
    "cas-at-propose": variant(
        "compare-and-set is evaluated when proposed instead of when applied", CasAtPropose
    ),
    "answer-by-index": variant(
        "a write is acknowledged although another leader overwrote its log entry", AnswerByIndex
    ),
    "ack-on-forward": variant(
        "a follower acknowledges writes as soon as it has forwarded them", AckOnForward
    ),
    "txn-in-pieces": variant(
        "a transaction's operations are executed separately instead of atomically", TxnInPieces
    ),
    "full-means-failed": variant(
        "on a full disk, pending writes are reported as failed but may still commit",
        FullMeansFailed,
    ),
    "too-long-means-failed": variant(
        "a write is reported as failed if its response is too long to forward", TooLongMeansFailed
    ),
    "mix-replies": variant(
        "a follower matches the leader's responses to the wrong requests", MixReplies
    ),
}
