"""The words for a message: its text if it is text, and otherwise what can be read of it."""

import re
from collections.abc import Callable
from typing import Final

from labrys.control.report.labels import one_line
from labrys.control.store._files.trace import Message
from labrys.control.systems.own_file import in_words

Describe = Callable[[bytes], str | None]

LINE_CHARS_MAX: Final = 300
WHOLE_BYTES_MAX: Final = 1000
_HTTP: Final = re.compile(r"(?:([A-Z]+ \S+) HTTP/1\.\d|HTTP/1\.\d (\d+.*?))\r\n(?:.+\r\n)*\r\n")
_JSON_KEY: Final = re.compile(r'"(\w+)": ?')
_WORD: Final = re.compile(rb"[ -~]{3,}")
_FRAMING_SHARE: Final = 0.1
"""Text may have so many other characters, as when a length stands before it."""


class Payloads:
    """Uses the `describe_message` of a system first."""

    def __init__(self, describe: Describe) -> None:
        self._describe = describe
        self.problem: str | None = None
        """The first one that it had."""

    def line(self, message: Message) -> str:
        """Return a message in one line."""
        text = message.words or self._described(message.data) or _summary(message)
        return cut(one_line(text[: LINE_CHARS_MAX + 1]))

    def _described(self, data: bytes) -> str | None:
        try:
            text = self._describe(data)
            if text is None or isinstance(text, str):
                return text
            problem = f"it returned {type(text).__name__}, not a text or None"
        except Exception as error:  # it is the user's, and the bytes can still be shown
            problem = in_words(error)
        self.problem = self.problem or problem
        return None


def whole(message: Message) -> str:
    """Return the beginning of a message with its size: text in lines, other bytes escaped."""
    if message.words:
        return ""
    data = message.data[:WHOLE_BYTES_MAX]
    size = f"{message.size_bytes} bytes"
    if len(data) < message.size_bytes:
        size = f"the first {len(data)} of {size}"
    if (text := _text(data)) is None:
        return f"{size}\n{repr(data)[2:-1][: 2 * WHOLE_BYTES_MAX]}"
    return "\n".join([size, *(one_line(line.removesuffix("\r")) for line in text.split("\n"))])


def cut(text: str) -> str:
    """Return a text that is no longer than a line may be."""
    return text if len(text) <= LINE_CHARS_MAX else f"{text[: LINE_CHARS_MAX - 1]}…"


def _summary(message: Message) -> str:
    data = message.data[: 4 * WHOLE_BYTES_MAX]
    if (text := _text(data)) is None:
        words = b" ".join(_WORD.findall(data)).decode()
        return f"{message.size_bytes} bytes: {words}" if words else f"{message.size_bytes} bytes"
    if http := _HTTP.match(text):
        text = f"{http[1] or http[2]} {text[http.end() :]}"
    return " ".join(_JSON_KEY.sub(r"\1:", text).split()) or f"{message.size_bytes} bytes"


def _text(data: bytes) -> str | None:
    text = data.decode(errors="replace")
    others = sum(c == "\ufffd" or not (c.isprintable() or c in "\r\n\t") for c in text)
    return text if others <= _FRAMING_SHARE * len(text) else None
