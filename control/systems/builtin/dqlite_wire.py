"""dqlite's protocol: one connection to one server, each request sent once.

Everything consists of little-endian words of 8 bytes. https://dqlite.io/docs/reference/wire-protocol
"""

import struct
from typing import Any, Final

from labrys.control.systems.clients.wire import Wire
from labrys.workloads.client import IndefiniteError

_VERSION: Final = 1
_WORD: Final = 8
_HEAD: Final = struct.Struct("<IBBH")
"""The number of words that follow, and what they are."""
_WORDS_MAX: Final = 1 << 23

_LEADER, _OPEN, _EXECUTE, _QUERY, _CLUSTER = 0, 3, 8, 9, 16
_FAILURE: Final = 0
_FORMAT_WITH_ROLES: Final = 1
_INTEGER, _FLOAT, _TEXT, _NULL, _BOOLEAN = 1, 2, 3, 5, 11
_NO_MORE_ROWS, _MORE_ROWS = 0xFF, 0xEE
"""The first byte of what stands in the place of another row."""


class Refusal(Exception):
    """The server refused a request."""

    def __init__(self, code: int, message: str) -> None:
        super().__init__(f"{message} (error {code})")
        self.code = code


class Connection:
    """A connection to one server. Do not use it again after any error but a Refusal."""

    def __init__(self, host: str, port: int, timeout_s: float) -> None:
        """Connect. Raises UnavailableError."""
        self._wire = Wire((host, port), timeout_s)
        with self._wire.handshake():
            self._wire.send(_word(_VERSION))

    def close(self) -> None:
        """Disconnect. The server rolls back what was not committed."""
        self._wire.close()

    def leader(self) -> str:
        """Return the address of the server that this one regards as the leader; or nothing."""
        answer = self._call(_LEADER, _word(0))
        answer.word()  # its number
        return answer.text()

    def roles(self) -> dict[str, int]:
        """Return the role of each member by address; 0 is a voter."""
        answer = self._call(_CLUSTER, _word(_FORMAT_WITH_ROLES))
        members = {}
        for _ in range(answer.word()):
            answer.word()  # its number
            address = answer.text()
            members[address] = answer.word()
        return members

    def open(self, database: str) -> None:
        """Open the database of the statements that follow."""
        self._call(_OPEN, _text(database) + _word(0) + _text("volatile"))

    def execute(self, statement: str) -> int:
        """Run a statement, and return how many rows it changed."""
        answer = self._call(_EXECUTE, _word(0) + _text(statement))
        answer.word()  # the number of the last row
        return answer.word()

    def query(self, statement: str) -> list[list[Any]]:
        """Run a statement, and return its rows."""
        answer = self._call(_QUERY, _word(0) + _text(statement))
        rows: list[list[Any]] = []
        while answer.rows(rows):
            answer = self._answer()
        return rows

    def _call(self, kind: int, body: bytes) -> "_Answer":
        """Return the answer to a request. Raises Refusal; IndefiniteError without an answer."""
        self._wire.send(_HEAD.pack(len(body) // _WORD, kind, 0, 0) + body)
        return self._answer()

    def _answer(self) -> "_Answer":
        words, kind, _, _ = _HEAD.unpack(self._wire.read_exactly(_HEAD.size))
        if words > _WORDS_MAX:
            raise self._wire.malformed(f"too large: {words} words")
        answer = _Answer(self._wire.read_exactly(words * _WORD))
        if kind == _FAILURE:
            raise Refusal(answer.word(), answer.text())
        return answer


class _Answer:
    """The body of an answer, read from its beginning to its end."""

    def __init__(self, body: bytes) -> None:
        self._body = body
        self._at = 0

    def word(self) -> int:
        return int(self._unpacked("<Q"))

    def text(self) -> str:
        end = self._body.index(0, self._at)
        text = self._body[self._at : end].decode()
        self._at = end + 1 + -(end + 1) % _WORD
        return text

    def rows(self, into: list[list[Any]]) -> bool:
        """Add the rows of this answer, and return whether more follow in another one."""
        columns = self.word()
        for _ in range(columns):
            self.text()  # its name
        while (first := self._body[self._at]) not in (_NO_MORE_ROWS, _MORE_ROWS):
            size = -(-columns // 2)
            kinds = self._body[self._at : self._at + size]
            self._at += size + -size % _WORD
            # Two columns have their types in one byte.
            into.append([self._value(kinds[n // 2] >> 4 * (n % 2) & 15) for n in range(columns)])
        return first == _MORE_ROWS

    def _value(self, kind: int) -> Any:
        if kind in (_INTEGER, _BOOLEAN):
            return self._unpacked("<q")
        if kind == _FLOAT:
            return self._unpacked("<d")
        if kind == _TEXT:
            return self.text()
        if kind == _NULL:
            self._at += _WORD
            return None
        raise IndefiniteError("unknown-type", str(kind))

    def _unpacked(self, form: str) -> Any:
        (value,) = struct.unpack_from(form, self._body, self._at)
        self._at += _WORD
        return value


def _word(number: int) -> bytes:
    return struct.pack("<Q", number)


def _text(text: str) -> bytes:
    content = text.encode() + b"\0"
    return content + bytes(-len(content) % _WORD)
