"""Overwrites the credentials in a packet capture with asterisks, so that no length changes."""

import mmap
import socket
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from labrys.control.base.secrets.masking import Masker

_FILE_HEADER_BYTES: Final = 24
_RECORD: Final = struct.Struct("=8xI4x")
_BATCH_BYTES: Final = 4 << 20
_OVERLAP_BYTES: Final = 16 << 10

_Span = tuple[int, int]


def mask_packets(file: Path, masker: Masker) -> None:
    """Mask a pcap file of raw IP packets in place. Raises OSError."""
    if file.stat().st_size <= _FILE_HEADER_BYTES:
        return
    with file.open("r+b") as content, mmap.mmap(content.fileno(), 0) as data:
        for _ in range(2):  # A later packet may show that a value is a credential.
            for spans in _streams(data):
                _mask(data, spans, masker)


def _streams(data: mmap.mmap) -> Iterator[list[_Span]]:
    """Yield the payloads of each direction of each connection, since a value may span packets."""
    streams: dict[bytes, list[_Span]] = {}
    at, due = _FILE_HEADER_BYTES, _BATCH_BYTES
    while (begin := at + _RECORD.size) < len(data):
        at = min(begin + _RECORD.unpack_from(data, at)[0], len(data))
        ends, header_bytes = _headers(data[begin : min(begin + 128, at)].ljust(128, b"\0"))
        if begin + header_bytes < at:
            streams.setdefault(ends, []).append((begin + header_bytes, at))
        if at > due:
            yield from streams.values()
            due = at + _BATCH_BYTES
            recent = {key: its for key, its in streams.items() if its[-1][1] > at - _BATCH_BYTES}
            streams = {key: _last(its) for key, its in recent.items()}
    yield from streams.values()


def _headers(packet: bytes) -> tuple[bytes, int]:
    """Return the addresses and ports of a packet, and the length of its headers."""
    if packet[0] >> 4 == 4:
        protocol, addresses, at = packet[9], packet[12:20], packet[0] % 16 * 4
    else:
        protocol, addresses, at = packet[6], packet[8:40], 40
    if protocol != socket.IPPROTO_TCP:
        return addresses, at
    return addresses + packet[at : at + 4], at + (packet[at + 12] >> 4) * 4


def _last(spans: list[_Span]) -> list[_Span]:
    count = size = 0
    while count < len(spans) and size < _OVERLAP_BYTES:
        count += 1
        size += spans[-count][1] - spans[-count][0]
    return spans[-count:]


def _mask(data: mmap.mmap, spans: list[_Span], masker: Masker) -> None:
    payload = b"".join(data[begin:end] for begin, end in spans)
    masked = masker.blanked(payload)
    at = 0
    for begin, end in spans if masked != payload else ():
        data[begin:end] = masked[at : at + end - begin]
        at += end - begin
