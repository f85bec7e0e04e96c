"""The oracle for reading HTTP responses: a plain reader that goes line by line."""

from http import HTTPStatus
from io import BufferedIOBase

from labrys.checkers.run.errors import MALFORMED
from labrys.workloads.network.http_answer import Answer

_LINE_BYTES_MAX = 1 << 16
_CHUNK_BYTES = 1 << 20
_WITHOUT_CONTENT = (HTTPStatus.NO_CONTENT, HTTPStatus.NOT_MODIFIED)


def read_answer(stream: BufferedIOBase) -> Answer:
    """Return the next answer. Raises ValueError unless it is whole and well formed."""
    try:
        return _answer(stream)
    except EOFError:
        raise ValueError("the connection closed before the response was complete") from None
    except ValueError as error:
        raise ValueError(f"{MALFORMED}: {error}") from error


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
