"""HTTP/1.1 with keep-alive: bytes in, calls to the `Api`, answers out in order.

httptools parses; this module bounds what it is given. A connection serves one request at a time:
pipelined ones wait in order, and reading stops while too many wait, so no client can make the node
hold more than a few requests for it. Nor can clients use up all connections by doing nothing: one
that does not finish its request, or does not read its answer, is disconnected after `STALLED_S`,
and at `CONNECTIONS_MAX` a new connection replaces the one that was idle the longest.
"""

import asyncio
import socket
from collections import Counter, deque
from functools import partial
from http import HTTPStatus
from typing import Any, cast

import httptools

from labrys.node.answers import JSON, Answer, fault
from labrys.node.api import Api, Call
from labrys.node.errors import MachineError
from labrys.node.metrics import Histogram

BODY_BYTES_MAX = 1 << 20
HEAD_BYTES_MAX = 32 << 10
PIPELINE_MAX = 16
CONNECTIONS_MAX = 900
"""Below the usual limit of 1,024 open files, of which the node needs some for itself."""
STALLED_S = 10.0
LATENCY_BOUNDS_S = (0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0)
_CLOSE = b"Connection: close\r\n"
_CONFIRM = b"Connection: keep-alive\r\n"
_KEEPALIVE_S = 30
"""A client whose machine is gone is noticed after about three times this."""


class _Refused(Exception):
    """Raised by the parser's callbacks; ends the connection after the answer."""

    def __init__(self, answer: Answer) -> None:
        super().__init__(answer.body)
        self.answer = answer


class Clients:
    """All connections of clients to this node."""

    def __init__(self, api: Api) -> None:
        self._api = api
        self._connections: dict[Connection, None] = {}
        """The one that was idle the longest comes first."""
        self.answered: Counter[int] = Counter()
        """Answers by status."""
        self.latency_s = Histogram(LATENCY_BOUNDS_S)

    def __len__(self) -> int:
        return len(self._connections)

    async def listen(self, address: tuple[str, int]) -> asyncio.Server:
        """Serve clients; raises MachineError if the port cannot be had."""
        host, port = address
        loop = asyncio.get_running_loop()
        try:
            return await loop.create_server(
                lambda: Connection(self._api, self), host or None, port, backlog=CONNECTIONS_MAX
            )
        except OSError as error:
            raise MachineError(
                f"cannot listen for clients on {host}:{port}: {error.strerror or error}. Is "
                "another program using the port? Choose another --http"
            ) from error

    def enter(self, connection: "Connection") -> bool:
        """Accept a connection, if necessary in place of an idle one; False when all are busy."""
        if len(self._connections) >= CONNECTIONS_MAX:
            idle = next((each for each in self._connections if each.is_idle), None)
            if idle is None:
                return False
            idle.close()
            self.leave(idle)
        self._connections[connection] = None
        return True

    def note_active(self, connection: "Connection") -> None:
        """A request begins: the connection was idle the shortest."""
        if connection in self._connections:
            del self._connections[connection]
            self._connections[connection] = None

    def leave(self, connection: "Connection") -> None:
        """Forget a closed connection."""
        self._connections.pop(connection, None)

    def cut_stalled(self, now_s: float) -> None:
        """Close the connections of stalled clients; `now_s` is the loop's time."""
        for connection in list(self._connections):
            connection.cut_if_stalled(now_s)

    def abort(self) -> None:
        """Close all connections."""
        for connection in list(self._connections):
            connection.close()


class Connection(asyncio.Protocol):
    """One client. The parser calls the `on_*` methods, in the order in which bytes arrive."""

    def __init__(self, api: Api, clients: Clients) -> None:
        self._api = api
        self._clients = clients
        self._loop = asyncio.get_running_loop()
        self._parser: Any = httptools.HttpRequestParser(self)
        self._waiting: deque[tuple[Call, bytes, bool]] = deque()
        """Each request with the Connection header of its answer, and whether it is a HEAD."""
        self._is_busy = False
        self._begun_s: float | None = None
        """Since when a request is incomplete."""
        self._choked_s = self._served_s = 0.0
        self._is_paused = False
        self._is_choked = False
        self._has_ended = False
        self._session: bytes | None = None
        self._seq: bytes | None = None
        self._expects: bytes | None = None
        self._owes_continue = False
        """Whether the client waits for a "100 Continue" that comes after earlier answers."""
        self._head_bytes = 0
        self._unseen_bytes = 0
        """Bytes that the parser has received since it last reported anything."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        _watch(transport)
        if not self._clients.enter(self):
            message = f"{CONNECTIONS_MAX} clients are connected and busy; try again later"
            self._write(fault(503, "busy", True, message), _CLOSE)

    def connection_lost(self, exc: Exception | None) -> None:
        self._clients.leave(self)

    @property
    def is_idle(self) -> bool:
        """Whether nothing is under way on it in either direction."""
        return not (self._is_busy or self._waiting or self._is_choked or self._begun_s)

    def close(self) -> None:
        """End it, at once if its client does not read."""
        if self._is_choked:
            self._transport.abort()
        else:
            self._transport.close()

    def cut_if_stalled(self, now_s: float) -> None:
        """End it if its client has not finished a request, or not read an answer, for too long."""
        if self._is_choked and now_s - self._choked_s > STALLED_S:
            self._transport.abort()
        elif self._begun_s is not None and now_s - self._begun_s > STALLED_S:
            message = f"the request was not complete after {STALLED_S:g} s"
            self._refuse(fault(408, "timeout", True, message))

    def data_received(self, data: bytes) -> None:
        if self._has_ended:
            return  # The last request asked for the end of the connection.
        self._unseen_bytes += len(data)
        try:
            self._parse(data)
            # The parser keeps the beginning of a header for itself until it has seen the end.
            self._check_head()
        except httptools.HttpParserError as error:
            cause = error.__context__
            if isinstance(cause, _Refused):
                self._refuse(cause.answer)
            elif not self._has_ended:
                self._refuse(fault(400, "bad-request", True, f"not HTTP/1.1: {error}"))
        except _Refused as refused:
            self._refuse(refused.answer)
        self._serve_next()

    def _parse(self, data: bytes) -> None:
        while True:
            try:
                self._parser.feed_data(data)
                return
            except httptools.HttpParserUpgrade as offer:
                # No upgrade is accepted, so the request counts as it is.
                if not self._has_skipped_body:
                    return  # It is served; what follows may not be HTTP and is not read.
                data = self._head_without_upgrade() + data[offer.args[0] :]
                self._parser = httptools.HttpRequestParser(self)

    def _head_without_upgrade(self) -> bytes:
        """Return the head again, for the parser skips the body of a request that offers one."""
        method, version = self._parser.get_method(), self._parser.get_http_version().encode()
        lines = [b"%b %b HTTP/%b" % (method, self._url, version)]
        lines += [b"%b: %b" % (name, value) for name, value in self._headers]
        return b"\r\n".join((*lines, b"", b""))

    def pause_writing(self) -> None:
        # The client sends and does not read: no more answers, so soon no more reading either.
        self._is_choked = True
        self._choked_s = self._loop.time()

    def resume_writing(self) -> None:
        self._is_choked = False
        self._serve_next()

    def eof_received(self) -> bool:
        # The client has said all it will say; what it asked for is still answered.
        self._has_ended = True
        return self._is_busy or bool(self._waiting)

    # ---- the parser's callbacks ---------------------------------------------------------------

    def on_message_begin(self) -> None:
        self._begun_s = self._loop.time()
        self._clients.note_active(self)
        self._url = b""
        self._headers: list[tuple[bytes, bytes]] = []
        """Those that a request with a body needs."""
        self._has_skipped_body = self._owes_continue = self._asks_keep_alive = False
        self._session = self._seq = self._expects = None
        self._is_in_head = True
        self._host_count = 0
        self._head_bytes = self._unseen_bytes = 0
        self._body = bytearray()

    def on_url(self, url: bytes) -> None:
        self._unseen_bytes = 0
        self._url += url
        self._head_bytes += len(url)

    def on_header(self, name: bytes, value: bytes) -> None:
        self._unseen_bytes = 0
        self._head_bytes += len(name) + len(value)
        if not self._is_in_head:
            return  # A trailer, behind the body.
        match name.lower():
            case b"host":
                self._host_count += 1
            case b"connection":
                self._asks_keep_alive = value.lower() == b"keep-alive"
                return
            case b"content-length" | b"transfer-encoding":
                pass
            case b"expect":
                self._expects = value.lower()
            case b"labrys-session":
                self._session = value
            case b"labrys-seq":
                self._seq = value
            case _:
                return
        self._headers.append((name, value))

    def on_headers_complete(self) -> None:
        self._check_head()
        self._is_in_head = False
        if self._host_count == 1 and self._expects is None:
            return
        if self._parser.should_upgrade() or self._parser.get_http_version() == "1.0":
            return
        if self._host_count != 1:
            raise _Refused(fault(400, "bad-request", True, "HTTP/1.1 needs one Host header"))
        if self._expects != b"100-continue":
            raise _Refused(
                fault(417, "bad-request", True, "the Expect header supports only 100-continue")
            )
        self._owes_continue = True
        self._continue()

    def _continue(self) -> None:
        """Ask for the body that the client holds back, once earlier requests are answered."""
        if not (self._is_busy or self._waiting):
            self._owes_continue = False
            self._transport.write(b"HTTP/1.1 100 Continue\r\n\r\n")

    def on_body(self, body: bytes) -> None:
        self._owes_continue = False
        self._unseen_bytes = 0
        self._body += body
        if len(self._body) > BODY_BYTES_MAX:
            message = f"the request body may have at most {BODY_BYTES_MAX} bytes"
            raise _Refused(fault(413, "too-large", True, message))

    def on_message_complete(self) -> None:
        self._unseen_bytes = 0
        method = self._parser.get_method().decode("ascii")
        is_upgrade = self._parser.should_upgrade()
        if is_upgrade and method != "CONNECT" and any(map(_announces_body, self._headers)):
            self._has_skipped_body = True
            return
        if is_upgrade or not self._parser.should_keep_alive():
            connection = _CLOSE
            self._has_ended = True
        else:
            connection = _CONFIRM if self._asks_keep_alive else b""
        is_head = method == "HEAD"
        verb = "GET" if is_head else method
        call = Call(verb, self._url, bytes(self._body), self._session, self._seq)
        self._waiting.append((call, connection, is_head))
        self._begun_s = None
        if len(self._waiting) >= PIPELINE_MAX and not self._is_paused:
            self._is_paused = True
            self._transport.pause_reading()

    def _check_head(self) -> None:
        if self._head_bytes > HEAD_BYTES_MAX or self._unseen_bytes > HEAD_BYTES_MAX:
            message = f"the URL and headers may have at most {HEAD_BYTES_MAX} bytes"
            raise _Refused(fault(431, "too-large", True, message))

    # ---- answers, in order --------------------------------------------------------------------

    def _serve_next(self) -> None:
        # A loop and not recursion: answers that come at once would otherwise nest.
        while self._waiting and self._may_serve():
            call, connection, is_head = self._waiting.popleft()
            self._is_busy = True
            self._served_s = self._loop.time()
            self._api.handle(call, partial(self._answer, connection, is_head))
        if self._is_paused and len(self._waiting) < PIPELINE_MAX:
            self._is_paused = False
            if not self._transport.is_closing():
                self._transport.resume_reading()

    def _may_serve(self) -> bool:
        return not (self._is_busy or self._is_choked or self._transport.is_closing())

    def _answer(self, connection: bytes, is_head: bool, answer: Answer) -> None:
        self._is_busy = False
        self._clients.answered[answer.status] += 1
        self._clients.latency_s.observe(self._loop.time() - self._served_s)
        is_last = self._has_ended and not self._waiting
        self._write(answer, _CLOSE if is_last else connection, is_head)
        if self._owes_continue:
            self._continue()
        if self._waiting:
            self._loop.call_soon(self._serve_next)

    def _refuse(self, answer: Answer) -> None:
        if self._is_busy or self._waiting:
            # The client would take this for the answer to its earlier request.
            self._transport.abort()
        else:
            self._write(answer, _CLOSE)

    def _write(self, answer: Answer, connection: bytes, is_head: bool = False) -> None:
        if self._transport.is_closing():
            return
        start = (
            _JSON_200 if answer.status == 200 and answer.content_type == JSON else _start(answer)
        )
        body = b"" if is_head else answer.body
        self._transport.write(b"%b%d\r\n%b\r\n%b" % (start, len(answer.body), connection, body))
        if connection is _CLOSE:
            self._transport.close()


def _announces_body(header: tuple[bytes, bytes]) -> bool:
    return header[0].lower() in (b"content-length", b"transfer-encoding")


def _start(answer: Answer) -> bytes:
    phrase = HTTPStatus(answer.status).phrase
    lines = f"HTTP/1.1 {answer.status} {phrase}\r\nContent-Type: {answer.content_type}"
    if answer.allow:
        lines += f"\r\nAllow: {answer.allow}"
    return f"{lines}\r\nContent-Length: ".encode("ascii")


_JSON_200 = _start(Answer(200, b""))


def _watch(transport: asyncio.BaseTransport) -> None:
    # So that a client whose machine vanished does not keep its place for ever.
    connection = transport.get_extra_info("socket")
    if isinstance(connection, socket.socket) or hasattr(connection, "setsockopt"):
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, _KEEPALIVE_S)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, _KEEPALIVE_S)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 2)
