"""RESP, the protocol of Redis: one connection, each command sent once, replies as Python values.

The usual library repeats a command after a broken connection, but to find lost writes a client must
know how often each one was sent. https://redis.io/docs/latest/develop/reference/protocol-spec
"""

from typing import Any, Final

from labrys.control.systems.clients.wire import Wire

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
        self._wire = Wire((host, port), timeout_s)

    def close(self) -> None:
        """Disconnect."""
        self._wire.close()

    def call(self, *words: str | bytes | int) -> Any:
        """Send a command and return its reply: int, bytes, None, or a list of those.

        Raises Refusal for an error reply, IndefiniteError when no whole reply came.
        """
        self._wire.send(encode(words))
        try:
            return self._reply()
        except ValueError as error:
            raise self._wire.malformed(str(error)) from error

    def _reply(self) -> Any:
        line = self._wire.read_line()
        kind, text = line[:1], line[1:]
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
            raise ValueError(f"the reply is too large: {length} bytes")
        return self._wire.read_exactly(length + 2)[:-2]


def encode(words: tuple[str | bytes | int, ...]) -> bytes:
    """Return a command in the wire format."""
    parts = [b"*%d\r\n" % len(words)]
    for word in words:
        content = word if isinstance(word, bytes) else str(word).encode()
        parts.append(b"$%d\r\n%b\r\n" % (len(content), content))
    return b"".join(parts)
