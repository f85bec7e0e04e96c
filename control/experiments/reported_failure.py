"""Tells which of a run's failures its bug report describes."""

from labrys.control.judging.failures.names import Failure, failure, failures_of
from labrys.control.report.bug_report.case import SMALL_CASE, Case
from labrys.control.store.files.transcript import read_optional
from labrys.control.store.run_directory import RunDirectory


def reported_failure(run: RunDirectory) -> Failure | None:
    """Return the failure that a hunt has written a small test for, or else the first one.

    Raises UsageError if a file is damaged.
    """
    if small := read_optional(run.path / SMALL_CASE, Case):
        return failure(small.checker, small.finding)
    return next(iter(failures_of(run.stored_results())), None)
