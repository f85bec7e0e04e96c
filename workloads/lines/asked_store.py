"""The operations of all stores as JSON bodies, for a client program; see docs/own-system.md."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

import msgspec

from labrys.checkers.run.errors import BAD_COMPLETION
from labrys.workloads.client import IndefiniteError, RefusedError
from labrys.workloads.lines.envelope import Body, Messenger, error_of
from labrys.workloads.store import OPERATIONS, Consistency

OFFERS: Final = frozenset(
    {*OPERATIONS, "attempt", "watch", "sql", "enqueue", "dequeue", "request"}
    | {"send", "read", "poll", "commit", "session", *map(str, Consistency)}
)
"""What a system with such a client can have in `offers`."""
_Messages = list[tuple[int, Any]]


class AskedStore:
    """Has the methods that workloads call. Each one is one request, and checks its answer."""

    def __init__(self, messenger: Messenger) -> None:
        self.node, self.nodes = messenger.node, messenger.nodes
        self.open = messenger.open
        self.close = messenger.close
        self.request = messenger.request

    def get(self, key: str) -> Any:
        return _or_none(lambda: _field(self._ask("read", key=key), "value"))

    def put(self, key: str, value: Any) -> None:
        self._ask("write", key=key, value=value)

    def delete(self, key: str) -> None:
        self._ask("delete", key=key)

    def cas(self, key: str, expect: Any, value: Any) -> None:
        self._ask("cas", key=key, **{"from": expect, "to": value})

    def append(self, key: str, value: Any) -> None:
        self._ask("append", key=key, value=value)

    def add(self, key: str, delta: int) -> Any:
        return _field(self._ask("add", key=key, delta=delta), "value", int)

    def txn(self, ops: Sequence[Sequence[Any]]) -> Any:
        """See `KeyValue`. An answer about other steps would be judged as if they were asked."""
        answer = self._ask("txn", txn=ops)
        done = _field(answer, "txn", list[tuple[str, Any, Any]])
        if _without_reads(done) != _without_reads(ops):
            raise _wrong(answer, "its micro-operations differ from those in the request")
        return done

    def attempt(self, f: str, *arguments: Any) -> dict[str, Any]:
        try:
            return {"ok": getattr(self, f)(*arguments)}
        except _Refusal as refusal:
            if refusal.code == "not-found":
                return {"not-found": None}
            return {"mismatch" if f == "cas" else "wrong-type": _field(refusal.answer, "value")}

    def watch(self, prefix: str, after: int | None, *, bookmark: bool) -> Any:
        answer = self._ask("watch", prefix=prefix, after=after, bookmark=bookmark)
        changes = _field(answer, "changes", list[list[Any]])
        if any(len(change) not in (1, 2) or type(change[0]) is not int for change in changes):
            raise _wrong(answer, "a change is [revision, value] or [revision]")
        return changes

    def sql(self, statement: str) -> Any:
        return _field(self._ask("sql", statement=statement), "rows", list[list[Any]])

    def enqueue(self, key: str, value: Any) -> None:
        self._ask("enqueue", key=key, value=value)

    def dequeue(self, key: str) -> Any:
        return _or_none(lambda: _field(self._ask("dequeue", key=key), "value"))

    def send(self, key: str, value: Any) -> Any:
        return _field(self._ask("send", key=key, msg=value), "offset", int)

    def read(self, key: str, offset: int) -> Any:
        answer = self._ask("poll", offsets={key: offset})
        by_key = _field(answer, "msgs", dict[str, _Messages])
        if by_key.keys() - {key}:
            raise _wrong(answer, "its keys differ from those in the request")
        return by_key.get(key, [])

    def poll(self, key: str, group: str) -> Any:
        return _field(self._ask("consume", key=key, group=group), "msgs", _Messages)

    def commit(self, key: str, group: str, offsets: list[int]) -> None:
        self._ask("commit", key=key, group=group, offsets=offsets)

    def _ask(self, kind: str, **fields: Any) -> Body:
        answer = self.request({"type": kind, **fields})
        if answer.get("type") == "error":
            error = error_of(answer)
            raise _Refusal(error, answer) if isinstance(error, RefusedError) else error
        if answer.get("type") != f"{kind}_ok":
            raise _wrong(answer, f"its type must be {kind}_ok or error")
        return answer


class _Refusal(RefusedError):
    def __init__(self, error: RefusedError, answer: Body) -> None:
        super().__init__(error.code, error.message)
        self.answer = answer


def _or_none(ask: Callable[[], Any]) -> Any:
    try:
        return ask()
    except RefusedError as refusal:
        if refusal.code != "not-found":
            raise
        return None


def _field(answer: Body, name: str, shape: Any = Any) -> Any:
    if name not in answer:
        raise _wrong(answer, f"it lacks `{name}`")
    try:
        msgspec.convert(answer[name], shape)
    except msgspec.ValidationError as error:
        raise _wrong(answer, f"`{name}`: {error}") from error
    return answer[name]


def _without_reads(steps: Sequence[Sequence[Any]]) -> bytes:
    """As JSON, since 1, 1.0 and true are equal in Python."""
    asked = [[f, key, None if f == "r" else value] for f, key, value in steps]
    return msgspec.json.encode(asked, order="sorted")


def _wrong(answer: Mapping[str, Any], why: str) -> IndefiniteError:
    shown = msgspec.json.encode(answer).decode()
    return IndefiniteError(BAD_COMPLETION, f"invalid response, {why}: {shown:.300}")
