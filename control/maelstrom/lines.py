"""The form of a message: one line of JSON with `src`, `dest` and `body`."""

import re
from typing import Any, Final

import msgspec

from labrys.workloads.lines.envelope import Body

_CLIENT: Final = re.compile(r"c\d+")
_WHOLE_BYTES_MAX: Final = 800
_KEYS: Final = ("src", "dest", "body")


class Envelope(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A message. Its body is decoded only for clients and services."""

    src: str
    dest: str
    body: msgspec.Raw
    id: Any = None


class _Head(msgspec.Struct, omit_defaults=True):
    type: Any = None
    msg_id: Any = None
    in_reply_to: Any = None


_decode: Final = msgspec.json.Decoder(Envelope).decode


def is_client(name: str) -> bool:
    """Whether it is the name of a client."""
    return _CLIENT.fullmatch(name) is not None


def parsed(line: bytes) -> Envelope:
    """Return the message of a line. Raises ValueError with the reason why it is none."""
    try:
        line.decode()
        message = _decode(line)
    except (ValueError, RecursionError):
        raise ValueError(_why_not(line)) from None
    if memoryview(message.body)[0] != ord("{"):
        raise ValueError('its "body" is not an object')
    return message


def body_of(message: Envelope) -> Body:
    """Return the decoded body. Raises ValueError."""
    try:
        return msgspec.json.decode(message.body, type=Body)
    except (ValueError, RecursionError) as error:
        raise ValueError(f'its "body" cannot be read: {error}') from None


def envelope(src: str, dest: str, body: Body) -> Envelope:
    """Return a message of a client or a service."""
    return Envelope(src, dest, msgspec.Raw(msgspec.json.encode(body)))


def line_of(message: Envelope, number: int) -> bytes:
    """Return a message as a node gets it, without the end of the line."""
    return msgspec.json.encode(Envelope(message.src, message.dest, message.body, number))


def shortened(message: Envelope, line: bytes) -> bytes:
    """Return the line of a message, or for a long one a short one of the same type."""
    if len(line) <= _WHOLE_BYTES_MAX:
        return line
    try:
        head = msgspec.to_builtins(msgspec.json.decode(message.body, type=_Head))
    except (ValueError, RecursionError):
        head = {}
    small = {key: value for key, value in head.items() if len(str(value)) <= 100}
    begins = bytes(memoryview(message.body)[: _WHOLE_BYTES_MAX // 2]).decode(errors="ignore")
    body = {**small, "bytes": len(message.body), "begins": begins}
    return msgspec.json.encode({"src": message.src, "dest": message.dest, "body": body})


def _why_not(line: bytes) -> str:
    if not line.strip():
        return "it is empty"
    try:
        line.decode()
        found = msgspec.json.decode(line)
    except UnicodeError:
        return "it is not UTF-8"
    except RecursionError:
        return "it is nested too deeply"
    except ValueError:
        return "it is not JSON"
    if not isinstance(found, dict):
        return "it is not a JSON object"
    if missing := [key for key in _KEYS if key not in found]:
        return f'it has no "{missing[0]}"'
    if others := [key for key in found if key not in Envelope.__struct_fields__]:
        return f'"{others[0][:50]}" belongs in its "body"'
    return 'its "src" and "dest" must be the names of nodes, clients or services'
