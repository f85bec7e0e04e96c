"""The history of a run that is too long to be held in memory: read from its file, again and again.

Figures take each operation once. What is judged as a whole gets portions that fit into memory.
"""

import math
from collections.abc import Callable, Collection, Iterable, Iterator
from copy import copy
from functools import partial
from itertools import chain, islice
from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers._responses.calls_file import CALLS, read_with_calls, with_calls
from labrys.checkers.formats._packed import open_lines, stored_path, text_size
from labrys.checkers.formats.event_lines import EventFile, _decode
from labrys.checkers.formats.json_events import decode_event
from labrys.checkers.history import (
    History,
    HistoryError,
    Operation,
    Phases,
)
from labrys.checkers.live._large import search
from labrys.checkers.live._large.pairing import numbered, operations_of
from labrys.checkers.live._large.portions import portions
from labrys.checkers.live.register import Unfit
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
        self.broken = broken
        self.events = 0
        """How many lines there are."""
        self.memory_bytes = 0
        """How much memory all events would take, about."""
        self.end_ns = -1
        """When the last event was."""
        self.phases = Phases(())
        self._counted_bytes = 0
        self._places = [(0, 0)]
        """Where reading can begin: the number of earlier lines, and their size."""
        self._count()

    def _grown(self) -> "LongHistory":
        """Return the history with the whole lines that were added since, and read only those."""
        grown = copy(self)
        grown._count()
        return grown

    def _count(self) -> None:
        self.file = EventFile(self.path, recorded_bytes=text_size(self.path))
        marks, last = [*self.phases.marks], b""
        self._places = [*self._places]
        for lines in self.file.pieces(self._counted_bytes):
            if b'"phase"' in lines:
                named = b"".join(line for line in lines.splitlines(True) if b'"phase"' in line)
                self._places.append((self.events, self._counted_bytes))
                marks += self._one_by_one(named, 0, {})
            is_unended = not lines.endswith(b"\n")
            if is_unended and lines.isspace():
                break
            self.events += lines.count(b"\n") + is_unended
            self.memory_bytes += _bytes_in_memory(lines)
            self._counted_bytes += len(lines)
            last = lines
        ends = self._one_by_one(b"\n".join(last.splitlines()[-_LAST_LINES:]), 0, {})
        self.end_ns = max((op.time for op in ends), default=self.end_ns)
        self.phases = Phases(marks)

    def __len__(self) -> int:
        return self.events

    def __iter__(self) -> Iterator[Op]:
        """Yield the events. Raises HistoryError for a line that is none."""
        return chain.from_iterable(self._batches(decode=OpDecoder().decode_lines))

    def _batches(
        self,
        is_wanted: Callable[[bytes], bool] = bool,
        decode: Callable[[bytes], list[Op]] = _decode,
        place: tuple[int, int] = (0, 0),
    ) -> Iterator[list[Op]]:
        """Yield the events of each piece of text that is wanted. Raises HistoryError."""
        number = place[0] + 1
        for lines in self.file.pieces(place[1]):
            try:
                ops = decode(lines) if is_wanted(lines) else []
            except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
                ops = self._one_by_one(lines, number, self.broken)
            yield ops
            number += lines.count(b"\n")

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
        return History(op for op in search.with_partners(self._batches, indices) if op.is_client)

    def portions(self, *, _with_calls: bool = False) -> Iterator[History]:
        """Yield all operations of some keys at a time.

        Raises HistoryError, and Unfit if one key alone has too many.
        """
        ops, size = numbered(self), self.memory_bytes
        if _with_calls:
            ops, size = with_calls(ops, self.path), size + _bytes_of_calls(self.path)
        return self._divided(ops, size)

    def _portions_of(self, keys: Collection[str | None], share: float) -> Iterator[History]:
        """Yield the same with calls, but for some keys, which have this share of all events."""
        if any(op.index < 0 for op in islice(self, 1)):
            raise Unfit("its events have no indices")
        ops = with_calls(search.of_keys(self._batches, keys), self.path)
        return self._divided(ops, self.memory_bytes + _bytes_of_calls(self.path), share)

    def _divided(self, ops: Iterable[Op], size: int, share: float = 1) -> Iterator[History]:
        count = max(1, math.ceil(share * size / _PORTION_BYTES))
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


def _events_from(history: History | LongHistory, position: int) -> Iterator[Op]:
    """Yield the events of a run from this position on, without reading its earlier phases."""
    if isinstance(history, History):
        return islice(history.ops, position, None)
    place = max(each for each in history._places if each[0] <= position)
    return islice(chain.from_iterable(history._batches(place=place)), position - place[0], None)


def paired(ops: Iterable[Op]) -> Iterator[Operation]:
    """Yield the clients' operations of a history, in order of invocation.

    One is held back until all earlier ones have ended. Raises HistoryError for what no run can have
    produced.
    """
    return operations_of(ops)
