"""Standard streams that are always open, report what they cannot take, and print text as text.

What a database logs or a client raises may hold anything: escape sequences that drive a terminal,
or lines that a CI system obeys. All that labrys prints comes by here, where these are escaped
and credentials are masked.
"""

import codecs
import errno
import io
import os
import re
import sys
from typing import Any, Final

from labrys.control.base.secrets.masking import Masker

_masker: Final = Masker()
_STREAMS: Final = ((0, "stdin", "r"), (1, "stdout", "w"), (2, "stderr", "w"))
_WORDS: Final = {1: "standard output", 2: "standard error"}


_CONTROL: Final = r"\x00-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069"
_FOREIGN: Final = re.compile(f"[{_CONTROL}]")
_FOREIGN_ON_A_TERMINAL: Final = re.compile(
    # Left as they are: colours, and what the progress lines of labrys and rich consist of.
    rf"\r(?=[^\r\n]*\x1b\[2?K)|\x1b\[(?:[0-9;]*m|2?K|1?A|\?25[lh])|([{_CONTROL}])"
)
_COMMAND: Final = re.compile(r"^(\s*)(?=::[\w-]+)|##(?=\[)", re.MULTILINE)
"""Where GitHub's runner looks for commands in a log."""


class UnwritableError(OSError):
    """Standard output or standard error took no more: says which, and why.

    Still an OSError, for a run goes on when nobody can be told of it.
    """


def open_standard_streams() -> None:
    """Put /dev/null where a standard stream was closed, and make the others raise UnwritableError.

    The next file to be opened would get the number of a closed one, and what is printed would
    end up in a history.
    """
    for number, name, mode in _STREAMS:
        try:
            os.fstat(number)
        except OSError:
            lowest_free = os.open(os.devnull, os.O_RDWR)
            assert lowest_free == number, f"{name} became {lowest_free}"
            os.set_inheritable(number, True)
            setattr(sys, name, open(number, mode, closefd=False))  # noqa: SIM115
        # A test that captures what is printed has put something else in its place.
        stream = getattr(sys, name)
        if number in _WORDS and stream is getattr(sys, f"__{name}__"):
            setattr(sys, name, _named(number, stream))


def unwritten() -> UnwritableError | None:
    """Return why standard output did not take all that was printed; None if it did."""
    raw = getattr(sys.stdout, "buffer", None)
    return raw.failure if isinstance(raw, _Raw) else None


def disarmed(text: str, *, on_terminal: bool = False) -> str:
    """Return the text with control characters escaped, and no line that is a command."""
    if on_terminal:
        text = _FOREIGN_ON_A_TERMINAL.sub(
            lambda found: _escape(found) if found[1] else found[0], text
        )
    else:
        text = _FOREIGN.sub(_escape, text)
    if "::" in text or "##[" in text:
        text = _COMMAND.sub(lambda found: f"{found[0]}\\", text)
    return text


def _escape(found: re.Match[str]) -> str:
    return found[0].encode("unicode_escape").decode()


class _Text(io.TextIOWrapper):
    def write(self, text: str, /) -> int:
        super().write(disarmed(_masker.text(text), on_terminal=self.isatty()))
        return len(text)

    def write_command(self, line: str) -> None:
        """Write a line that a CI system obeys."""
        super().write(f"{_masker.text(line)}\n")


def _named(number: int, stream: io.TextIOWrapper) -> io.TextIOWrapper:
    return _Text(
        _Raw(number),  # without a buffer between, as Python does it for `python -u`
        # As click does it; it would go round this object otherwise.
        encoding="utf-8" if codecs.lookup(stream.encoding).name == "ascii" else stream.encoding,
        errors="backslashreplace",
        line_buffering=stream.line_buffering,
        write_through=stream.write_through,
    )


class _Raw(io.FileIO):
    """Writes all or raises. It keeps nothing back, so what failed is not tried again at the end."""

    def __init__(self, number: int) -> None:
        super().__init__(number, "w", closefd=False)
        self._words = _WORDS[number]
        self.failure: UnwritableError | None = None

    def write(self, data: Any, /) -> int:
        rest = memoryview(data).cast("B")
        size = len(rest)
        if bytes(rest[:2]) == b'{"':  # the output of --json does not come by way of `_Text`
            text = _masker.text(bytes(rest).decode(errors="surrogateescape"))
            rest = memoryview(text.encode(errors="surrogateescape"))
        try:
            while rest:
                written = super().write(rest)
                if written is None:
                    raise BlockingIOError(errno.EAGAIN, os.strerror(errno.EAGAIN))
                rest = rest[written:]
        except BrokenPipeError:
            raise  # the reader has gone: the command line knows what that means
        except OSError as error:
            why = f"{self._words}: cannot be written: {error.strerror}"
            self.failure = UnwritableError(error.errno, why)
            raise self.failure from error
        return size
