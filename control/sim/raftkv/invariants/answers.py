"""Checks what clients are told against the committed log.

- A command is in the log at most as often as clients asked for it, without the requests that were
  answered with the promise that they had no effect.
- The result of a write that a client gets is one that its command had in the log.

Requests with the same command cannot be told apart, so they are counted. A session numbers its
commands, and may send one again.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from typing import Final

from labrys.control.sim.raftkv.invariants.violation import Violation
from labrys.node.answers import Answer, Respond
from labrys.node.outcome import Outcome
from labrys.node.raft.messages import NodeId
from labrys.node.service import Service, answer_to, is_read
from labrys.node.state_machine.commands import (
    Batch,
    Change,
    Once,
    OpenSession,
    Request,
    Transfer,
    encode_request,
)

_RESULTS: Final = frozenset({200, 404, 409, 410})
"""The statuses of answers that come from the log."""
_DEFINITE: Final = b'"definite":true'
_TOO_LARGE: Final = b'"too-large"'
_NOT_EXECUTED: Final = (b'"session-expired"', b'"seq-reused"')
_FORGOTTEN: Final = b'"seq-forgotten"'
"""The error for a command whose outcome nobody knows any more."""


class Answers:
    """What clients asked for, and what became of it."""

    def __init__(self, of_session: Callable[[int, int], Outcome | None]) -> None:
        """`of_session` returns the outcome of a session's command by its number."""
        self._of_session = of_session
        self._open: Counter[bytes] = Counter()
        """How often each command may still come up in the log."""
        self._outcomes: defaultdict[bytes, list[Outcome]] = defaultdict(list)
        """By command: the outcomes that no client was told yet."""

    def ask(self, request: Request) -> None:
        """Take a request."""
        self._open.update(_commands(request))

    def execute(self, command: bytes, outcome: Outcome) -> None:
        """Take a command of the committed log, and its outcome."""
        if command in self._open:  # otherwise it is of a session, or of the nodes themselves
            self._outcomes[command].append(outcome)
            self._close(command)

    def answer(self, node: NodeId, request: Request, answer: Answer) -> None:
        """Check the answer to a request that was taken."""
        commands = [*_commands(request)]
        if answer.status not in _RESULTS:
            if _DEFINITE in answer.body and not self._take_refusal(request, answer):
                for command in commands:
                    self._close(command)
            return
        if type(request) is Once:
            known = self._of_session(request.session, request.seq)
            outcomes = [] if known is None else [known]
            if any(code in answer.body for code in _NOT_EXECUTED):
                return
            if _FORGOTTEN in answer.body and _DEFINITE not in answer.body:
                return
        elif type(request) is Batch or not commands:
            return
        else:
            outcomes = self._outcomes[commands[0]]
        for place, outcome in enumerate(outcomes):
            if answer_to(request, [outcome]) == answer:
                del outcomes[place]
                return
        body = answer.body.decode(errors="replace").replace('"', "'")  # it is quoted in the log
        raise Violation(
            f"answers: {node} answered {body:.200} to {request!r:.200}, but the committed log "
            "gives a different result for that command"
        )

    def _take_refusal(self, request: Request, answer: Answer) -> bool:
        """Whether the log has refused a command, in an answer that was too long to forward."""
        if _TOO_LARGE not in answer.body or type(request) is Batch:
            return False
        outcomes = self._outcomes.get(encode_request(request), [])
        for place, outcome in enumerate(outcomes):
            if answer_to(request, [outcome]).status != 200:
                del outcomes[place]
                return True
        return False

    def _close(self, command: bytes) -> None:
        self._open[command] -= 1
        if self._open[command] < 0:
            raise Violation(
                f"answers: {command!r:.200} appears in the committed log more often than clients "
                "sent it (excluding requests that were reported as failed)"
            )


class Witness:
    """Stands between the clients of a node and its service, and checks the answers."""

    def __init__(self, node: NodeId, service: Service, answers: Answers) -> None:
        self._node = node
        self._service = service
        self._answers = answers

    def read_stale(self, key: str) -> Answer:
        return self._service.read_stale(key)

    def execute(self, request: Request, respond: Respond) -> None:

        def checked(answer: Answer) -> None:
            self._answers.answer(self._node, request, answer)
            respond(answer)

        self._answers.ask(request)
        self._service.execute(request, checked)


def _commands(request: Request) -> Iterator[bytes]:
    """Yield the commands that a request brings into the log, without those of sessions."""
    if type(request) is Batch:
        yield from map(encode_request, request.commands)
    elif type(request) not in (Once, OpenSession, Change, Transfer) and not is_read(request):
        yield encode_request(request)
