"""The client of PostgreSQL, and the outcome of an operation after each error.

A transaction of several statements commits at COMMIT: after any earlier error it has no effect. A
COMMIT, or a single statement that is a transaction by itself, has no effect if the server says that
it rolled back; without an answer the outcome is unknown. Nothing is ever repeated.

Values are JSON in one table. The server appends to lists and adds to numbers in one statement, as
in usual SQL: so a lost or partial update is the fault of the isolation level.
"""

import socket
import time
from collections.abc import Sequence
from contextlib import suppress
from io import IOBase
from typing import Any, Final, Literal, NoReturn

import msgspec
from pg8000.exceptions import DatabaseError, Error
from pg8000.native import Connection, PreparedStatement

from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError

_CONNECT_TIMEOUT_S: Final = 1.0
_LEAST_S: Final = 1e-3
"""The timeout of a statement whose time is over; 0 would mean no timeout."""

MAKE: Final = "CREATE TABLE IF NOT EXISTS kv (key text PRIMARY KEY, value jsonb NOT NULL)"
GET: Final = "SELECT value FROM kv WHERE key = :key"
PUT: Final = """\
INSERT INTO kv VALUES (:key, CAST(:value AS jsonb))
ON CONFLICT (key) DO UPDATE SET value = excluded.value"""
DELETE: Final = """\
WITH gone AS (DELETE FROM kv WHERE key = :key RETURNING key) SELECT count(*) FROM gone"""
CAS: Final = """\
WITH done AS (
    UPDATE kv SET value = CAST(:value AS jsonb)
    WHERE key = :key AND value = CAST(:expect AS jsonb) RETURNING key
) SELECT (SELECT count(*) FROM done), (SELECT count(*) FROM kv WHERE key = :key)"""
APPEND: Final = """\
INSERT INTO kv VALUES (:key, jsonb_build_array(CAST(:value AS jsonb)))
ON CONFLICT (key) DO UPDATE SET value = kv.value || excluded.value"""
ADD: Final = """\
INSERT INTO kv VALUES (:key, CAST(:value AS jsonb))
ON CONFLICT (key) DO UPDATE
SET value = to_jsonb(CAST(kv.value AS bigint) + CAST(excluded.value AS bigint)) RETURNING value"""
_UPDATES: Final = {"w": PUT, "append": APPEND}

ROLLED_BACK: Final = {"40001": "serialization-failure", "40P01": "deadlock"}
"""Errors caused by isolation, by their SQL standard codes."""
_NOT_DONE: Final = ("0A", "21", "22", "23", "40", "42", "53", "54", "55")
"""Classes of errors after which a transaction has no effect."""
_NOBODY_KNOWS: Final = "40003"
"""The exception among them, `statement_completion_unknown`."""


class PostgresClient:
    """A `KeyValue` on one server, each operation a transaction."""

    def __init__(self, host: str, port: int, timeout_s: float, isolation: str) -> None:
        """An operation may take `timeout_s`; `isolation` is an SQL isolation level."""
        self._place = (host, port)
        self._timeout_s = timeout_s
        self._isolation = isolation
        self._deadline = 0.0
        self._wire: _Wire | None = None
        self._connection: Connection | None = None
        self._prepared: dict[str, PreparedStatement] = {}

    def open(self) -> None:
        """Do nothing: the first operation connects."""

    def close(self) -> None:
        """Disconnect. The server rolls back uncommitted changes."""
        if self._wire is not None:
            self._wire.close()
        self._wire = self._connection = None
        self._prepared.clear()

    def make_table(self) -> None:
        """Create the table if it does not exist."""
        self._do(MAKE)

    def get(self, key: str) -> Any:
        """Return the value, or None."""
        return _value(self._do(GET, key=key))

    def put(self, key: str, value: Any) -> None:
        """Set the value."""
        self._do(PUT, key=key, value=_text(value))

    def delete(self, key: str) -> None:
        """Remove the key. DefiniteError `not-found` if it does not exist."""
        if self._do(DELETE, key=key) == [[0]]:
            raise DefiniteError("not-found")

    def cas(self, key: str, expect: Any, value: Any) -> None:
        """Set the value if it is `expect`; otherwise DefiniteError `mismatch` or `not-found`."""
        ((done, there),) = self._do(CAS, key=key, expect=_text(expect), value=_text(value))
        if not done:
            raise DefiniteError("mismatch" if there else "not-found")

    def append(self, key: str, value: Any) -> None:
        """Append to the list under the key; creates it if it does not exist."""
        self._do(APPEND, key=key, value=_text(value))

    def add(self, key: str, delta: int) -> int:
        """Add to the number under the key (0 if it does not exist), and return the sum."""
        return int(_value(self._do(ADD, key=key, value=_text(delta))))

    def txn(self, ops: Sequence[Sequence[Any]]) -> list[list[Any]]:
        """Do all ops in one transaction, a statement for each; see `KeyValue.txn`."""
        wanted = [
            (GET, {"key": key}) if f == "r" else (_UPDATES[f], {"key": key, "value": _text(value)})
            for f, key, value in ops
        ]
        self._connect()
        try:
            self._run("BEGIN")
            found = [self._run(statement, **values) for statement, values in wanted]
        except DatabaseError as error:
            self._roll_back()
            code, message = _told(error)
            raise DefiniteError(ROLLED_BACK.get(code, code), message) from error
        except (Error, OSError) as error:
            raise DefiniteError("broken-connection", f"before the commit: {_why(error)}") from error
        self._end("COMMIT")
        return [
            [f, key, _value(rows) if f == "r" else value]
            for (f, key, value), rows in zip(ops, found, strict=True)
        ]

    def sql(self, statement: str) -> list[list[Any]]:
        """Run a statement that is a transaction by itself, and return its rows."""
        return [list(row) for row in self._do(statement) or []]

    def _do(self, statement: str, **values: str) -> Any:
        """Run a statement that is a transaction by itself, and return its rows."""
        self._connect()
        return self._end(statement, **values)

    def _end(self, statement: str, **values: str) -> Any:
        """Run a statement that ends a transaction."""
        try:
            return self._run(statement, **values)
        except DatabaseError as error:
            _raise_refusal(error)
        except (Error, OSError) as error:
            is_late = isinstance(error.__cause__ or error, TimeoutError)
            code = "timeout" if is_late else "broken-connection"
            raise IndefiniteError(code, _why(error)) from error

    def _run(self, statement: str, **values: str) -> Any:
        """Run a statement and return its rows.

        Any error except those from the server (DatabaseError) closes the connection.
        """
        assert self._connection is not None, "there is no connection yet"
        assert self._wire is not None, "the driver has no socket"
        self._wire.settimeout(max(self._deadline - time.monotonic(), _LEAST_S))
        try:
            if not values:
                return self._connection.run(statement)
            if statement not in self._prepared:
                self._prepared[statement] = self._connection.prepare(statement)
            return self._prepared[statement].run(**values)
        except DatabaseError:
            raise
        except BaseException:
            self.close()
            raise

    def _roll_back(self) -> None:
        try:
            self._run("ROLLBACK")
        except (Error, OSError):
            self.close()  # Then the server applies the timeout.

    def _connect(self) -> None:
        """Connect, unless connected. Any error here is definite: nothing was sent."""
        self._deadline = time.monotonic() + self._timeout_s
        if self._connection is not None:
            return
        limit_s = min(_CONNECT_TIMEOUT_S, self._timeout_s)
        try:
            self._wire = _Wire(self._place, limit_s)
            self._connection = Connection(
                "postgres",
                sock=self._wire,
                ssl_context=False,
                startup_params={"default_transaction_isolation": self._isolation},
            )
        except DatabaseError as error:
            self.close()
            raise UnavailableError("not-serving", _told(error)[1]) from error
        except (Error, OSError) as error:
            self.close()
            raise UnavailableError("no-connection", _why(error)) from error


class _Wire:
    """Return a socket for the driver, which is closed together with its stream.

    Otherwise the connection would stay open until the driver's objects are collected, and the
    server would keep the locks of an abandoned transaction.
    """

    def __init__(self, place: tuple[str, int], timeout_s: float) -> None:
        self._socket = socket.create_connection(place, timeout_s)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._streams: list[IOBase] = []
        self.settimeout = self._socket.settimeout

    def makefile(self, mode: Literal["rwb"]) -> IOBase:
        stream = self._socket.makefile(mode)
        self._streams.append(stream)
        return stream

    def close(self) -> None:  # The driver may have closed it before.
        with suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)  # wakes a thread that waits for an answer
        for stream in self._streams:
            with suppress(OSError):
                self.settimeout(0)  # Unsent data is not needed any more.
                stream.close()
        self._socket.close()


def _raise_refusal(error: DatabaseError) -> NoReturn:
    """Raise the error that fits the server's answer to the end of a transaction."""
    code, message = _told(error)
    if code.startswith(_NOT_DONE) and code != _NOBODY_KNOWS:
        raise DefiniteError(ROLLED_BACK.get(code, code), message) from error
    raise IndefiniteError(code, message) from error


def _told(error: DatabaseError) -> tuple[str, str]:
    """Return the code and the message of an error from the server."""
    fields = error.args[0]
    return str(fields.get("C", "no-code")), str(fields.get("M", fields))


def _why(error: BaseException) -> str:
    return str(error.__cause__ or error)


def _text(value: Any) -> str:
    return msgspec.json.encode(value).decode()


def _value(rows: Sequence[Sequence[Any]]) -> Any:
    """Return the value in the only row, or None."""
    return rows[0][0] if rows else None
