"""OP_MSG, the protocol of MongoDB: one connection, each command sent once, to the server it names.

The official driver looks for the primary by itself, and reads from any server that it is told to
connect to directly. To find stale reads a client must know which server it asks, and as what.
https://www.mongodb.com/docs/manual/reference/mongodb-wire-protocol
"""

import itertools
import struct
from collections.abc import Collection, Mapping
from typing import Any, Final

import bson

from labrys.control.systems.clients.wire import Wire

_HEAD: Final = struct.Struct("<iiiiIB")
"""Length, request, the request that it answers, kind of message, flags, and the kind of what
follows: one document."""
_OP_MSG: Final = 2013
_BYTES_MAX: Final = 48_000_000


class Refusal(Exception):
    """The server refused a command, or a part of it."""

    def __init__(self, error: Mapping[str, Any]) -> None:
        super().__init__(f"{error.get('codeName', 'error')}: {error.get('errmsg', error)}")
        self.code = int(error.get("code", 0))
        self.labels: Collection[str] = error.get("errorLabels", ())


class Connection:
    """A connection to one server. Do not use it again after any error but a Refusal."""

    def __init__(self, host: str, port: int, timeout_s: float) -> None:
        """Connect. Raises UnavailableError."""
        self._wire = Wire((host, port), timeout_s)
        self._numbers = itertools.count(1)

    def close(self) -> None:
        """Disconnect."""
        self._wire.close()

    def call(self, command: Mapping[str, Any]) -> dict[str, Any]:
        """Send a command, whose name is its first key, and return the answer.

        Raises Refusal, also if a single write was refused; IndefiniteError without a whole answer.
        """
        number, document = next(self._numbers), bson.encode(command)
        head = _HEAD.pack(_HEAD.size + len(document), number, 0, _OP_MSG, 0, 0)
        self._wire.send(head + document)
        answer = self._answer(number)
        if not answer.get("ok"):
            raise Refusal(answer)
        if refused := answer.get("writeErrors"):
            raise Refusal(refused[0])
        return answer

    def _answer(self, number: int) -> dict[str, Any]:
        head = self._wire.read_exactly(_HEAD.size)
        length, _, answers, kind, _, _ = _HEAD.unpack(head)
        if kind != _OP_MSG or answers != number or not _HEAD.size < length <= _BYTES_MAX:
            raise self._wire.malformed(f"not an answer to request {number}: {head!r}")
        try:
            return bson.decode(self._wire.read_exactly(length - _HEAD.size))
        except bson.errors.BSONError as error:
            raise self._wire.malformed(f"not a document: {error}") from error
