"""Answers the DNS queries of containers (RFC 1035), as Docker's name server does."""

import struct
from collections.abc import Callable, Sequence
from ipaddress import IPv4Address
from typing import Final

ADDRESS: Final = "127.0.0.11"
PORT: Final = 53
_HEAD: Final = struct.Struct("!6H")
_RECORD: Final = struct.Struct("!HHHIH")
_A, _PTR = 1, 12
_INTERNET: Final = 1
_IS_ANSWER: Final = 0x8180
"""The flags of a response from a server that offers recursion."""
_NO_SUCH_NAME: Final = 3
_NAME_OF_QUESTION: Final = 0xC000 | _HEAD.size
_TTL_S: Final = 600
_RECORDS_MAX: Final = 12
"""So many fit into a datagram of 512 bytes beside any name."""
_REVERSE: Final = ["in-addr", "arpa"]


def answer(
    query: bytes,
    addresses_of: Callable[[str], Sequence[str]],
    name_of: Callable[[str], str | None],
) -> bytes | None:
    """Return the response to a query; None if it is malformed."""
    labels, at = [], _HEAD.size
    while at < len(query) and query[at]:
        labels.append(query[at + 1 : at + 1 + query[at]].decode("latin-1").lower())
        at += 1 + query[at]
    end = at + 5
    if end > len(query):
        return None
    kind = int.from_bytes(query[at + 1 : at + 3])
    if labels[-2:] == _REVERSE:
        name = name_of(".".join(reversed(labels[:-2])))
        exists, found = name is not None, [_encoded(name)] if name and kind == _PTR else []
    else:
        addresses = addresses_of(".".join(labels))[:_RECORDS_MAX]
        exists = bool(addresses)
        found = [IPv4Address(each).packed for each in addresses if kind == _A]
    flags = _IS_ANSWER | (0 if exists else _NO_SUCH_NAME)
    head = _HEAD.pack(int.from_bytes(query[:2]), flags, 1, len(found), 0, 0)
    records = (
        _RECORD.pack(_NAME_OF_QUESTION, kind, _INTERNET, _TTL_S, len(data)) + data for data in found
    )
    return head + query[_HEAD.size : end] + b"".join(records)


def _encoded(name: str) -> bytes:
    labels = (label.encode()[:63] for label in name.split("."))
    return b"".join(bytes([len(label)]) + label for label in labels) + b"\0"
