"""The stored logs of a run, with each line on the clock of the history."""

import re
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from itertools import accumulate, islice
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from labrys.checkers.fault import FaultEvent
from labrys.checkers.formats.streaming.spool import in_batches
from labrys.checkers.logs.dating import OUTPUT
from labrys.control.store.files.arrivals import Arrived
from labrys.control.store.files.log_files import FOLDER
from labrys.control.store.files.log_lines import LONG_BYTES, LogLines
from labrys.control.store.files.log_times import bends, line_times

LOG_LINE_CHARS_MAX: Final = 500
_BEFORE: Final = 300
_AFTER: Final = 200
"""The lines that are kept before a moment that matters, and after it."""
_BATCH: Final = 1_000
_LATE_NS: Final = 2 * 10**9
"""The time that a line states is believed if the line arrived no more than this much later."""
_FRACTION: Final = re.compile(r":\d\d[.,]\d{3}")
"""A time without it is less exact than the arrival."""


class NodeLog(msgspec.Struct, frozen=True):
    """One log file of a node, or an excerpt of it."""

    name: str
    """The node, with the file's name behind it unless that is just `log`."""
    lines: tuple[tuple[int | None, str], ...]
    """Nanoseconds on the clock of the history (None: unknown) and the text."""
    numbers: tuple[int, ...] = ()
    """The number of each line, from 1; empty if no line was left out."""

    @property
    def cut_lines(self) -> int:
        """How many lines were left out."""
        return self.numbers[-1] - len(self.numbers) if self.numbers else 0


class Line(NamedTuple):
    """One line of a log."""

    number: int
    at_ns: int | None
    text: str


class TimedLog:
    """A log that is read whenever needed. Its methods raise OSError."""

    def __init__(
        self, run_dir: Path, file: Path, zero: datetime | None, faults: Iterable[FaultEvent]
    ) -> None:
        """`zero` is the wall time at time 0 of the history."""
        self.node = file.relative_to(run_dir / "nodes").parts[0]
        self.name = self.node if file.name in (OUTPUT, "log.txt") else f"{self.node}/{file.name}"
        self.is_extra = file.parent.name == FOLDER
        """Whether it is one of the system's `log_files`."""
        self._run_dir, self._file, self._zero, self._faults = run_dir, file, zero, faults

    def lines(self, last: int | None = None) -> Iterator[Line]:
        """Yield all lines, or the last ones. A line without a time has that of the one before."""
        texts, places = self._texts()
        start = 0 if last is None else max(0, len(texts) - last)
        is_output = self._file.name == OUTPUT and not self.is_extra
        arrived = Arrived(self._run_dir, self.node) if is_output else None
        bent = bends(self._faults, self.node)
        # At the first line that states both clocks, they were still right.
        first = [*islice((text for text in texts if " mono_ms=" in text), int(bent is not None))]
        at_ns, place = None, start
        for batch in in_batches(texts[start:] if start else texts, _BATCH):
            stated = line_times([*first, *batch], self._zero, bent)[len(first) :]
            for text, stated_ns in zip(batch, stated, strict=True):
                came_ns = arrived.of(places[place]) if arrived else None
                if stated_ns is not None and (
                    came_ns is None
                    or (0 <= came_ns - stated_ns < _LATE_NS and _FRACTION.search(text))
                ):
                    at_ns = stated_ns
                elif came_ns is not None:
                    at_ns = came_ns
                place += 1
                yield Line(place, at_ns, text)

    def excerpt(
        self, last: int, moments_ns: Iterable[int] = (), numbers: Iterable[int] = ()
    ) -> NodeLog:
        """Return the last lines, and those around some moments and around some line numbers."""
        due, named = sorted(moments_ns, reverse=True), {*numbers}
        kept: dict[int, Line] = {}
        recent: deque[Line] = deque(maxlen=max(last, _BEFORE))
        until = 0
        for line in self.lines(None if due or named else last):
            has_come = line.number in named
            while due and line.at_ns is not None and line.at_ns >= due[-1]:
                due.pop()
                has_come = True
            if has_come:
                kept |= {each.number: each for each in islice(reversed(recent), _BEFORE)}
                until = line.number + _AFTER
            if line.number <= until:
                kept[line.number] = line
            recent.append(line)
        kept |= {each.number: each for each in islice(reversed(recent), last)}
        found = sorted(kept)
        lines = tuple((kept[n].at_ns, kept[n].text[:LOG_LINE_CHARS_MAX]) for n in found)
        return NodeLog(self.name, lines, tuple(found) if found and found[-1] > len(found) else ())

    def _texts(self) -> tuple[Sequence[str], Sequence[int]]:
        """Return the lines as the checkers number them, and the line feeds before each."""
        if self._file.stat().st_size > LONG_BYTES:
            texts = LogLines([self._file])
            return texts, range(len(texts))
        text = self._file.read_bytes().decode(errors="replace")
        ends = (each.endswith("\n") for each in text.splitlines(keepends=True))
        return text.splitlines(), [*accumulate(ends, initial=0)]


def timed_logs(
    run_dir: Path, zero: datetime | None, faults: Iterable[FaultEvent], *, extra: bool = False
) -> list[TimedLog]:
    """Return the logs of all nodes; with `extra`, their `log_files` too."""
    patterns = ("*/*", *[f"*/{FOLDER}/*"] * extra)
    try:
        files = [file for each in patterns for file in (run_dir / "nodes").glob(each)]
        return [TimedLog(run_dir, file, zero, faults) for file in sorted(files) if file.is_file()]
    except OSError:
        return []
