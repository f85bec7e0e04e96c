"""Turns the bytes of an exchange into a request that can be stored and shown."""

import base64
import io
import re
import zlib
from collections.abc import Iterator
from contextlib import suppress
from typing import Final

from labrys.control.base.secrets.compressed import format_of
from labrys.control.base.secrets.masking import is_revealing
from labrys.control.base.secrets.requests import Secrets
from labrys.control.base.transcript.traffic import MESSAGE_BYTES_MAX, Exchange
from labrys.control.report.diagram import postgres, resp
from labrys.control.store.files.transcript import Request

_SHOWN_CHARS_MAX: Final = 1_000
_REQUEST_CHARS_MAX: Final = 10_000
_REQUEST_LINE: Final = re.compile(rb"([A-Z]+) (\S+) HTTP/1\.\d\r\n")
_STATUS_LINE: Final = re.compile(rb"HTTP/1\.\d (\d{3}[ -~]*)\r\n")
_SQL_QUERY: Final = re.compile(rb"Q\0...([^\0]*)\0", re.DOTALL)
_CHUNK: Final = re.compile(rb"(?:\r\n)?([0-9a-fA-F]{1,8})[^\r]*\r\n")
_VERSION_FIELD: Final = re.compile(r'(?i)\b(\w{0,30}version)"?[:=] ?"?([\w.+-]+)')
_LEFT_TO_CURL: Final = frozenset(
    {"content-length", "transfer-encoding", "connection", "accept-encoding", "user-agent"}
)


def request_of(exchange: Exchange, secrets: Secrets) -> Request | None:
    """Return None for a handshake, and for a binary protocol, whose secrets cannot be found."""
    where = exchange.sent_ns, exchange.host, exchange.port
    if (start := _REQUEST_LINE.match(exchange.request)) is None:
        query = _SQL_QUERY.fullmatch(exchange.request)  # Its comments need their line breaks.
        text = _readable(query[1]) if query else _described(exchange.request)
        if text is None or postgres.is_handshake(text):
            return None
        response = _described(exchange.response) or _as_text(exchange.response)
        return Request(
            *where, _cut(secrets.payload(text), _REQUEST_CHARS_MAX), _cut(secrets.payload(response))
        )
    fields, body = _parts(exchange.request)
    headers, login = [], ""
    for name, value in fields:
        is_default = (name.lower(), value) == ("accept", "*/*") or (
            name.lower() == "host" and value.partition(":")[0] == exchange.host
        )
        if name.lower() == "authorization" and (login := _login(value, secrets)):
            continue
        if not is_default and name.lower() not in _LEFT_TO_CURL:
            headers.append((name, secrets.header(name, value)))
    is_withheld = bool(format_of("", body)) and is_revealing("", io.BytesIO(body))
    masked = "" if is_withheld else secrets.payload(body.decode(errors="surrogateescape"))
    response, server = _http_response(exchange.response)
    return Request(
        *where,
        body=masked.encode(errors="surrogateescape").decode("latin-1"),
        response=_cut(secrets.payload(response)),
        method=start[1].decode(),
        target=secrets.payload(start[2].decode(errors="replace")),
        headers=tuple(headers),
        login=login,
        is_cut=is_withheld or len(exchange.request) >= MESSAGE_BYTES_MAX,
        server=secrets.text(server),
    )


def announced_versions(exchange: Exchange) -> Iterator[str]:
    """Yield the headers of a response that state a version, and such fields of a health check."""
    is_http = _STATUS_LINE.match(exchange.response)
    fields, body = _parts(exchange.response) if is_http else ([], exchange.response)
    if exchange.is_probe:
        fields += _VERSION_FIELD.findall(body.decode(errors="replace"))
    for name, value in fields:
        if re.search(r"(?i)version$|^server$", name) and re.search(r"\d\.\d|^v\d", value):
            yield _cut(f"{name}: {value}")


def _login(authorization: str, secrets: Secrets) -> str:
    scheme, _, encoded = authorization.partition(" ")
    with suppress(ValueError):
        user, _, password = base64.b64decode(encoded).decode().partition(":")
        # Some services take a token as the user's name.
        if scheme.lower() == "basic" and password and re.fullmatch(r"[\w.@-]{1,15}", user):
            return f"{secrets.text(user)}:{secrets.label('password', password)}"
    return ""


def _parts(message: bytes) -> tuple[list[tuple[str, str]], bytes]:
    """Return the headers and the body of an HTTP message, which may be incomplete."""
    head, _, body = message.partition(b"\r\n\r\n")
    lines = (line.partition(":") for line in head.decode(errors="replace").split("\r\n")[1:])
    if re.search(rb"(?i)\ntransfer-encoding: *chunked", head):
        chunks, at = [], 0
        while size := _CHUNK.match(body, at):
            at = size.end() + int(size[1], 16)
            chunks.append(body[size.end() : at])
        body = b"".join(chunks)
    return [(name, value.strip()) for name, _, value in lines], body


def _http_response(data: bytes) -> tuple[str, str]:
    """Return the status with the body, and the name of the server."""
    if (status := _STATUS_LINE.match(data)) is None:
        return _as_text(data), ""
    fields, body = _parts(data)
    headers = {name.lower(): value for name, value in fields}
    if headers.get("content-encoding") == "gzip":
        with suppress(zlib.error):
            body = zlib.decompressobj(zlib.MAX_WBITS | 16).decompress(body, MESSAGE_BYTES_MAX)
    text = f"HTTP {status[1].decode().strip()}\n{_as_text(body) or '(empty body)'}"
    return text.strip(), headers.get("server", "")


def _described(data: bytes) -> str | None:
    return postgres.describe(data) or resp.describe(data) or _readable(data)


def _readable(data: bytes) -> str | None:
    text = data.decode(errors="surrogateescape").replace("\r\n", "\n").strip()
    return text if re.search("[\0-\x08\udc80-\udcff]", text[:_SHOWN_CHARS_MAX]) is None else None


def _as_text(data: bytes) -> str:
    text = _readable(data)
    return f"({len(data)} bytes of binary data)" if text is None else text


def _cut(text: str, chars_max: int = _SHOWN_CHARS_MAX) -> str:
    text = text.encode(errors="replace").decode()
    return text if len(text) <= chars_max else f"{text[:chars_max]}…"
