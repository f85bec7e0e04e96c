"""Performs the calls of a history with the marked methods of a connection."""

from typing import Any, Final

import msgspec

from labrys.checkers.history import RETURNED
from labrys.checkers.op import Op, OpType
from labrys.checkers.promises.promise import KEY, Promise
from labrys.checkers.run.errors import as_refusal
from labrys.workloads.client import DefiniteError, UnavailableError
from labrys.workloads.run_keys import RunKeys

CONNECT: Final = "labrys_open"
DISCONNECT: Final = "labrys_close"
COUNT_REQUESTS: Final = "labrys_count_requests"
COUNTING: Final = "for"
"""With this argument, a call returns its number of requests. No parameter can have that name."""
OBSERVE: Final = "labrys_observe"
OBSERVING: Final = "with"
"""With this argument, a call returns what the service answered to it, whatever the method did."""


class PromiseClient:
    """The `Client` of a marked client, for which `open` and `close` are optional."""

    def __init__(self, promise: Promise, connection: Any) -> None:
        self._promise = promise
        self._connection = connection
        self._prefix = ""
        if isinstance(connection, RunKeys):  # a key may become a part of a path
            self._connection, self._prefix = connection.kv, connection.prefix.replace("/", "-")

    def open(self) -> None:
        """Connect."""
        self._optionally(CONNECT, "open")

    def invoke(self, op: Op) -> Op:
        """Call the method."""
        arguments = msgspec.json.decode(msgspec.json.encode(op.value))  # the method may change them
        if self._promise.methods[op.f].has_key:
            arguments.setdefault(KEY, f"{self._prefix}{op.key}")
        if self._prefix and not self._promise.has_server_ids:
            others = self._promise.methods[op.f].others
            arguments |= {name: f"{self._prefix}{arguments[name]}" for name in others}
        try:
            if arguments.pop(COUNTING, False):
                result = getattr(self._connection, COUNT_REQUESTS)(op.f, arguments)
            elif arguments.pop(OBSERVING, False):
                result = getattr(self._connection, OBSERVE)(op.f, arguments)
            else:
                result = getattr(self._connection, op.f)(**arguments)
        except UnavailableError:
            raise
        except DefiniteError as error:
            if error.code in self._promise.transient:
                raise UnavailableError(error.code, error.message, reconnects=True) from error
            if error.code not in self._promise.model_codes:
                raise
            # The model knows this refusal, so it is an answer even if it sounds like an outage.
            said = as_refusal(error.message)
            return msgspec.structs.replace(op, type=OpType.FAIL, error=[error.code, said])
        return msgspec.structs.replace(op, type=OpType.OK, value={RETURNED: result})

    def close(self) -> None:
        """Disconnect."""
        self._optionally(DISCONNECT, "close")

    def _optionally(self, name: str, plain_name: str) -> None:
        """A connection that has the methods, but not their marks, has only the plain names."""
        method = getattr(self._connection, name, None) or getattr(
            self._connection, plain_name, None
        )
        if callable(method):
            method()
