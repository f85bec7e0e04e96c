"""One finding with everything that led to it.

A hunt does not keep the run of its small test, so it stores that run's case as `regression.json`.
"""

from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers.history import Operation
from labrys.checkers.run.facts.losses import PowerLoss
from labrys.checkers.run.preload import Preloaded, preloaded_in
from labrys.checkers.verdict import Finding
from labrys.control.nemesis.ledger import read_losses
from labrys.control.report.bug_report.roles import leader_changes
from labrys.control.report.bug_report.selection import Fault, log_lines, select, select_faults
from labrys.control.store.files.roles import RoleChange
from labrys.control.store.files.transcript import TRANSCRIPT, Transcript, read_optional
from labrys.control.store.run_directory import LEDGER, write_atomically
from labrys.control.store.run_files import RunFiles, read_run

SMALL_CASE: Final = "regression.json"
_LINES_BEFORE: Final = 5
_LINES_AFTER: Final = 25


class Case(msgspec.Struct, frozen=True):
    """The facts from which the steps, the results and the evidence are written."""

    checker: str
    finding: Finding
    cause: str
    """What experiments have shown the failure to need, in words."""
    nodes: tuple[str, ...]
    operations: list[Operation]
    omitted_operations: int
    faults: list[Fault]
    omitted_faults: int
    losses: list[PowerLoss]
    log: list[str]
    transcript: Transcript
    version: int = 1
    leaders: list[RoleChange] = []
    preloaded: Preloaded = Preloaded()


def case_of(run: RunFiles, checker: str, finding: Finding, cause: str = "") -> Case:
    """Return the case of a finding. Raises UsageError if the transcript is damaged."""
    selection = select(run, finding)
    faults, omitted_faults = select_faults(run, selection)
    numbers = {fault.planned.id for fault in faults}
    transcript = read_optional(run.path / TRANSCRIPT, Transcript) if run.path.is_dir() else None
    times = [*(each.invoke.time for each in selection.operations), *(f.began_ns for f in faults)]
    return Case(
        checker,
        finding,
        cause or str(finding.data.get("needs_in_words", "")),
        run.results.nodes,
        selection.operations,
        selection.omitted,
        faults,
        omitted_faults,
        [loss for loss in read_losses(run.path / LEDGER) if loss.fault in numbers],
        log_lines(run, finding, _LINES_BEFORE, _LINES_AFTER),
        transcript or Transcript(),
        leaders=leader_changes(run, min(times, default=0), selection.until_ns),
        preloaded=preloaded_in(run.results.checkers),
    )


def keep_small_case(run: Path, small: Path, checker: str, finding: Finding, cause: str) -> None:
    """Store a finding of the run `small` in the run from which it was shrunk."""
    case = case_of(read_run(small, with_logs=False), checker, finding, cause)
    write_atomically(run / SMALL_CASE, msgspec.json.encode(case))
