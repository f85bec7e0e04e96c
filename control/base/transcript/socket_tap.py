"""Passes the traffic of real clients to `Traffic`, whichever Python library they use.

TLS and libraries in C do not use these methods of `socket.socket`, and so are not seen.
"""

import socket
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from typing import Any
from weakref import WeakKeyDictionary

from labrys.control.base.transcript.traffic import Exchange, Traffic, current_process


@contextmanager
def tapped(traffic: Traffic, ports: Collection[int]) -> Iterator[None]:
    """Record the connections of this process to these ports."""
    plain: Any = socket.SocketType
    last: WeakKeyDictionary[socket.socket, Exchange] = WeakKeyDictionary()

    def note_sent(own: socket.socket, data: Any, size_bytes: int | None = None) -> None:
        # The call itself reports a closed socket or an argument of the wrong type.
        with suppress(OSError, TypeError):
            before = last.get(own)
            peer = (before.host, before.port) if before else own.getpeername()
            if isinstance(peer, tuple) and peer[1] in ports:
                sent = bytes(memoryview(data)[:size_bytes])
                last[own] = traffic.sent(before, peer[0], peer[1], sent, current_process.get())

    def send(own: socket.socket, data: Any, *flags: int) -> int:
        size_bytes: int = plain.send(own, data, *flags)
        note_sent(own, data, size_bytes)
        return size_bytes

    def sendall(own: socket.socket, data: Any, *flags: int) -> None:
        note_sent(own, data)
        plain.sendall(own, data, *flags)

    def sendmsg(own: socket.socket, buffers: Any, *more: Any) -> int:
        parts = [*buffers]
        size_bytes: int = plain.sendmsg(own, parts, *more)
        note_sent(own, b"".join(parts), size_bytes)
        return size_bytes

    def recv(own: socket.socket, size_bytes: int, flags: int = 0) -> bytes:
        data: bytes = plain.recv(own, size_bytes, flags)
        if not flags:
            traffic.received(last.get(own), data)
        return data

    def recv_into(own: socket.socket, buffer: Any, nbytes: int = 0, flags: int = 0) -> int:
        size_bytes: int = plain.recv_into(own, buffer, nbytes, flags)
        if not flags and (before := last.get(own)):
            traffic.received(before, bytes(memoryview(buffer)[:size_bytes]))
        return size_bytes

    methods = {each.__name__: each for each in (send, sendall, sendmsg, recv, recv_into)}
    if any(getattr(socket.socket, name) is not getattr(plain, name) for name in methods):
        methods = {}  # Another run or library has replaced them.
    for name, method in methods.items():
        setattr(socket.socket, name, method)
    try:
        yield
    finally:
        for name in methods:
            delattr(socket.socket, name)
