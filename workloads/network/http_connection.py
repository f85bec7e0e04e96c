"""One HTTP/1.1 connection, on which each request is sent once.

`http.client` only opens the connection, with TLS if the URL asks for it. Its requests and responses
would take most of a client's CPU time, so they are written and read here.
"""

import socket
import time
from functools import partial
from http.client import HTTPConnection, HTTPSConnection
from typing import Final
from urllib.parse import SplitResult, urlsplit

from labrys.workloads.client import IndefiniteError, UnavailableError
from labrys.workloads.network import sockets
from labrys.workloads.network.http_answer import Answer, read_answer

BYTES_MAX: Final = 128 << 20
"""The default limit for the body of a response, which keeps an endless one from filling memory."""
_RECEIVE_BYTES: Final = 1 << 16


class HttpLink:
    """The connection of a built-in client to the server at one URL."""

    def __init__(self, url: str, connect_timeout_s: float, bytes_max: float = BYTES_MAX) -> None:
        """A response may have a body of at most `bytes_max`."""
        place = urlsplit(url)
        self._host, self._prefix = place.netloc, place.path
        self._connect_timeout_s = connect_timeout_s
        self._bytes_max = bytes_max
        self._connection = connection_to(place, connect_timeout_s)

    def request(
        self, method: str, path: str, timeout_s: float, headers: str = "", content: bytes = b""
    ) -> Answer:
        """Return the response to a request. `path` is quoted, and `headers` are complete lines.

        Raises UnavailableError if nothing was sent, and otherwise IndefiniteError.
        """
        connection = self._connection
        connection.timeout = min(self._connect_timeout_s, timeout_s)
        try:
            opened = connected(connection, timeout_s)
        except OSError as error:
            problem = f"{self._host}: {error}"
            raise UnavailableError("no-connection", problem, reconnects=True) from error
        if content:
            headers += f"Content-Length: {len(content)}\r\n"
        head = f"{method} {self._prefix}{path} HTTP/1.1\r\nHost: {self._host}\r\n{headers}\r\n"
        return exchange(connection, opened, head.encode() + content, timeout_s, self._bytes_max)

    def close(self) -> None:
        """Disconnect. The next request connects again."""
        self._connection.close()


def connection_to(place: SplitResult, connect_timeout_s: float) -> HTTPConnection:
    """Return a connection that is not open yet. With TLS, it cannot share the loop."""
    kind = HTTPSConnection if place.scheme == "https" else _PlainConnection
    return kind(place.netloc, timeout=connect_timeout_s)


def connected(connection: HTTPConnection, timeout_s: float) -> socket.socket:
    """Return the socket; a new one if the server has closed the last. Raises OSError.

    On a new socket, the server may be silent for `timeout_s`.
    """
    opened: socket.socket | None = connection.sock
    if opened is not None and not sockets.has_news(opened):
        return opened
    connection.close()
    try:
        connection.connect()
    except OSError:
        connection.close()
        raise
    opened = connection.sock
    if opened is None:
        raise ConnectionAbortedError("the client was closed")
    opened.settimeout(timeout_s)
    return opened


def exchange(
    connection: HTTPConnection,
    opened: socket.socket,
    request: bytes,
    within_s: float | None = None,
    bytes_max: float = BYTES_MAX,
) -> Answer:
    """Send a request and return its response. `within_s` limits the time for both together.

    Raises IndefiniteError. That closes the connection, because the rest of the response would be
    taken for the next one.
    """
    try:
        if within_s is None:
            receive = partial(opened.recv, _RECEIVE_BYTES)
        else:
            receive = partial(_receive_until, opened, time.monotonic() + within_s)
            opened.settimeout(within_s)
        opened.sendall(request)
        answer = read_answer(receive, bytes_max, is_head=request.startswith(b"HEAD "))
    except (OSError, ValueError) as error:
        connection.close()
        code = "timeout" if isinstance(error, TimeoutError) else "broken-connection"
        raise IndefiniteError(code, str(error)) from error
    except IndefiniteError:
        connection.close()
        raise
    if answer.is_last:
        connection.close()
    return answer


class _PlainConnection(HTTPConnection):
    def connect(self) -> None:
        assert self.timeout is not None, "connection_to sets it"
        self.sock = sockets.connect((self.host, self.port), self.timeout)


def _receive_until(opened: socket.socket, deadline_s: float) -> bytes:
    left_s = deadline_s - time.monotonic()
    if left_s <= 0:
        raise TimeoutError("timed out")
    opened.settimeout(left_s)
    return opened.recv(_RECEIVE_BYTES)
