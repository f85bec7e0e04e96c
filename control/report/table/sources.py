"""Runs and history files as sources of rows. They are read only if no table of them is kept."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

from labrys.control.report.table.query import Scope, Source
from labrys.control.report.table.row import Row
from labrys.control.store.run_directory import RunDirectory

if TYPE_CHECKING:
    from labrys.checkers.formats.event_lines import EventFile
    from labrys.checkers.history import History

_PARTS: Final = (
    "history.jsonl*",
    "faults.jsonl",
    "roles.jsonl",
    "status.jsonl",
    "arrivals.jsonl",
    "*.json",
    "nodes/**/*",
)
_WHOLE_BYTES_MAX: Final = 16 << 20
"""A larger file is not held in memory, if it can be read in pieces."""


def of_run(run: RunDirectory) -> Source:
    """Return the source for a run."""

    def rows(scope: Scope) -> Iterator[Row]:
        from labrys.control.report.table.rows import run_rows

        return run_rows(run, scope)

    return Source(
        str(run.history), rows, sorted(one for each in _PARTS for one in run.path.glob(each))
    )


def of_file(file: "EventFile", whole: "Callable[[], History]") -> Source:
    """Return the source for a history file, which `whole` reads at once."""

    def rows(_: Scope) -> Iterable[Row]:
        from labrys.checkers.formats.streaming.validation import events_in
        from labrys.checkers.formats.text_file import unpacked_size
        from labrys.checkers.history import HistoryError
        from labrys.checkers.long.register import Unfit
        from labrys.control.report.table.rows import history_rows

        with suppress(Unfit, HistoryError, OSError):  # Reading it at once says what is wrong.
            if file.path.is_file() and unpacked_size(file.path) > _WHOLE_BYTES_MAX:
                return history_rows(events_in(file))
        history = whole()
        numbers = history.readings.get("clients", {})
        return history_rows(history.ops, names={number: name for name, number in numbers.items()})

    files = [Path(name) for name in (file.name, *file.joined)]
    how = repr((file.form, file.keyed, file.layout))
    return Source(
        ", ".join(map(str, files)), rows, files if all(map(Path.is_file, files)) else (), how
    )
