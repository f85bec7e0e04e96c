"""Reads an answer of HTTP/1.1 (RFC 9112)."""

from collections.abc import Mapping, Sequence
from http import HTTPStatus
from io import BufferedIOBase
from typing import Any, Final, NamedTuple

import msgspec

from labrys.checkers.run.errors import _BAD_ANSWER, _COMPLETE, _MALFORMED
from labrys.workloads.client import DefiniteError, IndefiniteError

_LINE_BYTES_MAX: Final = 1 << 16
_CHUNK_BYTES: Final = 1 << 20
_WITHOUT_CONTENT: Final = (HTTPStatus.NO_CONTENT, HTTPStatus.NOT_MODIFIED)
_NOT_NOW: Final = (408, 421, 425, 429)
"""The statuses from 400 to 499 that are about the server rather than the request."""


class NotServedError(DefiniteError):
    """A refusal whose status says that the server did not look at the data."""


class Response(NamedTuple):
    """What `JsonClient.call` returns with `raw=True`."""

    status: int
    headers: Mapping[str, str]
    """By their names in lower case."""
    content: bytes


class Answer(NamedTuple):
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
            what = _COMPLETE if self.has_length else "the response"
            problem = f"{what} is not JSON ({error}): {self.content[:200]!r}"
            raise IndefiniteError(_BAD_ANSWER, problem) from error


def read_answer(stream: BufferedIOBase) -> Answer:
    """Return the next answer. Raises ValueError unless it is whole and well formed."""
    try:
        return _answer(stream)
    except EOFError:
        raise ValueError("the connection closed before the response was complete") from None
    except ValueError as error:
        raise ValueError(f"{_MALFORMED}: {error}") from error


def _answer(stream: BufferedIOBase) -> Answer:
    first = _line(stream)
    version, code = first[:8], first[9:12]
    if version not in (b"HTTP/1.1", b"HTTP/1.0") or not code.isdigit():
        raise ValueError(f"not an HTTP response: {first[:100]!r}")
    status, listed = int(code), _fields(stream)
    fields = dict(listed)
    is_last = version == b"HTTP/1.0" or b"close" in fields.get(b"connection", b"").lower()
    if status < HTTPStatus.OK:
        return _answer(stream)
    has_length = True
    if status in _WITHOUT_CONTENT:
        content = b""
    elif b"chunked" in fields.get(b"transfer-encoding", b"").lower():
        content = _chunks(stream)
    elif b"content-length" in fields:
        content = _exactly(stream, int(fields[b"content-length"]))
    else:
        content, is_last, has_length = stream.read(), True, False
    cookies = [value for name, value in listed if name == b"set-cookie"]
    return Answer(status, content, is_last, has_length, fields, cookies)


def _fields(stream: BufferedIOBase) -> list[tuple[bytes, bytes]]:
    fields = []
    while line := _line(stream):
        name, _, value = line.partition(b":")
        fields.append((name.lower(), value))
    return fields


def _chunks(stream: BufferedIOBase) -> bytes:
    content = b""
    while size_bytes := int(_line(stream).partition(b";")[0], 16):
        content += _exactly(stream, size_bytes)
        if _line(stream):
            raise ValueError("a chunk of the response is longer than its declared size")
    _fields(stream)
    return content


def _exactly(stream: BufferedIOBase, size_bytes: int) -> bytes:
    if size_bytes < 0:
        raise ValueError(f"the response has a negative size: {size_bytes} bytes")
    content = b""
    while len(content) < size_bytes:
        more = stream.read(min(size_bytes - len(content), _CHUNK_BYTES))
        if not more:
            raise EOFError
        content += more
    return content


def _line(stream: BufferedIOBase) -> bytes:
    line = stream.readline(_LINE_BYTES_MAX)
    if len(line) == _LINE_BYTES_MAX:
        raise ValueError(f"the response has a line of {_LINE_BYTES_MAX} bytes or more")
    if not line.endswith(b"\n"):
        raise EOFError
    return line.rstrip(b"\r\n")
