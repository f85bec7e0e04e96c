"""The client of all these workloads: it sends requests, and checks the form of their answers."""

from collections.abc import Callable
from typing import Any, Final

import msgspec

from labrys.checkers.op import Op, OpType
from labrys.checkers.run.answers import WRONG_ANSWER
from labrys.workloads.client import Client, IndefiniteError
from labrys.workloads.lines.envelope import Body, Messenger, error_of

NEEDS: Final = frozenset({"request"})
_BODY_CHARS_MAX: Final = 300


class Answer:
    """The body that answers a request with success. It may have fields that nobody asks for."""

    def __init__(self, node: str, request: Body, body: Body) -> None:
        self._node = node
        self._request = request
        self._body = body

    def field(self, name: str, wanted: str = "", fits: Callable[[Any], bool] | None = None) -> Any:
        """Return a field, which `fits` if it is what `wanted` says. Raises IndefiniteError."""
        if name not in self._body:
            raise self.wrong(f'"{name}" is missing')
        if fits is not None and not fits(self._body[name]):
            raise self.wrong(f'"{name}" must be {wanted}')
        return self._body[name]

    def wrong(self, problem: str) -> IndefiniteError:
        """Return the error for an answer that the protocol does not allow."""
        said = f"{self._node} answered {_text(self._request)} with {_text(self._body)}"
        return IndefiniteError(WRONG_ANSWER, f"{problem}: {said}")


def ask(messenger: Messenger, kind: str, **fields: Any) -> Answer:
    """Send a request. Raises DefiniteError or IndefiniteError unless it succeeds."""
    request = {"type": kind, **fields}
    body = messenger.request(request)
    answer = Answer(messenger.node, request, body)
    if body.get("type") == f"{kind}_ok":
        return answer
    if body.get("type") != "error":
        raise answer.wrong(f'"type" must be "{kind}_ok" or "error"')
    if body.get("code") is not None:  # Go leaves out the 0 of a timeout
        answer.field("code", "a whole number", is_whole)
    raise error_of(body)


def is_whole(value: Any) -> bool:
    """Whether a JSON value is a whole number."""
    return type(value) is int


def is_list(value: Any) -> bool:
    """Whether a JSON value is a list. Null is an empty one, as Go writes it."""
    return value is None or isinstance(value, list)


def client_of(perform: Callable[[Messenger, Op], Any]) -> Callable[[Any], Client]:
    """Return what creates a client from a `Messenger`; `perform` returns the result of an op."""
    return lambda messenger: _Client(messenger, perform)


class _Client(msgspec.Struct, frozen=True):
    messenger: Messenger
    perform: Callable[[Messenger, Op], Any]

    def open(self) -> None:
        self.messenger.open()

    def invoke(self, op: Op) -> Op:
        return msgspec.structs.replace(op, type=OpType.OK, value=self.perform(self.messenger, op))

    def close(self) -> None:
        self.messenger.close()


def _text(body: Body) -> str:
    text = msgspec.json.encode(body).decode()
    return text if len(text) <= _BODY_CHARS_MAX else f"{text[: _BODY_CHARS_MAX - 1]}…"
