"""Presents a history file as a run in memory, for `show`, `history`, `export` and `serve`."""

import shlex
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Final

import msgspec

from labrys.checkers.formats.read import read_any
from labrys.checkers.history import History, HistoryError
from labrys.checkers.op import Op
from labrys.checkers.wording import at
from labrys.control.errors import UsageError
from labrys.control.given_file import given_file
from labrys.control.judging import check
from labrys.control.judging.check_file import Reading
from labrys.control.store.results import Results
from labrys.control.store.run_directory import is_run
from labrys.control.store.run_files import RunFiles

_STEP_NS: Final = 1_000_000
"""The distance between events that are drawn by their order alone."""
_LATE_START_NS: Final = 3_600 * 10**9
"""A history that starts later than this has a clock that did not start with the test."""


class HistoryFile(msgspec.Struct, frozen=True):
    """A history file that was named on the command line, and how to read it."""

    name: str
    reading: Reading
    flags: Sequence[str] = ()
    """The flags that `labrys check` needs to read the file in the same way."""

    def history(self) -> History:
        """Read the file without checking it. Raises UsageError."""
        with ExitStack() as stack:
            return self._read(check._readable(self.name, stack))

    def as_run(self) -> RunFiles:
        """Read and check the file; without a model there is no verdict. Raises UsageError."""
        name = Path(self.name).name
        results = Results(name=name)
        with ExitStack() as stack:
            path = check._readable(self.name, stack)
            history = self._read(path)
            readings = dict(history.readings)
            if self.reading.model is not None:
                checked = check._check_within(path, Path(), self.reading)
                readings |= checked.readings
                results = Results(
                    verdict=checked.verdict,
                    name=name,
                    workload=readings.get("model"),
                    recheck=shlex.join(["labrys", "check", self.name, *self.flags]),
                    checkers=checked.checkers,
                )
        ops, notices = _drawable(history.ops)
        return RunFiles(
            Path(self.name), results=results, ops=ops, notices=notices, read_as=readings
        )

    def _read(self, path: str) -> History:
        how = self.reading
        try:
            return read_any(path, how.file_format, keyed=how.keyed, layout=how.layout)
        except HistoryError as error:
            raise UsageError(str(error).replace(path, self.name)) from error
        except OSError as error:
            raise UsageError(f"{self.name}: cannot be read: {error.strerror}") from error


def find_file(reference: str, how: Mapping[str, Any], flags: Sequence[str]) -> HistoryFile | None:
    """Return the history file that `reference` names, or None if it may name a run.

    `how` has the values of the options of `labrys check`, and `flags` the ones that were given.
    """
    path = Path(reference)
    if path.is_dir() and not is_run(path) and (history := check._recorded_by_jepsen(path)):
        reference = str(history)
    if given_file(reference) is not None:
        return HistoryFile(reference, check.parse_reading(**how), flags)
    if flags:
        raise UsageError(f"{reference}: no such history file; {flags[0]} does not apply to runs")
    return None


def _drawable(ops: Sequence[Op]) -> tuple[Sequence[Op], tuple[str, ...]]:
    """Return the events with times that fit on a timeline, and a notice if the times changed."""
    if not ops:
        return ops, ()
    times = [op.time for op in ops]
    first = min(times)
    if first < 0 or max(times) - first < 1_000 * len(ops):  # the page counts in microseconds
        times = [place * _STEP_NS for place in range(len(ops))]
        notice = (
            "times are missing or too close together to draw, so the timeline shows the events "
            "in order, 1 ms apart"
        )
    elif first > _LATE_START_NS:
        times = [time - first for time in times]
        notice = f"the timeline counts from the first event, which is{at(first)}"
    else:
        return ops, ()
    moved = [msgspec.structs.replace(op, time=time) for op, time in zip(ops, times, strict=True)]
    return moved, (notice,)
