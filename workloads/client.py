"""The interface of clients: one worker's connection to one node, and the outcomes of its ops.

A client returns the completed op, or raises an error. `completion_of_error` decides what that
means: after `DefiniteError` the op certainly had no effect (`fail`). After any other error the
outcome is unknown: `info` for ops that may have written, `fail` for ops that only read, because a
read without an answer has no effect.
"""

from typing import Any, Final, Protocol

import msgspec

from labrys.checkers.op import Op, OpType

REFUSALS: Final = frozenset({"mismatch", "not-found", "wrong-type"})
"""The codes of refusals that say something about the data."""


class DefiniteError(Exception):
    """The operation certainly had no effect.

    `code` is a short, stable identifier, and `message` is a human-readable explanation.
    """

    def __init__(self, code: str, message: str = "") -> None:
        super().__init__(f"{code}: {message}" if message else code)
        self.code = code
        self.message = message


class RefusedError(DefiniteError):
    """The store examined the data and declined to change it. `code` is one of `REFUSALS`."""

    def __init__(self, code: str, message: str = "", *, found: Any = None) -> None:
        """`found` is the value that stood in the way."""
        super().__init__(code, message)
        self.found = found


class UnavailableError(DefiniteError):
    """The operation had no effect, because the node cannot serve any request at the moment.

    The worker then waits briefly, as real clients do. Otherwise the workers of dead nodes, which
    fail immediately, would use up the rate that all workers share. The worker also replaces its
    client, since the connection may be dead.
    """

    def __init__(self, code: str, message: str = "", *, reconnects: bool = False) -> None:
        """`reconnects`: whether the client opens a new connection itself when it needs one."""
        super().__init__(code, message)
        self.reconnects = reconnects


class IndefiniteError(Exception):
    """The outcome is unknown, as after a timeout, a broken connection or an unclear response."""

    def __init__(self, code: str, message: str = "") -> None:
        super().__init__(f"{code}: {message}" if message else code)
        self.code = code
        self.message = message


class Client(Protocol):
    """One worker's connection to one node. Opening and closing never touch the data."""

    def open(self) -> None:
        """Connect. Any error here counts as a definite failure, because nothing was sent."""

    def invoke(self, op: Op) -> Op:
        """Perform `op` and return its completion (`ok` or `fail`); raise an error for any other
        outcome."""

    def close(self) -> None:
        """Disconnect. Never raises."""


def completion_of_error(op: Op, error: Exception, *, only_reads: bool) -> Op:
    """Return the completion of `op` after `error`: `fail` if it had no effect, otherwise `info`."""
    definite = isinstance(error, DefiniteError)
    described: Any
    if isinstance(error, DefiniteError | IndefiniteError):
        code, message = _storable(error.code), _storable(error.message or "")
        described = [code, message] if message else code
    else:
        described = [type(error).__name__, _storable(str(error))]
    kind = OpType.FAIL if definite or only_reads else OpType.INFO
    calls = getattr(error, "_calls", getattr(error.__cause__, "_calls", None))
    return msgspec.structs.replace(op, type=kind, error=described, _calls=calls)


def _storable(text: object) -> str:
    """Return it as a text that a file can hold, since servers and clients pass anything."""
    return str(text).encode(errors="backslashreplace").decode()
