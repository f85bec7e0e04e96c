"""The history of a run that is too long to be held in memory: read from its file, again and again.

Figures take each operation once. What is judged as a whole gets portions that fit into memory.
"""

import math
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager
from itertools import chain, islice, takewhile
from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers.formats.event_lines import EventFile, decode_lines
from labrys.checkers.formats.json_events import decode_event
from labrys.checkers.formats.packed import stored_path, text_size
from labrys.checkers.formats.streaming.spool import Spool, in_batches, scratch_file
from labrys.checkers.history import History, HistoryError, Operation, Pairing, Phases
from labrys.checkers.long import search
from labrys.checkers.long.events import Events
from labrys.checkers.long.line_count import count_of
from labrys.checkers.long.pairing import numbered
from labrys.checkers.long.portions import Portions
from labrys.checkers.long.register import Unfit
from labrys.checkers.op import Op, OpDecoder
from labrys.checkers.responses.calls_file import CALLS, read_with_calls, with_calls

LONG_BYTES: Final = 64_000_000
"""A history is long if its events would take about so much memory: those of 100,000 operations on
registers, or of 30,000 transactions."""
_PORTION_BYTES: Final = 20_000_000
_BATCH: Final = 1_000


def is_long(path: Path) -> bool:
    """Whether a history is so long that it should not be held in memory. Raises OSError."""
    if text_size(path) > LONG_BYTES:
        return True
    return count_of(path).memory_bytes + _bytes_of_calls(path) > LONG_BYTES


def _bytes_of_calls(history: Path) -> int:
    calls = history.with_name(CALLS)
    return count_of(calls).memory_bytes if stored_path(calls).is_file() else 0


def stored_history(path: Path) -> "History | LongHistory":
    """Return the history in a file, in memory unless it is long.

    Raises HistoryError and OSError.
    """
    return LongHistory(path) if is_long(path) else read_with_calls(path)


class LongHistory(Events):
    """The events of a file in the format of labrys. Reading it again gives the same ones."""

    def __init__(self, path: Path, broken: dict[int, str] | None = None) -> None:
        """Count the events. Raises OSError.

        With `broken`, lines that are no events are left out and noted there, by their numbers.
        """
        self._count = count = count_of(path)
        self.path = path
        self.file = EventFile(path, recorded_bytes=count.size_bytes)
        self.broken = broken
        self.events = count.lines
        """How many lines there are."""
        self.memory_bytes = count.memory_bytes
        """How much memory all events would take, about."""
        self.end_ns = count.end_ns()
        self.phases = Phases(count.marks)
        self._places = count.places

    def __len__(self) -> int:
        return self.events

    def __iter__(self) -> Iterator[Op]:
        """Yield the events. Raises HistoryError for a line that is none."""
        return chain.from_iterable(self.batches(decode=OpDecoder().decode_lines))

    def batches(
        self,
        is_wanted: Callable[[bytes], bool] = bool,
        *,
        start: int = 0,
        decode: Callable[[bytes], list[Op]] = decode_lines,
    ) -> Iterator[list[Op]]:
        _, _, number, offset = max(each for each in self._places if each.first <= max(start, 0))
        for lines in self.file.pieces(offset):
            try:
                ops = decode(lines) if is_wanted(lines) else []
            except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
                ops = self._one_by_one(lines, number + 1)
            yield ops
            number += lines.count(b"\n")

    def recent(self, time_ns: int) -> Sequence[Op]:
        return [*self.since(self.index_before(time_ns))]

    def index_before(self, time_ns: int) -> int:
        """Return the index of an event that came shortly before this time."""
        return max((each.first for each in self._places if each.time_ns < time_ns), default=0)

    def during(self, since_ns: int, until_ns: int, indices: Collection[int]) -> History:
        ops = takewhile(lambda op: op.time <= until_ns, self.since(self.index_before(since_ns)))
        return self.named_in_phases({*indices, *(op.index for op in ops)})

    def outline(self) -> Sequence[Op]:
        """See `Events`. The file is searched only once."""
        if self._count.outline is None:
            self._count.outline = [*super().outline()]
        return self._count.outline

    def in_portions(self) -> Iterator[History]:
        """See `Events`. If one key has most of the operations, there is a single portion."""
        try:
            yield from self.portions()
        except Unfit:
            yield History(self)

    @property
    def ops(self) -> Iterable[Op]:
        """The events, as a `History` has them; each use reads them again."""
        return self if self.memory_bytes > LONG_BYTES else tuple(self)

    def portions(self, *, with_calls: bool = False) -> Iterator[History]:
        """Yield all operations of some keys at a time.

        Raises HistoryError, and Unfit if one key alone has too many.
        """
        with self.divided(self, has_calls=with_calls) as each:
            yield from each

    def portions_of(self, keys: Collection[str | None], share: float) -> Iterator[History]:
        """Yield the same, but for some keys, which have this share of all events."""
        if any(op.index < 0 for op in islice(self, 1)):
            raise Unfit("its events have no indices")
        with self.divided(search.of_keys(self.batches, keys), share) as each:
            yield from each

    @contextmanager
    def divided(
        self, ops: Iterable[Op], share: float = 1, *, has_calls: bool = True
    ) -> Iterator[Portions]:
        ops, size = numbered(ops), self.memory_bytes
        if has_calls:
            ops, size = with_calls(ops, self.path), size + _bytes_of_calls(self.path)
        count = max(1, math.ceil(share * size / _PORTION_BYTES))
        operations_max = self.events / 2 * LONG_BYTES / max(1, size)
        with scratch_file(self.path.parent) as file:
            spool: Spool[Operation] = Spool(file, list[Operation], compresses=True)
            portions, pairing = Portions(count, operations_max, spool), Pairing(monotonic=False)
            for batch in in_batches(ops, _BATCH):
                portions.add(pairing.add(batch))
            yield portions.ended(pairing.remarks)

    def _one_by_one(self, lines: bytes, number: int) -> list[Op]:
        """Return the events of a text; its first line has this `number`."""
        ops = []
        for place, line in enumerate(lines.splitlines(), number):
            try:
                ops += [decode_event(line)] if line.strip() else []
            except ValueError as error:
                if self.broken is None:
                    raise HistoryError(f"{self.path}:{place}: {error}") from None
                self.broken[place] = str(error)
        return ops
