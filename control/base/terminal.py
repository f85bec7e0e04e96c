"""Says on the terminal what a command is waiting for, on a line that is removed afterwards."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from shutil import get_terminal_size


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
