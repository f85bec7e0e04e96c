"""Counts the requests of a client's method, whichever Python library sends them."""

import socket
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any, Final

_SENDING: Final = frozenset({"send", "sendall", "sendmsg", "write"})
_RECEIVING: Final = frozenset({"recv", "recv_into", "read"})
_WITH_METHOD: Final = ("putrequest", "__exchange")
"""The functions of `http.client` and of `JsonClient` that are given the method of a request."""
_HARMLESS_METHODS: Final = ("GET", "HEAD")


def count_round_trips(call: Callable[[], object]) -> int:
    """Return how often a call waits for the response to a request that may have changed something.

    Requests that a C library sends are not seen. No other client may run meanwhile.
    """
    counter, before = _Counter(), sys.getprofile()
    sys.setprofile(counter.see)
    try:
        call()
    finally:
        sys.setprofile(before)
    return counter.count


class _Counter:
    def __init__(self) -> None:
        self.count = 0
        self._has_sent = self._is_harmless = False

    def see(self, frame: FrameType, event: str, function: Any) -> None:
        if event == "c_call":
            self._see_call(function.__name__, getattr(function, "__self__", None))
        elif event == "call" and (name := frame.f_code.co_name) in _WITH_METHOD:
            self._is_harmless = frame.f_locals.get("method") in _HARMLESS_METHODS
        elif event == "call" and (name in _SENDING or name in _RECEIVING):
            self._see_call(name, frame.f_locals.get("self"))
        elif event == "return" and frame.f_code.co_name == "__exchange":
            self._see_response()  # A profiler does not see a `recv` that `partial` calls.

    def _see_call(self, name: str, owner: object) -> None:
        if not isinstance(owner, socket.socket):
            return
        if name in _SENDING:
            self._has_sent = True
        elif name in _RECEIVING:
            self._see_response()

    def _see_response(self) -> None:
        if self._has_sent:
            self.count += not self._is_harmless
            self._has_sent = self._is_harmless = False
