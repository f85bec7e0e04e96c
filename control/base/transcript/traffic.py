"""The most recent bytes that the clients of a run have sent and received.

No protocol is known here. What a client sends on a connection is one request, until data comes
back. That data is the response, until the client sends again.
"""

import threading
from collections import deque
from collections.abc import Callable
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Final

MESSAGE_BYTES_MAX: Final = 1 << 16
_BYTES_MAX: Final = 12 << 20
_OVERHEAD_BYTES: Final = 350
"""The memory that an exchange takes besides its data."""
_SET_UP_MAX: Final = 200

current_process: Final[ContextVar[int | str | None]] = ContextVar("current_process", default=None)
"""The process of the history for which this thread or greenlet works."""


@dataclass(slots=True)
class Exchange:
    """A request with its response. Of a long message, only the beginning is kept."""

    sent_ns: int
    host: str
    port: int
    connection: int
    process: int | str | None
    """None if the client runs in a simulated program."""
    request: bytes = b""
    response: bytes = b""
    answered_ns: int | None = None
    """When the last part of the response arrived."""
    is_kept: bool = True
    is_probe: bool = False
    """Whether a health check of the set-up has sent it."""


class Traffic:
    """Keeps exchanges within a memory limit, and forgets the oldest first. It only listens."""

    def __init__(self, clock_ns: Callable[[], int]) -> None:
        self.of_set_up: list[Exchange] = []
        self.of_preload: list[Exchange] = []
        self.probed: set[str] = set()
        """The nodes whose health is being checked during the set-up."""
        self.on_data: Callable[[bytes], None] = lambda data: None
        """Gets all that is sent or received, before the client sees it."""
        self._exchanges: deque[Exchange] = deque()
        self._clock_ns = clock_ns
        self._lock = threading.RLock()  # A finalizer may send while its thread is in here.
        self._size_bytes = self._connections = 0

    def sent(
        self,
        last: Exchange | None,
        host: str,
        port: int,
        data: bytes,
        process: int | str | None = None,
    ) -> Exchange:
        """Note data from a client, and return the new `last` exchange of its connection."""
        with self._lock:
            if last is None or last.response or last.process != process:
                self._connections += 1
                connection = self._connections if last is None else last.connection
                last = Exchange(self._clock_ns(), host, port, connection, process)
                last.is_probe = bool(self.probed)
                self._exchanges.append(last)
                self._size_bytes += _OVERHEAD_BYTES
            last.request += self._admitted(last, data[: MESSAGE_BYTES_MAX - len(last.request)])
            return last

    def received(self, last: Exchange | None, data: bytes) -> None:
        """Note data from a server."""
        if last is not None and data:
            with self._lock:
                last.answered_ns = self._clock_ns()
                room = MESSAGE_BYTES_MAX - len(last.response)
                last.response += self._admitted(last, data[:room])

    def end_set_up(self) -> None:
        """Never drop the exchanges so far, because they may have created a schema or a user."""
        answered = [each for each in self.exchanges() if each.response]
        others = [each for each in answered[:-_SET_UP_MAX] if not each.is_probe]
        self.of_set_up = others[-_SET_UP_MAX:] + answered[-_SET_UP_MAX:]

    def exchanges(self) -> list[Exchange]:
        """Return the exchanges, oldest first."""
        with self._lock:
            return [*self._exchanges]

    def _admitted(self, exchange: Exchange, data: bytes) -> bytes:
        self.on_data(data)
        self._size_bytes += len(data) if exchange.is_kept else 0
        while self._size_bytes > _BYTES_MAX and self._exchanges:
            old = self._exchanges.popleft()
            old.is_kept = False
            self._size_bytes -= _OVERHEAD_BYTES + len(old.request) + len(old.response)
        return data
