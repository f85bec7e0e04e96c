"""Writes a finding as a Markdown bug report for a reader who does not know labrys.

It uses only the files of the run, and executes none of them.
"""

from pathlib import Path
from typing import Final

from labrys.checkers.verdict import Finding
from labrys.control.report.bug_report.case import case_of
from labrys.control.report.bug_report.document import bug_report, report_of
from labrys.control.store.run_directory import write_atomically
from labrys.control.store.run_files import read_run

BUG_REPORT: Final = "bug-report.md"


def write_bug_report(run: Path) -> Path:
    """Write the report into a run directory, and return its path.

    Raises UsageError unless the run is invalid, and MachineError if the file cannot be written.
    """
    write_atomically(run / BUG_REPORT, bug_report(run).encode())
    return run / BUG_REPORT


def write_further_report(run: Path, number: int, checker: str, finding: Finding) -> Path:
    """Do the same for another finding than the run's main one, in a file with this number."""
    files, path = read_run(run, with_logs=False), run / f"bug-report-{number}.md"
    write_atomically(path, report_of(files, case_of(files, checker, finding)).encode())
    return path
