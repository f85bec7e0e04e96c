"""What is known of a history file without decoding it: its size, its phases, and where to seek."""

from contextlib import suppress
from copy import copy
from pathlib import Path
from typing import Final, NamedTuple

from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.formats.json_events import decode_event
from labrys.checkers.formats.packed import stored_path, text_size
from labrys.checkers.history import Phases
from labrys.checkers.op import Op

_EVENT_BYTES: Final = 130
_LIST_BYTES: Final = 160
_LAST_LINES: Final = 100
_PLACE_BYTES: Final = 1 << 20
_KNOWN_MAX: Final = 4


class Place(NamedTuple):
    """An event at which reading can begin."""

    first: int
    """Its index."""
    time_ns: int
    lines_before: int
    offset: int


class LineCount:
    """Takes the text of a history, many lines at a time. A copy does not grow with it."""

    def __init__(self) -> None:
        self.lines = self.size_bytes = self.memory_bytes = 0
        self.marks: list[Op] = []
        self.places = [Place(0, 0, 0, 0)]
        self.outline: list[Op] | None = None
        """Kept for a finished history by whoever first needs it; see `Events.outline`."""
        self._last = b""

    def add(self, lines: bytes) -> None:
        """Take whole lines. Only the last one of a file may lack its end."""
        is_unended = not lines.endswith(b"\n")
        if is_unended and not lines.strip():
            return
        has_mark = b'"phase"' in lines
        if has_mark or self.size_bytes >= self.places[-1].offset + _PLACE_BYTES:
            for op in (each for each in _events(lines.split(b"\n", 1)[:1]) if each.index >= 0):
                self.places = [*self.places, Place(op.index, op.time, self.lines, self.size_bytes)]
        if has_mark:
            named = _events([line for line in lines.splitlines() if b'"phase"' in line])
            self.marks = [*self.marks, *Phases(named).marks]
        self.lines += lines.count(b"\n") + is_unended
        self.size_bytes += len(lines)
        self.memory_bytes += bytes_in_memory(lines)
        self._last = lines

    def end_ns(self) -> int:
        """Return the time of the last event, or -1."""
        return max((op.time for op in _events(self._last.splitlines()[-_LAST_LINES:])), default=-1)


_known: Final[dict[tuple[Path, int, int], LineCount]] = {}
"""The counts of the last few files, because a count would read a long history once more."""


def count_of(path: Path) -> LineCount:
    """Return the count of a file as it is now. Raises OSError."""
    state = _state(path)
    if (count := _known.get(state)) is None:
        count = LineCount()
        for lines in EventFile(path, recorded_bytes=state[1]).pieces():
            count.add(lines)
        remember(path, count)
    return count


def remember(path: Path, count: LineCount) -> None:
    """Take the count from the writer of a file, if the file has just so much text."""
    with suppress(OSError):
        if (state := _state(path))[1] == count.size_bytes:
            _known[state] = copy(count)
            for old in [*_known][:-_KNOWN_MAX]:
                _known.pop(old, None)


def bytes_in_memory(lines: bytes) -> int:
    """Return about how much memory the events take that a text has."""
    return len(lines) + _EVENT_BYTES * lines.count(b"\n") + _LIST_BYTES * lines.count(b"[")


def _state(path: Path) -> tuple[Path, int, int]:
    return path.resolve(), text_size(path), stored_path(path).stat().st_mtime_ns


def _events(lines: list[bytes]) -> list[Op]:
    ops = []
    for line in lines:
        with suppress(ValueError):  # Whoever reads the events reports that.
            ops.append(decode_event(line))
    return ops
