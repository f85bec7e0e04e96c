"""Writes a finding as a Markdown bug report for a reader who does not know labrys.

It uses only the files of the run, and executes none of them.
"""

from pathlib import Path
from typing import Final

from labrys.control.report._bug_report.document import bug_report
from labrys.control.store.run_directory import write_atomically

BUG_REPORT: Final = "bug-report.md"


def write_bug_report(run: Path) -> Path:
    """Write the report into a run directory, and return its path.

    Raises UsageError unless the run is invalid, and MachineError if the file cannot be written.
    """
    write_atomically(run / BUG_REPORT, bug_report(run).encode())
    return run / BUG_REPORT
