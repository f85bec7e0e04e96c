"""What the files of a run say without being read whole; imports little, for `labrys check`."""

import contextlib
import re
from pathlib import Path
from typing import Final

from labrys.checkers.formats.packed import packed_path
from labrys.control.base.stored_file import is_locked

HISTORY: Final = "history.jsonl"
SPEC: Final = "test.yaml"
_MADE_BY: Final = re.compile(rb"# labrys (\S+), format \d+$", re.MULTILINE)


def goes_on(run: Path) -> bool:
    """Whether this run is still in progress."""
    for history in (run / HISTORY, packed_path(run / HISTORY)):
        with contextlib.suppress(FileNotFoundError):
            if history.is_file() and is_locked(history):
                return True
    return False


def made_by(run: Path) -> str | None:
    """Return the version of labrys that made this run; None if it does not say."""
    with contextlib.suppress(OSError), (run / SPEC).open("rb") as file:
        if found := _MADE_BY.match(file.readline(200)):
            return found[1].decode()
    return None
