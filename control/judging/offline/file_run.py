"""Presents a history file as a run in memory, for `show`, `history`, `export` and `serve`."""

import shlex
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import msgspec

from labrys.checkers.etcd.report import Undecided, is_report
from labrys.checkers.formats.packed import stored_path
from labrys.checkers.history import History
from labrys.checkers.op import Op
from labrys.checkers.wording import at
from labrys.control.base.given_file import given_file
from labrys.control.errors import UsageError
from labrys.control.judging.offline import inputs
from labrys.control.judging.offline.check_file import Checked, Reading
from labrys.control.judging.offline.etcd_history import with_events
from labrys.control.judging.offline.flags import parse_reading
from labrys.control.store.results import Results
from labrys.control.store.run_directory import is_run
from labrys.control.store.run_files import RunFiles
from labrys.control.store.run_state import HISTORY, SPEC

_STEP_NS: Final = 1_000_000
"""The distance between events that are drawn by their order alone."""
_LATE_START_NS: Final = 3_600 * 10**9
"""A history that starts later than this has a clock that did not start with the test."""


class HistoryFile(msgspec.Struct, frozen=True):
    """A history that was named on the command line, and how to read it."""

    names: Sequence[str]
    """One file, several files that are joined, or the folder of an etcd report."""
    reading: Reading
    flags: Sequence[str] = ()
    """The flags that `labrys check` needs to read the history in the same way."""
    is_etcd_report: bool = False

    @property
    def name(self) -> str:
        """What messages call this history."""
        return ", ".join(self.names)

    def history(self) -> History:
        """Read the history without checking it. Raises UsageError."""
        if not self.is_etcd_report:
            return inputs.read_files(self.names, self.reading)
        try:
            return inputs.read_etcd_report(self.name, self.reading)
        except Undecided as error:
            raise UsageError(f"{error}; {error.hint}") from error

    def as_run(self) -> RunFiles:
        """Read and check the history; without a model there is no verdict. Raises UsageError."""
        history, checked = self._read_and_check()
        path = Path(self.names[0])
        name = path.absolute().name
        readings = dict(history.readings)
        if len(self.names) > 1:
            name += f" and {len(self.names) - 1} more"
            readings["joined"] = list(self.names)
        results = Results(name=name)
        if checked is not None:
            readings |= checked.readings
            results = Results(
                verdict=checked.verdict,
                name=name,
                workload=readings.get("model"),
                recheck=shlex.join(["labrys", "check", *self.names, *self.flags]),
                checkers=checked.checkers,
            )
        ops, notices = _drawable(history.ops)
        return RunFiles(path, results=results, ops=ops, notices=notices, read_as=readings)

    def _read_and_check(self) -> tuple[History, Checked | None]:
        if self.is_etcd_report:
            try:
                history = inputs.read_etcd_report(self.name, self.reading)
            except Undecided:
                history = History(())  # the check gives the reason, with the verdict `unknown`
            checked = inputs.check_etcd_report(self.name, self.reading)
            checkers = {
                name: with_events(result, history, Path(self.name))
                for name, result in checked.checkers.items()
            }
            return history, msgspec.structs.replace(checked, checkers=checkers)
        if self.reading.model is None:
            return self.history(), None
        return inputs.read_and_check_files(self.names, self.reading)


def find_file(
    references: Sequence[str], how: Mapping[str, Any], flags: Sequence[str], *, join: bool
) -> HistoryFile | None:
    """Return the history that `references` name, or None if they may name a run.

    `how` has the values of the options of `labrys check`, and `flags` the ones that were given.
    """
    if join:
        return HistoryFile(references, parse_reading(**how), flags)
    reference, *others = references
    if others:
        raise UsageError(
            f"{others[0]}: name only one run or file, or add --join to read several files as one "
            "history"
        )
    path = Path(reference)
    if path.is_dir():
        if is_report(path):
            return HistoryFile([reference], parse_reading(**how), flags, is_etcd_report=True)
        if not is_run(path):
            reference = str(inputs.jepsen_history(path) or reference)
        elif flags and not (path / SPEC).exists():
            reference = str(stored_path(path / HISTORY))
    if given_file(reference) is not None:
        return HistoryFile([reference], parse_reading(**how), flags)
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
        notice = f"times on the timeline are relative to the first event, which occurred{at(first)}"
    else:
        return ops, ()
    moved = [msgspec.structs.replace(op, time=time) for op, time in zip(ops, times, strict=True)]
    return moved, (notice,)
