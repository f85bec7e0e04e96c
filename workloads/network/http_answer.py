"""Reads an answer of HTTP/1.1 (RFC 9112)."""

import re
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import lru_cache
from http import HTTPStatus
from typing import Any, Final, NamedTuple

import msgspec

from labrys.checkers.run.errors import BAD_ANSWER, COMPLETE, MALFORMED
from labrys.workloads.client import DefiniteError, IndefiniteError

_LINE_BYTES_MAX: Final = 1 << 16
_HEAD_BYTES_MAX: Final = 1 << 20
_END_OF_HEAD: Final = re.compile(rb"\n\r*\n")
_WITHOUT_CONTENT: Final = (HTTPStatus.NO_CONTENT, HTTPStatus.NOT_MODIFIED)
_NOT_NOW: Final = (408, 421, 425, 429)
"""The statuses from 400 to 499 that are about the server rather than the request."""


class NotServedError(DefiniteError):
    """A refusal whose status says that the server did not look at the data."""


class TooLongError(IndefiniteError):
    """A response exceeds the limit of its client."""


class Response(NamedTuple):
    """What `JsonClient.call` returns with `raw=True`."""

    status: int
    headers: Mapping[str, str]
    """By their names in lower case."""
    content: bytes


class Answer(msgspec.Struct, frozen=True):
    """What a server has answered."""

    status: int
    content: bytes
    is_last: bool
    """Whether the server closes the connection after it."""
    has_length: bool = True
    """False if the content ends with the connection, so that it may have been cut short."""
    fields: Mapping[bytes, bytes] = {}
    """Its headers, by their names in lower case."""
    cookies: Sequence[bytes] = ()
    """The values of all its `Set-Cookie` headers."""

    def refusal(self, code: str) -> DefiniteError:
        """Return the error for a status that certainly had no effect."""
        is_about_data = 400 <= self.status < 500 and self.status not in _NOT_NOW
        kind = DefiniteError if is_about_data else NotServedError
        return kind(code, self.content[:200].decode(errors="replace"))

    def raw(self) -> Response:
        """Return the answer without decoding its content."""
        headers = {
            name.decode("latin-1"): value.strip().decode("latin-1")
            for name, value in self.fields.items()
        }
        return Response(self.status, headers, self.content)

    def decoded(self) -> Any:
        """Return the content of a success as a JSON value. Raises IndefiniteError."""
        try:
            return msgspec.json.decode(self.content) if self.content else None
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
            what = COMPLETE if self.has_length else "the response"
            problem = f"{what} is not JSON ({error}): {self.content[:200]!r}"
            raise IndefiniteError(BAD_ANSWER, problem) from error


def read_answer(receive: Callable[[], bytes], bytes_max: float, *, is_head: bool = False) -> Answer:
    """Return the next answer. `receive` returns more bytes, or none at the end of the connection.

    `is_head` says that the request's method was HEAD. Raises ValueError unless the answer is
    complete and well formed, and TooLongError if its content is longer than `bytes_max`.
    """
    try:
        return _Reader(receive, bytes_max).answer(is_head=is_head)
    except (EOFError, ValueError) as error:
        raise _unreadable(error) from error


class Pieces:
    """The content of a response that need not end, as it arrives. Raises as `read_answer` does."""

    def __init__(self, receive: Callable[[], bytes], bytes_max: float) -> None:
        """Read the headers. Each piece may have `bytes_max`."""
        with _checked():
            self._reader = _Reader(receive, bytes_max)
            self._head = self._reader.final_head()
        self.status = self._head.status

    @property
    def has_more(self) -> bool:
        """Whether the next piece has begun to arrive."""
        return self._reader.has_unread

    def next(self) -> bytes:
        """Return the next piece, or none at the end of a chunked response."""
        with _checked():
            return self._reader.chunk() if self._head.is_chunked else self._reader.some()


@contextmanager
def _checked() -> Iterator[None]:
    try:
        yield
    except (EOFError, ValueError) as error:
        raise _unreadable(error) from error


def _unreadable(error: EOFError | ValueError) -> ValueError:
    if isinstance(error, EOFError):
        return ValueError("the connection closed before the response was complete")
    return ValueError(f"{MALFORMED}: {error}")


class _Head(msgspec.Struct, frozen=True):
    status: int
    is_last: bool
    is_chunked: bool
    length: int | None
    fields: Mapping[bytes, bytes]
    cookies: Sequence[bytes]


@lru_cache(maxsize=256)
def _parsed(head: bytes) -> _Head:
    """Parse the status line and the headers. A server sends the same ones again and again."""
    first, *lines = _lines(head)
    status = _status(first)
    parts = (line.partition(b":") for line in lines)
    listed = [(name.lower(), value) for name, _, value in parts]
    fields = dict(listed)
    is_last = first[:8] == b"HTTP/1.0" or b"close" in fields.get(b"connection", b"").lower()
    is_chunked, length = b"chunked" in fields.get(b"transfer-encoding", b"").lower(), None
    if status < HTTPStatus.OK or status in _WITHOUT_CONTENT:
        is_chunked, length = False, 0
    elif not is_chunked and b"content-length" in fields:
        length = int(fields[b"content-length"])
    cookies = [value for name, value in listed if name == b"set-cookie"]
    return _Head(status, is_last, is_chunked, length, fields, cookies)


def _status(line: bytes) -> int:
    if line[:8] not in (b"HTTP/1.1", b"HTTP/1.0") or not line[9:12].isdigit():
        raise ValueError(f"not an HTTP response: {line[:100]!r}")
    return int(line[9:12])


def _lines(text: bytes) -> list[bytes]:
    lines = text.split(b"\n")
    if max(map(len, lines)) >= _LINE_BYTES_MAX:
        raise _long_line()
    return [line.rstrip(b"\r") for line in lines]


def _long_line() -> ValueError:
    return ValueError(f"the response has a line of {_LINE_BYTES_MAX} bytes or more")


class _Reader:
    """Reads one answer. Its methods raise EOFError if the connection ends too early."""

    def __init__(self, receive: Callable[[], bytes], bytes_max: float) -> None:
        self._receive = receive
        self._bytes_max = bytes_max
        self._unread = self._more()

    def answer(self, *, is_head: bool) -> Answer:
        head = self.final_head()
        if is_head:
            content = b""
        elif head.length is not None:
            content = self._exactly(head.length)
        elif head.is_chunked:
            content = self._chunks()
        else:
            return Answer(head.status, self._rest(), True, False, head.fields, head.cookies)
        return Answer(head.status, content, head.is_last, True, head.fields, head.cookies)

    @property
    def has_unread(self) -> bool:
        return bool(self._unread)

    def final_head(self) -> _Head:
        head = self._head()
        while head.status < 200:
            head = self._head()
        return head

    def some(self) -> bytes:
        content, self._unread = self._unread or self._more(), b""
        return content

    def chunk(self, after_bytes: int = 0) -> bytes:
        if not (size_bytes := int(self._line().partition(b";")[0], 16)):
            return b""
        self._check_size(after_bytes + size_bytes)
        content = self._exactly(size_bytes)
        if self._line():
            raise ValueError("a chunk of the response is longer than its declared size")
        return content

    def _head(self) -> _Head:
        while (end := _END_OF_HEAD.search(self._unread)) is None:
            first, *others = _lines(self._unread)
            if others:
                _status(first)  # A server with another protocol may never send an empty line.
            if len(self._unread) > _HEAD_BYTES_MAX:
                raise ValueError(f"the response has more than {_HEAD_BYTES_MAX} bytes of headers")
            self._unread += self._more()
        head, self._unread = self._unread[: end.start()], self._unread[end.end() :]
        return _parsed(head)

    def _chunks(self) -> bytes:
        content = bytearray()
        while chunk := self.chunk(len(content)):
            content += chunk
        while self._line():
            pass  # No client needs the trailers.
        return bytes(content)

    def _exactly(self, size_bytes: int) -> bytes:
        self._check_size(size_bytes)
        if len(self._unread) < size_bytes:
            received = bytearray(self._unread)
            while len(received) < size_bytes:
                received += self._more()
            self._unread = bytes(received)
        content, self._unread = self._unread[:size_bytes], self._unread[size_bytes:]
        return content

    def _rest(self) -> bytes:
        content = bytearray(self._unread)
        while len(content) <= self._bytes_max and (more := self._receive()):
            content += more
        self._check_size(len(content))
        return bytes(content)

    def _line(self) -> bytes:
        while (end := self._unread.find(b"\n", 0, _LINE_BYTES_MAX)) < 0:
            if len(self._unread) >= _LINE_BYTES_MAX:
                raise _long_line()
            self._unread += self._more()
        line, self._unread = self._unread[:end], self._unread[end + 1 :]
        return line.rstrip(b"\r")

    def _more(self) -> bytes:
        if more := self._receive():
            return more
        raise EOFError

    def _check_size(self, size_bytes: int) -> None:
        if size_bytes < 0:
            raise ValueError(f"the response has a negative size: {size_bytes} bytes")
        if size_bytes > sys.maxsize:
            raise ValueError(f"the response has an impossible size: {size_bytes} bytes")
        if size_bytes > self._bytes_max:
            raise TooLongError(BAD_ANSWER, f"longer than {self._bytes_max} bytes")
