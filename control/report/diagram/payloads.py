"""Describes a message in one line: by its protocol, as text, or by its readable parts.

Payloads come from the program under test, and may be split, truncated or malformed.
"""

import re
from collections.abc import Callable
from typing import Final, NamedTuple

from labrys.control.base.secrets.masking import masked
from labrys.control.report.diagram import postgres, resp
from labrys.control.report.labels import one_line
from labrys.control.store.files.trace import Message
from labrys.control.systems.user_code.own_file import in_words

Describe = Callable[[bytes], str | None]

LINE_CHARS_MAX: Final = 300
WHOLE_BYTES_MAX: Final = 1000
_READ_BYTES_MAX: Final = 1 << 14
_HTTP: Final = re.compile(rb"(?:([A-Z]+ [!-~]+) HTTP/1\.\d|HTTP/1\.\d (\d{3}[ -~]*))(?:\r\n|\r?\Z)")
_CHUNKED: Final = re.compile(rb"\r\ntransfer-encoding: *chunked", re.IGNORECASE)
_CHUNK_SIZE: Final = re.compile(rb"(?:\A|\r\n)[0-9a-fA-F]{1,8}\r\n")
_JSON_KEY: Final = re.compile(r'"(\w+)": ?')
_WORD: Final = re.compile(rb"[ -~]{3,}")
_FRAMING_SHARE: Final = 0.1
"""The share of unprintable characters that text may contain, such as a length prefix."""


class Line(NamedTuple):
    """A one-line description of a message."""

    text: str
    is_handshake: bool = False
    """Whether the message only opens or closes a connection."""


class Payloads:
    """Describes messages, preferring the system's own `describe_message`."""

    def __init__(self, describe: Describe) -> None:
        self._describe = describe
        self.problem: str | None = None
        """The first error from `describe_message`."""
        self._ssl_requests: set[tuple[str, str]] = set()
        """The senders and targets of PostgreSQL's requests for encryption."""
        self._resp_handshakes = resp.Handshakes()

    def line(self, message: Message) -> Line:
        """Describe a message. Messages must be passed in the order in which they were sent."""
        own = message.words or self._described(message.data)
        text, is_handshake = Line(own) if own else self._recognized(message)
        return Line(
            cut(one_line(masked(text[:_READ_BYTES_MAX])[: LINE_CHARS_MAX + 1])), is_handshake
        )

    def _recognized(self, message: Message) -> Line:
        data = message.data[:_READ_BYTES_MAX]
        if data in (b"N", b"S", b"G") and (message.target, message.sender) in self._ssl_requests:
            return Line(f"encryption {'declined' if data == b'N' else 'accepted'}", True)
        if (text := postgres.describe(data)) is not None:
            if text in postgres.SSL_REQUESTS:
                self._ssl_requests.add((message.sender, message.target))
            return Line(text, postgres.is_handshake(text))
        if text := resp.describe(data):
            return Line(text, self._resp_handshakes.see(message.sender, message.target, text))
        size_bytes = message.size_bytes
        return Line(_http(data, size_bytes) or _summary(data, size_bytes))

    def _described(self, data: bytes) -> str | None:
        try:
            text = self._describe(data)
            if text is None or isinstance(text, str):
                return text
            problem = f"it returned {type(text).__name__}, but must return str or None"
        except Exception as error:  # it is the user's, and the bytes can still be shown
            problem = in_words(error)
        self.problem = self.problem or problem
        return None


def whole(message: Message) -> str:
    """Return the beginning of a message with its size: text in lines, other bytes escaped."""
    if message.words:
        return ""
    readable = masked(message.data[:_READ_BYTES_MAX].decode(errors="surrogateescape"))
    data = readable.encode(errors="surrogateescape")[:WHOLE_BYTES_MAX]
    size = f"{message.size_bytes} bytes"
    if (shown_bytes := min(len(message.data), WHOLE_BYTES_MAX)) < message.size_bytes:
        size = f"the first {shown_bytes} of {size}"
    if (text := _text(data)) is None:
        return f"{size}\n{repr(data)[2:-1][: 2 * WHOLE_BYTES_MAX]}"
    return "\n".join([size, *(one_line(line.removesuffix("\r")) for line in text.split("\n"))])


def cut(text: str) -> str:
    """Return a text that is no longer than a line may be."""
    return text if len(text) <= LINE_CHARS_MAX else f"{text[: LINE_CHARS_MAX - 1]}…"


def _http(data: bytes, size_bytes: int) -> str | None:
    """Return the request line or status of an HTTP/1 message, followed by its body."""
    if (start := _HTTP.match(data)) is None:
        return None
    name = (start[1] or start[2]).decode().strip()
    head, _, body = data.partition(b"\r\n\r\n")
    body_bytes = size_bytes - (len(data) - len(body))
    if _CHUNKED.search(head):
        body = _CHUNK_SIZE.sub(b"", body)
    return f"{name} {_summary(body, body_bytes)}" if body.strip() else name


def _summary(data: bytes, size_bytes: int) -> str:
    data = data[: 4 * WHOLE_BYTES_MAX]
    if (text := _text(data)) is None:
        words = b" ".join(_WORD.findall(data)).decode()
        return f"{size_bytes} bytes: {words}" if words else f"{size_bytes} bytes"
    return " ".join(_JSON_KEY.sub(r"\1:", text).split()) or f"{size_bytes} bytes"


def _text(data: bytes) -> str | None:
    text = data.decode(errors="replace")
    others = sum(c == "\ufffd" or not (c.isprintable() or c in "\r\n\t") for c in text)
    return text if others <= _FRAMING_SHARE * len(text) else None
