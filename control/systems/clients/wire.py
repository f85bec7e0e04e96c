"""The socket of clients that speak a database's protocol themselves.

It decides what a failure means for an op. Until the handshake is over, no request has left: the
server is unavailable. From then on the outcome is indefinite, even if a request was not sent whole,
because an op may consist of several.
"""

import socket
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any, Final, TypeVar

from labrys.checkers.run.errors import MALFORMED
from labrys.workloads.client import IndefiniteError, UnavailableError
from labrys.workloads.network import sockets

_T = TypeVar("_T")
_CONNECT_TIMEOUT_S: Final = 1.0
_LINE_BYTES_MAX: Final = 1 << 16
_CHUNK_BYTES: Final = 1 << 16
_CODES: Final = {"timeout": "timeout", "closed": "broken-connection", "broken": "broken-connection"}


class Wire:
    """A TCP connection on which a request and its whole answer may take `timeout_s`.

    Sending and reading raise IndefiniteError. That closes the connection: the rest of an answer
    would be taken for the next one.
    """

    def __init__(
        self, endpoint: tuple[str, int], timeout_s: float, *, codes: Mapping[str, str] = _CODES
    ) -> None:
        """Connect. Raises UnavailableError. `codes` are those of IndefiniteError, by cause."""
        self._endpoint = endpoint
        self._timeout_s = timeout_s
        self._codes = codes
        self._unread = bytearray()
        try:
            self._socket = sockets.connect(endpoint, min(_CONNECT_TIMEOUT_S, timeout_s))
        except OSError as error:
            raise self._unavailable(error) from error
        self._deadline_s = time.monotonic() + timeout_s

    @contextmanager
    def handshake(self) -> Iterator[None]:
        """Mark what comes before the first request: a failure in it raises UnavailableError."""
        try:
            yield
        except IndefiniteError as error:
            raise self._unavailable(error) from error

    def send(self, data: bytes, *, is_request: bool = True) -> None:
        """Send all of `data`. A request starts the timeout anew; the reply to a ping does not."""
        if is_request:
            self._deadline_s = time.monotonic() + self._timeout_s
        self._until_deadline(self._socket.sendall, data)

    def read_exactly(self, size_bytes: int) -> bytes:
        """Return the next bytes."""
        if size_bytes < 0:
            raise self.malformed(f"negative size: {size_bytes} bytes")
        while len(self._unread) < size_bytes:
            self._receive()
        data = bytes(self._unread[:size_bytes])
        del self._unread[:size_bytes]
        return data

    def read_line(self) -> bytes:
        """Return the next line, without the CR LF that must end it."""
        while (end := self._unread.find(b"\n", 0, _LINE_BYTES_MAX)) < 0:
            if len(self._unread) >= _LINE_BYTES_MAX:
                raise self.malformed(f"a line of more than {_LINE_BYTES_MAX} bytes")
            self._receive()
        line = bytes(self._unread[: end + 1])
        del self._unread[: end + 1]
        if not line.endswith(b"\r\n"):
            raise self.malformed(f"unexpected line ending: {line[-100:]!r}")
        return line[:-2]

    def malformed(self, problem: str) -> IndefiniteError:
        """Close, and return the error for an answer that breaks the protocol."""
        return self._give_up("broken", f"{MALFORMED}: {problem}")

    def close(self) -> None:
        """Disconnect, which also wakes a thread that waits for the server. Idempotent."""
        with suppress(OSError):  # it is closed or broken already
            self._socket.shutdown(socket.SHUT_RDWR)
        self._socket.close()

    def _receive(self) -> None:
        chunk = self._until_deadline(self._socket.recv, _CHUNK_BYTES)
        if not chunk:
            raise self._give_up("closed", "the connection closed before the response was complete")
        self._unread += chunk

    def _until_deadline(self, call: Callable[[Any], _T], argument: object) -> _T:
        left_s = self._deadline_s - time.monotonic()
        if left_s <= 0:
            raise self._give_up("timeout", "timed out")
        try:
            self._socket.settimeout(left_s)
            return call(argument)
        except TimeoutError as error:
            raise self._give_up("timeout", str(error)) from error
        except OSError as error:
            raise self._give_up("broken", str(error)) from error

    def _give_up(self, cause: str, message: str) -> IndefiniteError:
        self.close()
        return IndefiniteError(self._codes[cause], message)

    def _unavailable(self, error: Exception) -> UnavailableError:
        host, port = self._endpoint
        return UnavailableError("no-connection", f"{host}:{port}: {error}")
