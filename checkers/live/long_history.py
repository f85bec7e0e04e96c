"""The history of a run that is too long to be held in memory: read from its file, again and again.

Figures take each operation once. What is judged as a whole gets portions that fit into memory.
"""

from collections.abc import Collection, Iterable, Iterator
from functools import partial
from itertools import chain, islice
from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers._responses.calls_file import CALLS, read_with_calls, with_calls
from labrys.checkers.formats._packed import open_lines, stored_path, text_size
from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.formats.json_events import decode_event
from labrys.checkers.history import (
    History,
    HistoryError,
    Operation,
    Phases,
)
from labrys.checkers.live._large.pairing import in_order, numbered, pairs
from labrys.checkers.live._large.portions import portions
from labrys.checkers.op import Op, OpDecoder

LONG_BYTES: Final = 64_000_000
"""A history is long if its events would take about so much memory: those of 100,000 operations on
registers, or of 30,000 transactions."""
_PORTION_BYTES: Final = 20_000_000
_EVENT_BYTES: Final = 130
_LIST_BYTES: Final = 160
_BEGINNING_EVENTS: Final = 1_000
_LAST_LINES: Final = 100
_PIECE_BYTES: Final = 1 << 18


def is_long(path: Path) -> bool:
    """Whether a history is so long that it should not be held in memory. Raises OSError."""
    if text_size(path) > LONG_BYTES:
        return True
    return _bytes_of_file(path) + _bytes_of_calls(path) > LONG_BYTES


def _bytes_of_file(path: Path) -> int:
    with open_lines(path) as file:
        return sum(map(_bytes_in_memory, iter(partial(file.read, _PIECE_BYTES), b"")))


def _bytes_of_calls(history: Path) -> int:
    calls = history.with_name(CALLS)
    return _bytes_of_file(calls) if stored_path(calls).is_file() else 0


def _bytes_in_memory(lines: bytes) -> int:
    """Return about how much memory the events take that a text has."""
    return len(lines) + _EVENT_BYTES * lines.count(b"\n") + _LIST_BYTES * lines.count(b"[")


def stored_history(path: Path) -> "History | LongHistory":
    """Return the history in a file, in memory unless it is long.

    Raises HistoryError and OSError.
    """
    return LongHistory(path) if is_long(path) else read_with_calls(path)


class LongHistory:
    """The events of a file in the format of labrys. Reading it again gives the same ones."""

    def __init__(self, path: Path, broken: dict[int, str] | None = None) -> None:
        """Count the events. Raises OSError.

        With `broken`, lines that are no events are left out and noted there, by their numbers.
        """
        self.path = path
        self._size = text_size(path)
        self.file = EventFile(path, recorded_bytes=self._size)
        self.broken = broken
        self.events = 0
        """How many lines there are."""
        self.memory_bytes = 0
        """How much memory all events would take, about."""
        self.end_ns = -1
        """When the last event was."""
        marks: list[Op] = []
        number = 1
        for lines in self.file.pieces():
            if b'"phase"' in lines:
                named = b"".join(line for line in lines.splitlines(True) if b'"phase"' in line)
                marks += self._one_by_one(named, number, {})
            is_unended = not lines.endswith(b"\n")
            if is_unended and lines.isspace():
                break
            number += lines.count(b"\n") + is_unended
            self.memory_bytes += _bytes_in_memory(lines)
            last = lines
        self.events = number - 1
        if self.events:
            ends = self._one_by_one(b"\n".join(last.splitlines()[-_LAST_LINES:]), number, {})
            self.end_ns = max((op.time for op in ends), default=-1)
        self.phases = Phases(marks)

    def __len__(self) -> int:
        return self.events

    def __iter__(self) -> Iterator[Op]:
        """Yield the events. Raises HistoryError for a line that is none."""
        decode = OpDecoder().decode_lines
        number = 1

        def events_of(lines: bytes) -> list[Op]:
            nonlocal number
            try:
                ops = decode(lines)
            except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
                ops = self._one_by_one(lines, number, self.broken)
            number += lines.count(b"\n")
            return ops

        return chain.from_iterable(self.file.batches(events_of))

    @property
    def ops(self) -> Iterable[Op]:
        """The events, as a `History` has them; each use reads them again."""
        return self

    def operations(self) -> Iterator[Operation]:
        """Yield the clients' operations in order of invocation. Raises HistoryError."""
        return paired(self)

    def beginning(self) -> History:
        """Return the first events."""
        return History(islice(self, _BEGINNING_EVENTS))

    def named(self, indices: Collection[int]) -> History:
        """Return the operations with these events alone."""
        wanted = set(indices)
        found: list[Op] = []
        for operation in self.operations() if wanted else ():
            events = [op for op in (operation.invoke, operation.completion) if op is not None]
            if any(op.index in wanted for op in events):
                found += events
        return History(sorted(found, key=lambda op: op.index))

    def portions(self, *, _with_calls: bool = False) -> Iterator[History]:
        """Yield all operations of some keys at a time.

        Raises HistoryError, and Unfit if one key alone has too many.
        """
        ops, size = numbered(self), self.memory_bytes
        if _with_calls:
            ops, size = with_calls(ops, self.path), size + _bytes_of_calls(self.path)
        count = max(1, -(-size // _PORTION_BYTES))
        events_max = self.events * LONG_BYTES / max(1, size)
        return portions(ops, count, events_max=events_max, folder=self.path.parent)

    def _one_by_one(self, lines: bytes, number: int, broken: dict[int, str] | None) -> list[Op]:
        """Return the events of a text; its first line has this `number`."""
        ops = []
        for place, line in enumerate(lines.splitlines(), number):
            try:
                ops += [decode_event(line)] if line.strip() else []
            except ValueError as error:
                if broken is None:
                    raise HistoryError(f"{self.path}:{place}: {error}") from None
                broken[place] = str(error)
        return ops


def paired(ops: Iterable[Op]) -> Iterator[Operation]:
    """Yield the clients' operations of a history, in order of invocation.

    One is held back until all earlier ones have ended. Raises HistoryError for what no run can have
    produced.
    """
    return in_order(pairs(ops), Operation)
