"""Connecting and sleeping for clients that run either in a thread or on the shared loop.

In a thread, these are the blocking calls of the standard library. On the loop, they look the same
to the client, but each wait lets the other clients run.
"""

import errno
import os
import select
import socket
import time
from contextvars import ContextVar
from typing import Any, Final, Protocol

_LOOKUP_POLL_S: Final = 0.002


class Waits(Protocol):
    """The loop, as its clients see it."""

    def wait_for(self, fd: int, event: int, timeout_s: float) -> None:
        """Return once a socket has the event POLLIN or POLLOUT. Raises TimeoutError."""

    def sleep(self, seconds: float) -> None:
        """Return after this time."""

    def forget(self, fd: int) -> None:
        """Stop watching a socket that is about to be closed."""


current_loop: Final[ContextVar[Waits | None]] = ContextVar("current_loop", default=None)
"""Set in each greenlet of the loop."""


def sleep(seconds: float) -> None:
    """Wait, without holding up the other clients."""
    (current_loop.get() or time).sleep(seconds)


def connect(endpoint: tuple[str, int], timeout_s: float) -> socket.socket:
    """Return a TCP connection. Use only `sendall` and `recv` for its data. Raises OSError."""
    loop = current_loop.get()
    if loop is None:
        connected = socket.create_connection(endpoint, timeout_s)
    else:
        connected = _connect_on(loop, endpoint, timeout_s)
    connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connected


def has_news(idle: socket.socket, within_s: float = 0) -> bool:
    """Whether a socket on which no response is awaited has something to read, such as its end."""
    waiting = select.poll()
    waiting.register(idle, select.POLLIN)
    return bool(waiting.poll(within_s * 1000))


class _LoopSocket(socket.socket):
    """A socket that waits on the loop instead of in the kernel."""

    def __init__(self, loop: Waits, family: int, timeout_s: float) -> None:
        super().__init__(family)
        self.setblocking(False)
        self._loop = loop
        self._timeout_s = timeout_s

    def settimeout(self, timeout_s: float | None) -> None:
        assert timeout_s, "every wait on the loop has a limit"
        self._timeout_s = timeout_s

    def connect(self, address: Any) -> None:
        code = self.connect_ex(address)
        if code == errno.EINPROGRESS:
            self._loop.wait_for(self.fileno(), select.POLLOUT, self._timeout_s)
            code = self.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if code:
            raise OSError(code, os.strerror(code))

    def sendall(self, data: Any, flags: int = 0) -> None:
        deadline_s = time.monotonic() + self._timeout_s
        while data:
            try:
                data = data[self.send(data, flags) :]
            except BlockingIOError:
                self._loop.wait_for(self.fileno(), select.POLLOUT, deadline_s - time.monotonic())

    def recv(self, size_bytes: int, flags: int = 0) -> bytes:
        while True:
            # Waiting first saves a call that would fail, and keeps an endless response from
            # holding up the loop.
            self._loop.wait_for(self.fileno(), select.POLLIN, self._timeout_s)
            try:
                return super().recv(size_bytes, flags)
            except BlockingIOError:
                continue

    def close(self) -> None:
        self._loop.forget(self.fileno())
        super().close()


def _connect_on(loop: Waits, endpoint: tuple[str, int], timeout_s: float) -> socket.socket:
    addresses = _addresses(loop, endpoint)
    while True:
        family, _, _, _, address = addresses.pop(0)
        opened = _LoopSocket(loop, family, timeout_s)
        loop.forget(opened.fileno())  # Its last owner may have been collected without `close`.
        try:
            opened.connect(address)
        except BaseException as error:
            opened.close()
            if not (addresses and isinstance(error, OSError)):
                raise
        else:
            return opened


def _addresses(loop: Waits, endpoint: tuple[str, int]) -> list[Any]:
    """Return the addresses of a host. A name is looked up in a thread, because that can block."""
    try:
        return socket.getaddrinfo(*endpoint, type=socket.SOCK_STREAM, flags=socket.AI_NUMERICHOST)
    except socket.gaierror:
        from concurrent.futures import ThreadPoolExecutor

        pool = ThreadPoolExecutor(1)
        lookup = pool.submit(socket.getaddrinfo, *endpoint, type=socket.SOCK_STREAM)
        pool.shutdown(wait=False)
    while not lookup.done():
        loop.sleep(_LOOKUP_POLL_S)
    return lookup.result()
