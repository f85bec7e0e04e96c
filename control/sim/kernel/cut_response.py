"""Chooses where the fault `answers` cuts a response, and how the connection then ends.

A normal close finds more bugs than a reset, because many functions take it for the end of the data.
It is fair only where a caller must expect it: in an HTTP body whose end is announced, and after the
first packet of any other protocol, where a crash of the server can cause it too.
"""

import re
from random import Random
from typing import Final

_IN_BODY: Final = 0.85
"""How often an HTTP response is cut in its body, and not in its header."""
_EDGE_BYTES: Final = 8
_HEADER: Final = re.compile(rb"HTTP/1\.[01] (?!1|204|304).*?\r\n\r\n", re.DOTALL)
"""The header of a response that may have a body."""
_LENGTH: Final = re.compile(rb"\ncontent-length:[ \t]*(\d{1,18})", re.IGNORECASE)
_CHUNKED: Final = re.compile(rb"\ntransfer-encoding:[^\r]*chunked", re.IGNORECASE)
_LAST_CHUNK: Final = b"0\r\n\r\n"


class CutResponse:
    """Follows the writes of one response until its cut."""

    def __init__(self, first: bytes, rng: Random, packet_bytes: int) -> None:
        """`first` is the first write, which must be passed to `cut_in` too."""
        self._rng = rng
        self._is_chunked = self._is_open_ended = False
        self.is_reset = True
        """Whether the caller gets a reset after the cut, instead of the end of the stream."""
        header = found[0] if (found := _HEADER.match(first)) else b""
        length = int(found[1]) if (found := _LENGTH.search(header)) else None
        if not header or length == 0 or rng.random() >= _IN_BODY:
            self._left_bytes = self._place_in(len(header or first))
            self.is_reset = first.startswith(b"HTTP/") or self._left_bytes < packet_bytes
        elif length is None:
            self._left_bytes, self._is_open_ended = len(header), True
            self._is_chunked = bool(_CHUNKED.search(header))
            self.is_reset = not self._is_chunked
        else:
            self._left_bytes, self.is_reset = len(header) + self._place_in(length), False

    def cut_in(self, data: bytes) -> int | None:
        """Return how many bytes of the next write are delivered, or None if the cut comes later."""
        left, self._left_bytes = self._left_bytes, max(0, self._left_bytes - len(data))
        if left >= len(data):
            return None
        if not self._is_open_ended:
            return left
        if self._is_chunked and not data.endswith(_LAST_CHUNK) and self._rng.random() < 0.5:
            return None
        return left + self._place_in(len(data) - left)

    def _place_in(self, size: int) -> int:
        """Draw a number below `size`, and above 0 if possible. Some are near the end."""
        lowest = size - _EDGE_BYTES if self._rng.random() < 0.2 else 1
        return self._rng.randrange(max(lowest, 1), size) if size > 1 else 0
