"""OP_MSG, the protocol of MongoDB: one connection, each command sent once, to the server it names.

The official driver looks for the primary by itself, and reads from any server that it is told to
connect to directly. To find stale reads a client must know which server it asks, and as what.
https://www.mongodb.com/docs/manual/reference/mongodb-wire-protocol
"""

import itertools
import socket
import struct
from collections.abc import Collection, Mapping
from typing import Any, Final

import bson

from labrys.workloads.client import IndefiniteError, UnavailableError

_CONNECT_TIMEOUT_S: Final = 1.0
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
        try:
            self._socket = socket.create_connection(
                (host, port), min(_CONNECT_TIMEOUT_S, timeout_s)
            )
        except OSError as error:
            raise UnavailableError("no-connection", f"{host}:{port}: {error}") from error
        self._socket.settimeout(timeout_s)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._answers = self._socket.makefile("rb")
        self._numbers = itertools.count(1)

    def close(self) -> None:
        """Disconnect."""
        self._answers.close()
        self._socket.close()

    def call(self, command: Mapping[str, Any]) -> dict[str, Any]:
        """Send a command, whose name is its first key, and return the answer.

        Raises Refusal, also if a single write was refused; IndefiniteError without a whole answer.
        """
        number, document = next(self._numbers), bson.encode(command)
        head = _HEAD.pack(_HEAD.size + len(document), number, 0, _OP_MSG, 0, 0)
        try:
            self._socket.sendall(head + document)
            answer = self._answer(number)
        except TimeoutError as error:
            raise IndefiniteError("timeout", str(error)) from error
        except (OSError, ValueError) as error:
            raise IndefiniteError("broken-connection", str(error)) from error
        if not answer.get("ok"):
            raise Refusal(answer)
        if refused := answer.get("writeErrors"):
            raise Refusal(refused[0])
        return answer

    def _answer(self, number: int) -> dict[str, Any]:
        head = self._read(_HEAD.size)
        length, _, answers, kind, _, _ = _HEAD.unpack(head)
        if kind != _OP_MSG or answers != number or not _HEAD.size < length <= _BYTES_MAX:
            raise ValueError(f"not an answer to request {number}: {head!r}")
        try:
            return bson.decode(self._read(length - _HEAD.size))
        except bson.errors.BSONError as error:
            raise ValueError(f"not a document: {error}") from error

    def _read(self, count: int) -> bytes:
        content = self._answers.read(count)
        if len(content) != count:
            raise ValueError(f"the answer ends after {len(content)} of {count} bytes")
        return content
