"""The client of MariaDB with Galera, and the outcome of an operation after each error.

That of MySQL (`labrys.control.systems.builtin.mysql_client`) differs in some statements.

Values are JSON in one table, and each operation is one statement, which commits by itself. A
transaction commits at COMMIT, so before that any error means that it has no effect. Nothing is ever
repeated.
"""

import json
import re
import time
from collections.abc import Iterable, Mapping, Sequence
from decimal import Decimal
from typing import Any, ClassVar, Final

import pymysql
from pymysql.constants import CLIENT

from labrys.control.systems.clients.refusals import confirmed_refusal
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError

_CONNECT_TIMEOUT_S: Final = 1.0
_LEAST_S: Final = 1e-3
"""The timeout of a statement whose time is over; 0 would mean no timeout."""

_UPSERT: Final = r"ON CONFLICT \(\w+\) DO UPDATE SET"

ROLLED_BACK: Final = {1020: "record-changed", 1205: "lock-timeout", 1213: "deadlock"}
"""Errors after which a transaction has no effect."""


class GaleraClient:
    """A `KeyValue` on one server."""

    user: ClassVar[str] = "root"
    database: ClassVar[str] = "mysql"
    make_sql: ClassVar[str] = (
        "CREATE TABLE IF NOT EXISTS kv (k VARCHAR(64) PRIMARY KEY, v JSON NOT NULL)"
    )
    get_sql: ClassVar[str] = "SELECT v FROM kv WHERE k = %s"
    put_sql: ClassVar[str] = "INSERT INTO kv VALUES (%s, %s) ON DUPLICATE KEY UPDATE v = VALUES(v)"
    delete_sql: ClassVar[str] = "DELETE FROM kv WHERE k = %s"
    cas_sql: ClassVar[str] = "UPDATE kv SET v = %s WHERE k = %s AND JSON_EQUALS(v, %s)"
    append_sql: ClassVar[str] = """\
INSERT INTO kv VALUES (%s, JSON_ARRAY(JSON_COMPACT(%s)))
ON DUPLICATE KEY UPDATE v = JSON_MERGE_PRESERVE(v, VALUES(v))"""
    add_sql: ClassVar[str] = """\
INSERT INTO kv VALUES (%s, %s)
ON DUPLICATE KEY UPDATE v = CAST(v AS INTEGER) + CAST(VALUES(v) AS INTEGER) RETURNING v"""
    refusals: ClassVar[Mapping[int, str]] = {1047: "not-ready"}
    """Errors of a server that accepts no statement at all: it is not in a cluster with a
    majority."""

    def __init__(self, endpoint: tuple[str, int], timeout_s: float) -> None:
        """An operation may take `timeout_s`."""
        self._endpoint = endpoint
        self._timeout_s = timeout_s
        self.deadline = 0.0
        self._connection: Any = None

    def open(self) -> None:
        """Do nothing: the first operation connects."""

    def close(self) -> None:
        """Disconnect. The server rolls back uncommitted changes."""
        if self._connection is not None:
            self._connection._force_close()  # `close` would say goodbye, and may wait for ever
            self._connection = None

    def status(self) -> dict[str, str]:
        """Return what the server says of its cluster."""
        return dict(self.do("SHOW STATUS LIKE 'wsrep_%'")[0])

    def make_table(self) -> None:
        """Create the table if it does not exist."""
        self.do(self.make_sql)

    def get(self, key: str) -> Any:
        """Return the value, or None."""
        return value_in(self.do(self.get_sql, key)[0])

    def put(self, key: str, value: Any) -> None:
        """Set the value."""
        self.do(self.put_sql, key, json.dumps(value))

    def delete(self, key: str) -> None:
        """Remove the key. DefiniteError `not-found` if it does not exist."""
        if not self.do(self.delete_sql, key)[1]:
            raise confirmed_refusal(self.get, key)

    def cas(self, key: str, expect: Any, value: Any) -> None:
        """Set the value if it is `expect`; otherwise DefiniteError `mismatch` or `not-found`."""
        if not self.do(self.cas_sql, json.dumps(value), key, json.dumps(expect))[1]:
            raise confirmed_refusal(self.get, key, expect)

    def append(self, key: str, value: Any) -> None:
        """Append to the list under the key; creates it if it does not exist."""
        self.do(self.append_sql, key, json.dumps(value))

    def add(self, key: str, delta: int) -> int:
        """Add to the number under the key (0 if it does not exist), and return the sum."""
        return int(value_in(self.do(self.add_sql, key, delta)[0]))

    def txn(self, ops: Sequence[Sequence[Any]]) -> list[list[Any]]:
        """Do all ops in one transaction, a statement for each; see `KeyValue.txn`."""
        updates = {"w": self.put_sql, "append": self.append_sql}
        found = self._do_all(
            (self.get_sql, key) if f == "r" else (updates[f], key, json.dumps(value))
            for f, key, value in ops
        )
        return [
            [f, key, value_in(rows) if f == "r" else value]
            for (f, key, value), rows in zip(ops, found, strict=True)
        ]

    def sql(self, statement: str) -> list[list[Any]]:
        """Run a statement that is a transaction by itself, and return its rows.

        An upsert is written as for SQLite and PostgreSQL.
        """
        statement = re.sub(_UPSERT, "ON DUPLICATE KEY UPDATE", statement)
        statement = re.sub(r"\bexcluded\.(\w+)", r"VALUES(\1)", statement)
        rows, _ = self.do(statement)
        return [[int(v) if isinstance(v, Decimal) else v for v in row] for row in rows]

    def _do_all(self, statements: Iterable[Sequence[Any]]) -> list[Any]:
        """Run statements, each with its values, in one transaction, and return the rows of each."""
        self._connect()
        try:
            self._run("START TRANSACTION")
            found = [self._run(*statement)[0] for statement in statements]
        except (pymysql.Error, OSError) as error:
            self.close()
            raise DefiniteError(_code(error), str(error)) from error
        self._end("COMMIT")
        return found

    def do(self, statement: str, *values: Any) -> tuple[Any, int]:
        """Run a statement that is a transaction by itself."""
        self._connect()
        return self._end(statement, *values)

    def _end(self, statement: str, *values: Any) -> tuple[Any, int]:
        """Run a statement that ends a transaction."""
        try:
            return self._run(statement, *values)
        except (pymysql.Error, OSError) as error:
            self.close()
            number: Any = error.args[0] if error.args else None
            if number in self.refusals:
                raise UnavailableError(self.refusals[number], str(error)) from error
            is_undone = number in ROLLED_BACK
            raise (DefiniteError if is_undone else IndefiniteError)(
                _code(error), str(error)
            ) from error

    def _run(self, statement: str, *values: Any) -> tuple[Any, int]:
        """Return the rows, and how many were found."""
        # The driver has one timeout for each answer, but all statements have one deadline.
        self._connection._read_timeout = max(self.deadline - time.monotonic(), _LEAST_S)
        with self._connection.cursor() as cursor:
            count = cursor.execute(statement, values or None)
            return cursor.fetchall(), count

    def _connect(self) -> None:
        """Connect, unless connected. Any error here is definite: nothing was sent."""
        self.deadline = time.monotonic() + self._timeout_s
        if self._connection is not None:
            return
        host, port = self._endpoint
        try:
            self._connection = pymysql.connect(
                host=host,
                port=port,
                user=self.user,
                database=self.database,
                autocommit=True,
                client_flag=CLIENT.FOUND_ROWS,  # or a `cas` to the same value counts no row
                ssl_disabled=True,  # or it loads all certificates of this machine, each time
                connect_timeout=min(_CONNECT_TIMEOUT_S, self._timeout_s),
                read_timeout=min(_CONNECT_TIMEOUT_S, self._timeout_s),  # while it connects
                write_timeout=self._timeout_s,
            )
        except (pymysql.Error, OSError) as error:
            raise UnavailableError("no-connection", str(error)) from error


def _code(error: Exception) -> str:
    number: Any = error.args[0] if error.args else type(error).__name__
    return ROLLED_BACK.get(number, f"error-{number}")


def value_in(rows: Sequence[Sequence[Any]]) -> Any:
    """Return the value in the only row, or None."""
    return json.loads(rows[0][0]) if rows else None
