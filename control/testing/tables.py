"""The table of a run, for scripts and notebooks."""

from pathlib import Path

from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.formats.read import AUTO
from labrys.control.judging.offline.check_file import refusing
from labrys.control.report.table import sources
from labrys.control.report.table.filter import parse_filter
from labrys.control.report.table.query import selected
from labrys.control.report.table.row import Row
from labrys.control.store.run_directory import find_run


def table(
    run: Path | str = "latest", filter: str = "", *, runs_dir: Path | str = "runs"
) -> list[Row]:
    """Return the operations, faults, leaders and log lines of a run, in order of time.

    `run` names a run as on the command line, or a history file. `filter` is the same as in the
    report, for example `"outcome:fail duration:>1s"`. `pandas.DataFrame` accepts the result as it
    is. Raises LabrysError.
    """
    if Path(run).is_file():
        file = EventFile(run, AUTO)
        source = sources.of_file(file, file.whole)
    else:
        source = sources.of_run(find_run(str(run), Path(runs_dir)))
    with refusing(str(run)):
        return [*selected(source, parse_filter(filter), keeps=bool(filter))]
