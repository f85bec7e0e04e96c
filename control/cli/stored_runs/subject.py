"""The run or the history file that `labrys history` and the export of a table are about."""

from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.history import History, HistoryError
from labrys.checkers.long.events import Events, events_of
from labrys.control.cli.stored_runs import history_events
from labrys.control.cli.stored_runs.history import Wanted
from labrys.control.errors import UsageError
from labrys.control.report.table import sources
from labrys.control.store.run_directory import find_run

if TYPE_CHECKING:
    from labrys.control.judging.offline.file_run import HistoryFile


class Subject:
    """Reads a file at most once as a whole, because it may be a pipe. Raises UsageError."""

    def __init__(self, reference: str, runs_dir: Path, file: "HistoryFile | None") -> None:
        self._file = file
        if file is None:
            self._run = find_run(reference, runs_dir)
            self.source = sources.of_run(self._run)
        else:
            (name, *joined), how = file.names, file.reading
            events = EventFile(
                name, how.file_format, keyed=how.keyed, layout=how.layout, joined=joined
            )
            self.source = sources.of_file(events, lambda: self._whole)

    def time_of(self, index: int) -> float | None:
        """Return when an event was, in seconds; None if it has no time."""
        try:
            return history_events.time_of(self._events(), index)
        except HistoryError as error:
            raise UsageError(str(error)) from error

    def print_events(self, wanted: Wanted) -> None:
        """Print the events that pass all filters, as JSON lines."""
        numbers = self._whole.readings.get("clients", {}) if self._file else {}
        try:
            history_events.print_events(self._events(), self.source, wanted, numbers)
        except HistoryError as error:
            raise UsageError(str(error)) from error

    @cached_property
    def _whole(self) -> History:
        assert self._file is not None, "a run may be too long for that"
        return self._file.history()

    def _events(self) -> Events:
        return (
            events_of(self._whole) if self._file else self._run.from_events(lambda events: events)
        )
