"""Writes a finding as a Markdown bug report for a reader who does not know labrys.

It uses only the files of the run, and executes none of them.
"""

from pathlib import Path
from typing import Final

from labrys.control.judging._failures.names import _failure, failures_of
from labrys.control.report._bug_report.case import SMALL_CASE, Case, case_of
from labrys.control.report._bug_report.document import bug_report, report_of
from labrys.control.store._files.transcript import read_optional
from labrys.control.store.run_directory import RunDirectory, write_atomically
from labrys.control.store.run_files import read_run

BUG_REPORT: Final = "bug-report.md"


def write_bug_report(run: Path, name: str | None = None) -> Path:
    """Write the report of the failure with this name into a run directory, and return its path.

    The default is the run's main failure; any other gets a numbered file. Raises UsageError unless
    the run is invalid, and MachineError if the file cannot be written.
    """
    failures = failures_of(RunDirectory(run).read_results() or {"checkers": {}})
    others = [*failures][1:]
    if small := read_optional(run / SMALL_CASE, Case):
        main = _failure(small.checker, small.finding)
        others = [each for each in failures if not each.is_shown_by(main)]
    for number, failure in enumerate(others, start=2):
        if failure.name == name:
            files = read_run(run, with_logs=False)
            case = case_of(files, failure.checker, failures[failure])
            return _written(run / f"bug-report-{number}.md", report_of(files, case))
    return _written(run / BUG_REPORT, bug_report(run))


def _written(file: Path, report: str) -> Path:
    write_atomically(file, report.encode())
    return file
