"""The worker's end of the connection to a client inside a node.

A request is a line of JSON: `[method, arguments, keyword arguments]`. So is the response, which is
`["returned", result]`, or an error as `relayed` describes it.
"""

import socket
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any, Final

import msgspec

from labrys.control.systems.clients.relayed import RETURNED, relayed_error
from labrys.workloads.client import IndefiniteError, UnavailableError
from labrys.workloads.network.sockets import has_news
from labrys.workloads.promises.client import CONNECT, COUNT_REQUESTS, DISCONNECT, OBSERVE

_CONNECT_TIMEOUT_S: Final = 1.0
DOOM: Final = "labrys_doom"


class Proxy:
    """Has the marked methods of the client. They may have any names, so its own are private."""

    def __init__(
        self, place: Callable[[], tuple[str, int]], timeout_s: float, methods: Iterable[str]
    ) -> None:
        self._place = place
        self._timeout_s = timeout_s
        self._socket: socket.socket | None = None
        self._is_open = False
        vars(self).update({CONNECT: self._open, DISCONNECT: self.disconnect})
        # The whole method runs inside the node, so labrys cannot have interrupted it by itself.
        vars(self)[COUNT_REQUESTS] = lambda name, arguments: 1
        vars(self).update({name: partial(self._call, name) for name in (*methods, OBSERVE)})

    def _open(self) -> None:
        self._exchange(CONNECT, [self._timeout_s], {})
        self._is_open = True

    def disconnect(self) -> None:
        connected, self._socket, self._is_open = self._socket, None, False
        if connected is not None:
            connected.close()

    def doom(self, seed: str | None) -> int:
        """Let the process die soon, or with None no longer. Return its pid."""
        return int(self._exchange(DOOM, [seed], {}))

    def _call(self, method: str, /, *arguments: Any, **named: Any) -> Any:
        if self._socket is not None and has_news(self._socket):  # The process has ended.
            self.disconnect()
        if not self._is_open:
            try:
                self._open()
            except IndefiniteError as error:
                raise UnavailableError(error.code, error.message, reconnects=True) from error
        return self._exchange(method, [*arguments], named)

    def _exchange(self, method: str, arguments: list[Any], named: dict[str, Any]) -> Any:
        connected = self._socket or self._connect()
        try:
            connected.sendall(msgspec.json.encode([method, arguments, named]) + b"\n")
            with connected.makefile("rb") as stream:
                line = stream.readline()
            if not line.endswith(b"\n"):
                raise ConnectionResetError("the process ended during the call")
        except OSError as error:
            self.disconnect()
            code = "timeout" if isinstance(error, TimeoutError) else "broken-connection"
            raise IndefiniteError(code, str(error)) from error
        outcome, *facts = msgspec.json.decode(line)
        if outcome != RETURNED:
            raise relayed_error(outcome, *facts)
        return facts[0]

    def _connect(self) -> socket.socket:
        try:
            self._socket = socket.create_connection(self._place(), _CONNECT_TIMEOUT_S)
        except OSError as error:
            raise UnavailableError("no-connection", str(error), reconnects=True) from error
        self._socket.settimeout(self._timeout_s)
        return self._socket
