"""Says what a command is waiting for. On a terminal, that line is removed afterwards."""

import math
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from shutil import get_terminal_size
from typing import Final

_ON_TERMINAL_EVERY_S: Final = 0.5
IN_LOG_EVERY_S: Final = 30.0


class Progress:
    """A line that is renewed on a terminal, and added to a log now and then."""

    def __init__(self, line: Callable[[], str]) -> None:
        self._line = line
        self._is_terminal = bool(sys.stderr and sys.stderr.isatty())
        self._shown_s = -math.inf if self._is_terminal else time.monotonic()

    def show(self) -> None:
        """Show the line, if that is due."""
        every_s = _ON_TERMINAL_EVERY_S if self._is_terminal else IN_LOG_EVERY_S
        if time.monotonic() - self._shown_s <= every_s:
            return
        self._shown_s = time.monotonic()
        if self._is_terminal:
            show_status(self._line())
        else:
            with suppress(OSError):
                print(f"progress: {self._line()}", file=sys.stderr, flush=True)

    def clear(self) -> None:
        """Remove the line from a terminal, so that something else can be printed."""
        if self._is_terminal:
            show_status("")


def show_status(line: str) -> None:
    """Replace the last line of the terminal. An empty line removes the status."""
    with suppress(OSError):  # A closed terminal must not end the command.
        sys.stderr.write(f"\r{line[: get_terminal_size().columns - 1]}\x1b[K")
        sys.stderr.flush()


@contextmanager
def status(line: str) -> Iterator[None]:
    """Show this line during a slow step, if there is a terminal."""
    if not (sys.stderr and sys.stderr.isatty()):
        yield
        return
    show_status(line)
    try:
        yield
    finally:
        show_status("")
