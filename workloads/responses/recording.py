"""Records the calls that a workload's client makes to a key-value store, with their responses."""

from collections.abc import Callable
from functools import partial
from numbers import Number
from typing import Any

import msgspec

from labrys.checkers.op import Op
from labrys.checkers.responses.calls import CLAIMS, FAILED, NOT_FOUND, OK, UNKNOWN, Call
from labrys.workloads.client import Client, DefiniteError
from labrys.workloads.store import OPERATIONS


class RecordingClient:
    """A client whose completions and errors carry the calls that it made."""

    def __init__(self, make: Callable[[Any], Client], connection: Any, *, keeps_all: bool) -> None:
        """`make` creates the real client. Unless this one `keeps_all` calls, it keeps only the
        refusals that say more than their error code."""
        self._connection = _Connection(connection, keeps_all=keeps_all)
        self._client = make(self._connection)
        self._keeps_all = keeps_all

    def __getattr__(self, name: str) -> Any:
        return getattr(self._client, name)

    def open(self) -> None:
        """Connect."""
        self._client.open()

    def invoke(self, op: Op) -> Op:
        """Perform `op`."""
        self._connection._calls = []
        try:
            completion = self._client.invoke(op)
        except Exception as error:
            vars(error)["_calls"] = self._calls()  # for `completion_of_error`
            raise
        calls = self._calls()
        return completion if calls is None else msgspec.structs.replace(completion, _calls=calls)

    def _abandon(self) -> tuple[Call, ...] | None:
        """Return the calls of the current operation, and allow no more; from any thread."""
        self._connection._is_abandoned = True
        return self._calls()

    def close(self) -> None:
        """Disconnect."""
        self._client.close()

    def _calls(self) -> tuple[Call, ...] | None:
        calls = tuple(self._connection._calls)
        if self._keeps_all:
            return calls
        if not calls:
            return None
        return tuple(call for call in calls if call.value is not None) or None


class _Connection:
    """Passes everything on to a connection, and records the calls of `KeyValue` methods."""

    def __init__(self, connection: Any, *, keeps_all: bool) -> None:
        self._connection = connection
        self._keeps_all = keeps_all
        self._calls: list[Call] = []
        self._is_abandoned = False

    def __getattr__(self, name: str) -> Any:
        member = getattr(self._connection, name)
        if name not in OPERATIONS:
            return member
        recorded = vars(self)[name] = partial(self._call, name, member)
        return recorded

    def _call(self, method: str, perform: Callable[..., Any], *arguments: Any) -> Any:
        calls = self._calls
        # The call is listed first, so that an abandoned operation sends nothing that is not.
        calls.append(Call(method, list(arguments), UNKNOWN))
        if self._is_abandoned:
            raise DefiniteError("abandoned", "the operation has passed its deadline")
        try:
            result = perform(*arguments)
        except DefiniteError as error:
            if method != "get" or error.code != NOT_FOUND:
                is_claim = error.code in CLAIMS.get(method, ())
                found = getattr(error, "found", None) if is_claim else None
                self._end(error.code if is_claim else FAILED, found)
                raise
            result = None  # the store says that there is no such key
        self._end(OK, result if method in ("get", "add", "txn") else None)
        return result

    def _end(self, outcome: str, value: Any) -> None:
        calls = self._calls
        if outcome == FAILED or (outcome == OK and not self._keeps_all):
            calls.pop()
            return
        calls[-1] = call = Call(calls[-1].method, calls[-1].arguments, outcome, _as_json(value))
        if call.method == "get" and calls[-2:-1] == [call] and repr(calls[-2]) == repr(call):
            calls.pop()  # it shows nothing new


def _as_json(value: Any) -> Any:
    """Return a copy that a file can hold. Drivers may return a sum as Decimal or float."""
    if value is None or isinstance(value, int):
        return value
    try:
        if isinstance(value, Number) and value == (whole := int(value)):  # type: ignore[call-overload]
            return whole
        return msgspec.json.decode(msgspec.json.encode(value))
    except (TypeError, ValueError, OverflowError, RecursionError):
        return ascii(value)
