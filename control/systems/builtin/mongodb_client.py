"""The client of MongoDB, and the outcome of an operation after each error.

Each operation goes to the primary that the client's own server names, as drivers look for it. Each
command is sent once, and a write is one command, on one document of a collection.
"""

import itertools
from collections.abc import Mapping, Sequence
from typing import Any, Final
from uuid import uuid4

import bson

from labrys.control.systems.builtin.mongodb_wire import Connection, Refusal
from labrys.control.systems.clients.leading import Endpoint, LeaderClient
from labrys.control.systems.clients.refusals import confirmed_refusal
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError

_DATABASE: Final = "labrys"
_COLLECTION: Final = "kv"
NOT_PRIMARY: Final = frozenset({10058, 10107, 13435, 13436})
"""Errors of a server that cannot take the command at all, because another one is the primary."""
_EXISTS: Final = 48
_UPDATES: Final = {"w": "$set", "append": "$push"}
_IS_UNDONE: Final = "TransientTransactionError"
"""The label of errors after which a transaction has no effect."""
_OWN: Final = {"$readPreference": {"mode": "secondaryPreferred"}}


class MongoDbClient(LeaderClient[Connection]):
    """A `KeyValue`: a document for each key, with its value in the field `v`."""

    def __init__(
        self,
        endpoint: Endpoint,
        timeout_s: float,
        *,
        read_concern: str,
        write_concern: str | int,
        reads_own: bool = False,
    ) -> None:
        """`endpoint` is that of the node's server. `reads_own`: reads go there, whatever it is."""
        super().__init__()
        self._own = endpoint
        self._timeout_s = timeout_s
        self._read_concern = {"level": "local" if reads_own else read_concern}
        self._write_concern = {"w": write_concern}
        self._reads_own = reads_own
        self._session = {"id": bson.Binary.from_uuid(uuid4())}
        self._transactions = itertools.count(1)

    def admin(self, **command: Any) -> dict[str, Any]:
        """Return the node's own answer to a command about the cluster. Raises Refusal."""
        return self._call(self._own, {**command, "$db": "admin"})

    def make_collection(self) -> None:
        """Create the collection if it does not exist: old releases cannot in a transaction."""
        asked = {"create": _COLLECTION, "writeConcern": self._write_concern, "$db": _DATABASE}
        try:
            self._call(self._primary(), asked)
        except Refusal as error:
            if error.code != _EXISTS:
                raise IndefiniteError("refused", str(error)) from error

    def get(self, key: str) -> Any:
        """Return the value, or None."""
        self.answered_by = None
        place, more = (self._own, _OWN) if self._reads_own else (self._primary(), {})
        asked = {**_find(key), "readConcern": self._read_concern, "$db": _DATABASE, **more}
        return _value(self._done(place, asked))

    def put(self, key: str, value: Any) -> None:
        """Set the value."""
        self._write(_set(key, {"$set": {"v": value}}))

    def delete(self, key: str) -> None:
        """Remove the key. DefiniteError `not-found` if it does not exist."""
        asked = {"delete": _COLLECTION, "deletes": [{"q": {"_id": key}, "limit": 1}]}
        if not self._write(asked)["n"]:
            raise confirmed_refusal(self.get, key)

    def cas(self, key: str, expect: Any, value: Any) -> None:
        """Set the value if it is `expect`; otherwise DefiniteError `mismatch` or `not-found`."""
        # `{"v": 1}` would also match a list that contains 1.
        query = {"_id": key, "$expr": {"$eq": ["$v", {"$literal": expect}]}}
        updates = [{"q": query, "u": {"$set": {"v": value}}}]
        if not self._write({"update": _COLLECTION, "updates": updates})["n"]:
            raise confirmed_refusal(self.get, key, expect)

    def append(self, key: str, value: Any) -> None:
        """Append to the list under the key; creates it if it does not exist."""
        self._write(_set(key, {"$push": {"v": value}}))

    def add(self, key: str, delta: int) -> int:
        """Add to the number under the key (0 if it does not exist), and return the sum."""
        change = {"query": {"_id": key}, "update": {"$inc": {"v": delta}}}
        asked = {"findAndModify": _COLLECTION, **change, "new": True, "upsert": True}
        return int(self._write(asked)["value"]["v"])

    def txn(self, ops: Sequence[Sequence[Any]]) -> list[list[Any]]:
        """Do all ops in one transaction, a command for each; see `KeyValue.txn`."""
        primary = self._primary()
        number = bson.Int64(next(self._transactions))
        session = {"lsid": self._session, "txnNumber": number, "autocommit": False}
        begin = {"startTransaction": True, "readConcern": {"level": "snapshot"}}
        done = []
        try:
            for f, key, value in ops:
                command = _find(key) if f == "r" else _set(key, {_UPDATES[f]: {"v": value}})
                answer = self._call(primary, {**command, **session, **begin, "$db": _DATABASE})
                begin = {}
                done.append([f, key, _value(answer) if f == "r" else value])
        except (IndefiniteError, Refusal) as error:
            raise DefiniteError("not-committed", str(error)) from error
        end = {"commitTransaction": 1, **session, "writeConcern": self._write_concern}
        self._done(primary, {**end, "$db": "admin"})
        return done

    def _write(self, command: Mapping[str, Any]) -> dict[str, Any]:
        more = {"writeConcern": self._write_concern, "$db": _DATABASE}
        return self._done(self._primary(), {**command, **more})

    def _primary(self) -> Endpoint:
        """Ask the node's server for the primary. Any error here is definite: nothing was sent."""
        try:
            primary = self.admin(isMaster=1).get("primary")
        except (IndefiniteError, Refusal) as error:
            raise UnavailableError("no-server", str(error)) from error
        if primary is None:
            raise UnavailableError("no-primary")
        host, _, port = primary.rpartition(":")
        self.answered_by = self.node_at(host)
        return host, int(port)

    def _done(self, place: Endpoint, command: Mapping[str, Any]) -> dict[str, Any]:
        """Return the answer to a command that is complete by itself, or ends a transaction."""
        try:
            answer = self._call(place, command)
        except Refusal as error:
            if error.code in NOT_PRIMARY:
                raise UnavailableError("not-primary", str(error)) from error
            is_undone = _IS_UNDONE in error.labels
            raise (DefiniteError if is_undone else IndefiniteError)(
                "refused", str(error)
            ) from error
        if lacking := answer.get("writeConcernError"):
            raise IndefiniteError("not-replicated", str(lacking.get("errmsg", lacking)))
        return answer

    def _call(self, place: Endpoint, command: Mapping[str, Any]) -> dict[str, Any]:
        connection = self._connections.get(place)
        if connection is None:
            connection = self._connections[place] = Connection(*place, self._timeout_s)
        try:
            return connection.call(command)
        except IndefiniteError:
            self._drop(place)
            raise


def _find(key: str) -> dict[str, Any]:
    return {"find": _COLLECTION, "filter": {"_id": key}, "limit": 1, "singleBatch": True}


def _set(key: str, change: Mapping[str, Any]) -> dict[str, Any]:
    """Return the command that changes a document, or creates it."""
    return {"update": _COLLECTION, "updates": [{"q": {"_id": key}, "u": change, "upsert": True}]}


def _value(found: Mapping[str, Any]) -> Any:
    """Return the value in the answer to `_find`, or None."""
    documents = found["cursor"]["firstBatch"]
    return documents[0]["v"] if documents else None
