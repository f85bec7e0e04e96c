"""A response that consists of one JSON value per line, and need not end."""

import socket
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any, Final

import msgspec

from labrys.checkers.run.errors import BAD_ANSWER
from labrys.workloads.client import IndefiniteError
from labrys.workloads.network.http_answer import Pieces, TooLongError
from labrys.workloads.network.sockets import has_news

_RECEIVE_BYTES: Final = 1 << 16


class JsonStream:
    """What `JsonClient.stream` returns. It has its own connection, so it may outlive its client."""

    def __init__(self, opened: socket.socket, request: bytes, bytes_max: float) -> None:
        self._socket, self._bytes_max = opened, bytes_max
        self._text = b""
        """What has arrived, but has not been returned yet."""
        with self._closed_by_errors():
            opened.sendall(request)
            self._pieces = Pieces(partial(opened.recv, _RECEIVE_BYTES), bytes_max)
            if self._pieces.status != 200:
                said = self._pieces.next() if self._pieces.has_more else b""
                raise IndefiniteError(
                    f"http-{self._pieces.status}", said[:200].decode(errors="replace")
                )

    def next(self, within_s: float = 0) -> Any:
        """Return the next value, or None if the server is silent for `within_s` seconds.

        The stream stays usable after a silence. Raises IndefiniteError if it has ended or broken.
        """
        with self._closed_by_errors():
            while b"\n" not in (text := self._text.lstrip()):
                if len(text) > self._bytes_max:
                    raise TooLongError(BAD_ANSWER, f"a line is longer than {self._bytes_max} bytes")
                if not (self._pieces.has_more or has_news(self._socket, max(within_s, 0))):
                    return None
                if not (piece := self._pieces.next()):
                    raise IndefiniteError("ended", "the server has ended the stream")
                self._text = text + piece
            line, _, self._text = text.partition(b"\n")
            try:
                return msgspec.json.decode(line)
            except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
                problem = f"a line of the stream is not JSON ({error}): {line[:200]!r}"
                raise IndefiniteError(BAD_ANSWER, problem) from error

    def probe(self) -> None:
        """Let the kernel find out whether the server still has this connection.

        A fault may have dropped the packet that ended it. If so, `next` soon raises an error.
        """
        with self._closed_by_errors():
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 1)
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)

    def close(self) -> None:
        """Disconnect."""
        self._socket.close()

    @contextmanager
    def _closed_by_errors(self) -> Iterator[None]:
        try:
            yield
        except (OSError, ValueError) as error:
            self.close()
            code = "timeout" if isinstance(error, TimeoutError) else "broken-connection"
            raise IndefiniteError(code, str(error)) from error
        except IndefiniteError:
            self.close()
            raise
