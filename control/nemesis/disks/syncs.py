"""Learns when the database calls `sync` or `syncfs`, which the kernel does not pass to FUSE.

This file runs on the nodes, so it uses only the standard library. The database starts through
`gate.c`, which installs a seccomp filter for both calls and sends its listener here; see
seccomp_unotify(2). Each node has its own network, and so its own abstract socket.
"""

import fcntl
import os
import socket
import struct
from collections.abc import Callable
from contextlib import suppress
from select import POLLIN, poll
from threading import Thread

_ADDRESS = "\0labrys-disk"
_RECEIVE, _SEND, _CONTINUE = 0xC0502100, 0xC0182101, 1
_REQUEST, _RESPONSE = struct.Struct("Q72x"), struct.Struct("Q12xI")


def watch(on_sync: Callable[[], None]) -> None:
    """Call `on_sync` in another thread before each such call returns."""
    with suppress(OSError):  # The gate then finds nobody, and installs no filter.
        gates = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        gates.bind(_ADDRESS)
        Thread(target=_serve, args=(gates, on_sync), daemon=True).start()


def _serve(gates: socket.socket, on_sync: Callable[[], None]) -> None:
    waiting = poll()
    waiting.register(gates, POLLIN)
    while True:
        for file, events in waiting.poll():
            if file == gates.fileno():
                for listener in socket.recv_fds(gates, 1, 1)[1]:
                    waiting.register(listener, POLLIN)
            elif events & POLLIN:
                with suppress(OSError):  # The caller was killed meanwhile.
                    fcntl.ioctl(file, _RECEIVE, request := bytearray(_REQUEST.size))
                    on_sync()
                    fcntl.ioctl(file, _SEND, _RESPONSE.pack(*_REQUEST.unpack(request), _CONTINUE))
            else:  # All processes with this filter have ended.
                waiting.unregister(file)
                os.close(file)
