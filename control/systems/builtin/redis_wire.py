"""RESP, the protocol of Redis: one connection, each command sent once, replies as Python values.

The usual library repeats a command after a broken connection, but to find lost writes a client must
know how often each one was sent. https://redis.io/docs/latest/develop/reference/protocol-spec
"""

import socket
from typing import Any, Final

from labrys.workloads.client import IndefiniteError, UnavailableError

CONNECT_TIMEOUT_S: Final = 1.0
_LINE_MAX: Final = 1 << 16
_BULK_MAX: Final = 1 << 24


class Refusal(Exception):
    """An error reply; its first word is the code, e.g. READONLY."""

    @property
    def code(self) -> str:
        """The first word."""
        return str(self).partition(" ")[0]


class Resp:
    """A connection to one server. Do not use it again after any error but a Refusal."""

    def __init__(self, host: str, port: int, timeout_s: float) -> None:
        """Connect. Raises UnavailableError."""
        try:
            self._socket = socket.create_connection((host, port), min(CONNECT_TIMEOUT_S, timeout_s))
        except OSError as error:
            raise UnavailableError("no-connection", f"{host}:{port}: {error}") from error
        self._socket.settimeout(timeout_s)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._replies = self._socket.makefile("rb")

    def close(self) -> None:
        """Disconnect."""
        self._replies.close()
        self._socket.close()

    def call(self, *words: str | bytes | int) -> Any:
        """Send a command and return its reply: int, bytes, None, or a list of those.

        Raises Refusal for an error reply, IndefiniteError when no whole reply came.
        """
        try:
            self._socket.sendall(encode(words))
            return self._reply()
        except TimeoutError as error:
            raise IndefiniteError("timeout", str(error)) from error
        except (OSError, ValueError) as error:
            raise IndefiniteError("broken-connection", str(error)) from error

    def _reply(self) -> Any:
        line = self._replies.readline(_LINE_MAX)
        if not line.endswith(b"\r\n"):
            raise ValueError(f"the reply ends with {line[-100:]!r}")
        kind, text = line[:1], line[1:-2]
        match kind:
            case b"+":
                return text
            case b"-":
                raise Refusal(text.decode(errors="replace"))
            case b":":
                return int(text)
            case b"$":
                return self._bulk(int(text))
            case b"*":
                return None if int(text) < 0 else [self._reply() for _ in range(int(text))]
        raise ValueError(f"unknown type of reply: {line[:100]!r}")

    def _bulk(self, length: int) -> bytes | None:
        if length < 0:
            return None
        if length > _BULK_MAX:
            raise ValueError(f"a reply of {length} bytes")
        content = self._replies.read(length + 2)
        if len(content) != length + 2:
            raise ValueError(f"the reply ends after {len(content)} of {length} bytes")
        return content[:-2]


def encode(words: tuple[str | bytes | int, ...]) -> bytes:
    """Return a command in the wire format."""
    parts = [f"*{len(words)}\r\n".encode()]
    for word in words:
        content = word if isinstance(word, bytes) else str(word).encode()
        parts.append(f"${len(content)}\r\n".encode() + content + b"\r\n")
    return b"".join(parts)
