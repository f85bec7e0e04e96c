"""Recognizes requests and responses in the TCP traffic of simulated programs.

labrys knows no protocol here. The side that opened a connection is the caller, and what it sends is
a request. The first data that comes back after a request is the response.
"""

import re
from collections.abc import Callable
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from labrys.control.sim.kernel.programs.process import GuestProcess
    from labrys.control.sim.kernel.tcp import Connection

_SAME_REQUEST_NS: Final = 100_000
"""Sends that follow each other this closely are parts of one request."""
_START_BYTES: Final = 80
_WORDS_MAX: Final = 3
_WORD: Final = re.compile(rb"(?<![A-Za-z0-9])[A-Za-z][A-Za-z_]{2,}(?![A-Za-z0-9])")
_END_OF_SUMMARY: Final = re.compile(rb" HTTP/|\?|(?<=AUTH)|(?i:(?<=password))")
"""What follows is the same in every request, or may contain a secret."""
_TLS_DATA: Final = b"\x17\x03"


class Exchange(NamedTuple):
    """A request or a response that is about to be sent."""

    caller: str
    server: str
    port: int
    """The port of the server."""
    request: bytes
    """The start of the request."""
    is_reply: bool

    @property
    def summary(self) -> str:
        """The first words of the request, such as `POST orders`, without keys and numbers."""
        text = b"" if self.request.startswith(_TLS_DATA) else self.request
        words = _WORD.findall(_END_OF_SUMMARY.split(text, maxsplit=1)[0])
        return b" ".join(words[:_WORDS_MAX]).decode() or "binary data"


class Exchanges:
    """The requests and responses between the machines of one run."""

    def __init__(self) -> None:
        self.called_ns: dict[str, int] = {}
        """When each machine last sent a request."""
        self.servers: set[str] = set()
        """The machines that have sent a response."""
        self.listener: Callable[[GuestProcess, Connection, Exchange], None] | None = None
        """It may stop the sending process with `hold(Hold.EVENT)`, which delays the send."""

    def will_send(self, process: "GuestProcess", link: int, data: bytes, now_ns: int) -> None:
        """Note data that a process is about to send on one of its connections."""
        if (connection := process.sockets.connections.get(link)) is None:
            return
        caller, server = connection.ends[0][0].name, connection.ends[1][0].name
        request, sent_ns = connection.open_request
        is_reply = not link % 2
        connection.is_answered, was_answered = is_reply, connection.is_answered
        connection.responses += is_reply and not was_answered
        if caller == server or (is_reply and not request):
            return
        if is_reply:
            self.servers.add(server)
            connection.open_request = b"", 0
        else:
            self.called_ns[caller] = now_ns
            if request and now_ns - sent_ns < _SAME_REQUEST_NS:
                return
            request = data[:_START_BYTES]
            connection.open_request = request, now_ns
        if self.listener is not None:
            exchange = Exchange(caller, server, connection.port.port, request, is_reply)
            self.listener(process, connection, exchange)
