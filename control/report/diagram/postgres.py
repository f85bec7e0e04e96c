"""Names the messages of PostgreSQL's wire protocol, version 3.

A trace may begin in the middle of a connection, so nothing here depends on earlier messages. The
client and the server use some of the same type bytes, and the shape of the body tells them apart.
The shapes also keep other binary protocols from being mistaken for this one.
"""

import re
from collections.abc import Callable, Iterator
from itertools import groupby
from typing import Final, NamedTuple

_HEADER_BYTES: Final = 5
_LENGTH_MAX: Final = 1 << 24
_NULL: Final = 0xFFFFFFFF
_ROWS_MAX: Final = 3
"""The number of consecutive data rows whose values are shown."""
_PARTIAL_BYTES_MIN: Final = 16
"""A shorter fragment is not recognized unless a complete message precedes it."""

SSL_REQUESTS: Final = ("SSLRequest", "GSSENCRequest")
"""The server answers these messages with a single byte."""
_UNTYPED: Final = {80877102: "CancelRequest", 80877103: "SSLRequest", 80877104: "GSSENCRequest"}
_STARTUP: Final = re.compile(rb"\0\x03\0.((?:[^\0]+\0[^\0]*\0)*)\0", re.DOTALL)
_AUTHENTICATIONS: Final = {
    **{0: "Ok", 3: "CleartextPassword", 5: "MD5Password"},
    **{10: "SASL", 11: "SASLContinue", 12: "SASLFinal"},
}
_STATES: Final = {b"T": "in a transaction", b"E": "in a failed transaction"}
_HANDSHAKE: Final = re.compile(
    r"(StartupMessage|(SSL|GSSENC)Request|Authentication|PasswordMessage|Terminate)"
)


class _Type(NamedTuple):
    code: bytes
    name: str
    shape: bytes = rb"\Z"
    """A pattern for the start of the body. By default, the body is empty."""
    detail: Callable[[bytes], str] = lambda body: ""


def describe(data: bytes) -> str | None:
    """Return the names of the messages in `data`, or None if it is not PostgreSQL traffic."""
    if (untyped := _untyped(data)) is not None:
        return untyped
    messages: list[tuple[str, str]] = []
    at = 0
    while len(data) - at >= _HEADER_BYTES:
        length = int.from_bytes(data[at + 1 : at + _HEADER_BYTES])
        end = at + 1 + length
        body = data[at + _HEADER_BYTES : end]
        kind = _type_of(data[at : at + 1], body) if 4 <= length < _LENGTH_MAX else None
        if kind is None:
            return None
        messages.append((kind.name, kind.detail(body)))
        at = end
    is_cut = at != len(data)
    if not messages or (is_cut and len(messages) == 1 and len(data) < _PARTIAL_BYTES_MIN):
        return None
    return " · ".join(_condensed(messages)) + " …" * is_cut


def is_handshake(description: str) -> bool:
    """Whether the described messages only open or close a connection, without an error."""
    return _HANDSHAKE.match(description) is not None and "ErrorResponse" not in description


def _untyped(data: bytes) -> str | None:
    """Name the first message of a connection, which has no type byte."""
    if int.from_bytes(data[:4]) != len(data):
        return None
    if startup := _STARTUP.fullmatch(data, 4):
        words = _text(startup[1]).split("\0")
        settings = (f"{name}={value}" for name, value in zip(words[::2], words[1::2], strict=False))
        return f"StartupMessage: {' '.join(settings)}"
    return _UNTYPED.get(int.from_bytes(data[4:8]))


def _type_of(code: bytes, body: bytes) -> _Type | None:
    fitting = (each for each in _TYPES if each.code == code)
    return next((each for each in fitting if re.match(each.shape, body, re.DOTALL)), None)


def _condensed(messages: list[tuple[str, str]]) -> Iterator[str]:
    """Yield each message, but only count those in a long series of the same type."""
    for name, series in groupby(messages, lambda message: message[0]):
        details = [detail for _, detail in series]
        if len(details) > 1 and not any(details):
            yield f"{name} ({len(details)} times)"
        elif len(details) > _ROWS_MAX:
            yield f"{name} ({len(details)} times): {', '.join(details[:_ROWS_MAX])}, …"
        else:
            yield from (f"{name}: {detail}" if detail else name for detail in details)


def _text(data: bytes) -> str:
    return " ".join(data.decode(errors="replace").split())


def _string(body: bytes, index: int = 0) -> str:
    """Return one of the zero-terminated strings at the start of a body."""
    return _text(b"".join(body.split(b"\0", index + 1)[index : index + 1]))


def _values(data: bytes) -> str:
    """Return a counted list of values, as in a DataRow. Binary values are shown in hexadecimal."""
    values: list[str] = []
    count, at = int.from_bytes(data[:2]), 2
    while len(values) < count and at + 4 <= len(data):
        length, at = int.from_bytes(data[at : at + 4]), at + 4
        if length == _NULL:
            values.append("NULL")
            continue
        value, at = data[at : at + length], at + length
        text = _text(value)
        values.append(text if text.isprintable() and "\ufffd" not in text else f"0x{value.hex()}")
    return f"({', '.join(values)})" if values else ""


def _parameters(body: bytes) -> str:
    rest = body.split(b"\0", 2)[-1]  # after the names of the portal and the statement
    return _values(rest[2 + 2 * int.from_bytes(rest[:2]) :])  # after the format codes


def _notice(body: bytes) -> str:
    """Return the severity, the SQLSTATE and the message."""
    fields = {field[:1]: _text(field[1:]) for field in body.split(b"\0")}
    return " ".join(fields[code] for code in (b"S", b"C", b"M") if code in fields)


_STRING: Final = rb"[^\0]*\0"
_TAG: Final = rb"([A-OQRT-Z][A-Z ]+|SELECT|SET|SHOW|SAVEPOINT|START|SECURITY|PREPARE)[A-Z \d]*\0\Z"
_TYPES: Final = (
    _Type(b"Q", "Query", rb"[^\0]*\0?\Z", _string),
    _Type(b"P", "Parse", _STRING + rb"[^\0]*(\0..|\Z)", lambda body: _string(body, 1)),
    _Type(b"B", "Bind", _STRING * 2 + rb"....", _parameters),
    _Type(b"E", "Execute", _STRING + rb"....\Z"),
    _Type(b"E", "ErrorResponse", rb"S[^\0]+\0[A-Z]", _notice),
    _Type(b"N", "NoticeResponse", rb"S[^\0]+\0[A-Z]", _notice),
    _Type(b"D", "Describe", rb"[SP]" + _STRING + rb"\Z"),
    _Type(b"D", "DataRow", rb"[\0-\x06]", _values),
    _Type(b"C", "CommandComplete", _TAG, _string),
    _Type(b"C", "Close", rb"[SP]" + _STRING + rb"\Z"),
    _Type(b"S", "Sync"),
    _Type(b"S", "ParameterStatus", _STRING * 2 + rb"\Z"),
    _Type(b"H", "Flush"),
    _Type(b"X", "Terminate"),
    _Type(b"1", "ParseComplete"),
    _Type(b"2", "BindComplete"),
    _Type(b"3", "CloseComplete"),
    _Type(b"n", "NoData"),
    _Type(b"s", "PortalSuspended"),
    _Type(b"I", "EmptyQueryResponse"),
    _Type(b"t", "ParameterDescription", rb"..(....)*\Z"),
    _Type(b"T", "RowDescription", rb"[\0-\x06]"),
    _Type(b"Z", "ReadyForQuery", rb"[ITE]\Z", lambda body: _STATES.get(body, "")),
    _Type(b"A", "NotificationResponse", rb"...." + _STRING * 2 + rb"\Z", lambda b: _string(b[4:])),
    _Type(b"K", "BackendKeyData", rb".{8}"),
    _Type(b"p", "PasswordMessage", rb"[ -~]{4}|[ -~]*\0\Z"),
    *(
        _Type(b"R", f"Authentication{name}", re.escape(number.to_bytes(4)))
        for number, name in _AUTHENTICATIONS.items()
    ),
    _Type(b"G", "CopyInResponse", rb"[\0\x01].."),
    _Type(b"H", "CopyOutResponse", rb"[\0\x01].."),
    _Type(b"W", "CopyBothResponse", rb"[\0\x01].."),
    _Type(b"d", "CopyData", rb"."),
    _Type(b"c", "CopyDone"),
)
"""The first entry that matches the type byte and the body names a message."""
