"""The client of dqlite, and the outcome of an operation after each error.

Each operation goes to the leader. The client asks its own node who that is, and then the others: a
node that does not vote may know none. Values are JSON in one table. Outside a transaction each
operation is one statement, which commits by itself. Nothing is ever repeated.
"""

import json
from collections.abc import Callable, Sequence
from typing import Any, Final, TypeVar

from labrys.control.systems.builtin.dqlite_wire import Connection, Refusal
from labrys.control.systems.clients.leading import Endpoint, LeaderClient
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError

T = TypeVar("T")

_DATABASE: Final = "labrys"
_MAKE: Final = "CREATE TABLE IF NOT EXISTS kv (k TEXT PRIMARY KEY, v TEXT NOT NULL)"
_GET: Final = "SELECT v FROM kv WHERE k = {key}"
_PUT: Final = """\
INSERT INTO kv VALUES ({key}, {value}) ON CONFLICT (k) DO UPDATE SET v = excluded.v"""
_APPEND: Final = """\
INSERT INTO kv VALUES ({key}, json_array(json({value})))
ON CONFLICT (k) DO UPDATE SET v = json_insert(v, '$[#]', json({value}))"""
_ADD: Final = """\
INSERT INTO kv VALUES ({key}, {value}) ON CONFLICT (k) DO UPDATE SET v = v + excluded.v"""
_UPDATES: Final = {"w": _PUT, "append": _APPEND}

_BUSY: Final = 5
_IO_ERROR: Final = 10
_NOT_LEADER: Final = (_IO_ERROR | 32 << 8, _IO_ERROR | 40 << 8)
"""The second one is that of newer releases."""


class DqliteClient(LeaderClient[Connection]):
    """A `KeyValue` on the leader."""

    def __init__(self, endpoints: Sequence[Endpoint], timeout_s: float) -> None:
        """`endpoints` are the servers to ask, in this order. An operation may take `timeout_s`."""
        super().__init__()
        self._endpoints = endpoints
        self._timeout_s = timeout_s

    def roles(self) -> dict[str, int]:
        """Return the role of each member by address, as the leader knows it; 0 is a voter."""
        return self._call(self._leader(), Connection.roles)

    def leader(self) -> str:
        """Return the address of the leader. Raises UnavailableError."""
        problem = ""
        for endpoint in self._endpoints:
            try:
                if leader := self._call(endpoint, Connection.leader):
                    return leader
            except (UnavailableError, IndefiniteError, Refusal) as error:
                problem = str(error)
        raise UnavailableError("no-leader", problem)

    def make_table(self) -> None:
        """Create the table if it does not exist."""
        self._changed(_MAKE)

    def get(self, key: str) -> Any:
        """Return the value, or None."""
        return _value(self._done(lambda leader: leader.query(_filled(_GET, key))))

    def put(self, key: str, value: Any) -> None:
        """Set the value."""
        self._changed(_filled(_PUT, key, value))

    def delete(self, key: str) -> None:
        """Remove the key. DefiniteError `not-found` if it does not exist."""
        if not self._changed(_filled("DELETE FROM kv WHERE k = {key}", key)):
            raise DefiniteError("not-found")

    def cas(self, key: str, expect: Any, value: Any) -> None:
        """Set the value if it is `expect`; otherwise DefiniteError `mismatch`."""
        update = _filled("UPDATE kv SET v = {value} WHERE k = {key}", key, value)
        if not self._changed(f"{update} AND v = {_quoted(json.dumps(expect))}"):
            raise DefiniteError("mismatch")

    def append(self, key: str, value: Any) -> None:
        """Append to the list under the key; creates it if it does not exist."""
        self._changed(_filled(_APPEND, key, value))

    def add(self, key: str, delta: int) -> int:
        """Add to the number under the key (0 if it does not exist), and return the sum."""

        def add(leader: Connection) -> Any:
            leader.execute(_filled(_ADD, key, delta))
            return _value(leader.query(_filled(_GET, key)))

        return int(self._transaction(add))

    def txn(self, ops: Sequence[Sequence[Any]]) -> list[list[Any]]:
        """Do all ops in one transaction, a statement for each; see `KeyValue.txn`."""

        def do_all(leader: Connection) -> list[list[Any]]:
            done = []
            for f, key, value in ops:
                if f == "r":
                    value = _value(leader.query(_filled(_GET, key)))
                else:
                    leader.execute(_filled(_UPDATES[f], key, value))
                done.append([f, key, value])
            return done

        return self._transaction(do_all)

    def sql(self, statement: str) -> list[list[Any]]:
        """Run a statement that is a transaction by itself, and return its rows."""
        if statement.lstrip()[:6].upper() == "SELECT":
            return self._done(lambda leader: leader.query(statement))
        # For a change, the protocol returns only the number of rows.
        change, returning, _ = statement.partition(" RETURNING ")
        changed = self._changed(change)
        return [[None]] * changed if returning else []

    def _transaction(self, work: Callable[[Connection], T]) -> T:
        """Return what `work` does in one transaction. Before its COMMIT any error undoes it."""
        leader = self._leader()
        try:
            self._call(leader, lambda connection: connection.execute("BEGIN"))
            done = self._call(leader, work)
        except (IndefiniteError, Refusal) as error:
            self.close()
            raise DefiniteError("rolled-back", str(error)) from error
        self._done(lambda connection: connection.execute("COMMIT"), leader)
        return done

    def _changed(self, statement: str) -> int:
        return self._done(lambda leader: leader.execute(statement))

    def _done(self, work: Callable[[Connection], T], leader: Endpoint | None = None) -> T:
        """Return what `work` does, which is a transaction by itself, or ends one."""
        try:
            return self._call(leader or self._leader(), work)
        except Refusal as error:
            self.close()  # a transaction that was not committed ends here
            if error.code in _NOT_LEADER:
                raise UnavailableError("not-leader", str(error)) from error
            is_undone = error.code & 0xFF != _IO_ERROR
            code = "busy" if error.code & 0xFF == _BUSY else "refused"
            raise (DefiniteError if is_undone else IndefiniteError)(code, str(error)) from error

    def _leader(self) -> Endpoint:
        """Look for the leader. Any error here is definite: nothing was sent."""
        host, _, port = self.leader().rpartition(":")
        self.answered_by = self.node_at(host)
        return host, int(port)

    def _call(self, place: Endpoint, work: Callable[[Connection], T]) -> T:
        connection = self._connections.get(place) or self._connected(place)
        try:
            return work(connection)
        except Refusal:
            raise
        except Exception:  # the rest of the answer would be taken for that of the next request
            self._drop(place)
            raise

    def _connected(self, place: Endpoint) -> Connection:
        """Connect. Any error here is definite: no statement was sent."""
        connection = Connection(*place, self._timeout_s)
        try:
            connection.open(_DATABASE)
        except IndefiniteError as error:
            connection.close()
            raise UnavailableError("no-connection", str(error)) from error
        except Refusal:
            connection.close()
            raise
        self._connections[place] = connection
        return connection


def _filled(statement: str, key: str, value: Any = None) -> str:
    return statement.format(key=_quoted(key), value=_quoted(json.dumps(value)))


def _quoted(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


def _value(rows: Sequence[Sequence[Any]]) -> Any:
    """Return the value in the only row, or None."""
    return json.loads(str(rows[0][0])) if rows else None
