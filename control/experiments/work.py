"""Estimates the cost of a run from what has happened in it.

Experiments are limited by this estimate instead of a clock, so that they do the same on every
machine. For a small Python service, a unit is about a CPU millisecond.
"""

from typing import Final, NamedTuple

from labrys.checkers.fault_kinds import fault_kind
from labrys.checkers.run import evidence
from labrys.checkers.run.coverage import FaultCoverage
from labrys.control.judging.rules.in_force import applied
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.store.results import Results
from labrys.control.store.run_directory import RunDirectory

_PER_START: Final = 100
_PER_NODE_AND_SECOND: Final = 5
_PER_OPERATION: Final = 2
_PER_FAULT: Final = 30
_WAITS: Final = ("setup_s", "heal_s", "recovery_s", "final_s")
_IDLE_MAX_S: Final = 60
"""Longer waits hardly cost more, because the simulator passes them in ever larger steps."""


class Counts(NamedTuple):
    """What a run has done, as far as its checkers have seen."""

    operations: int
    faults: dict[str, int]
    """By kind."""


def counts_of(results: Results) -> Counts:
    """Return the counts in the results of a run."""
    kinds = results.data_of(FaultCoverage.name).get("kinds", {})
    return Counts(
        results.data_of(evidence.NAME).get("whole", {}).get("operations", 0),
        {kind: its["applied"] for kind, its in kinds.items() if its["applied"]},
    )


def work_of(run: RunDirectory, results: Results) -> int:
    """Return the work of a run: its starts of nodes, operations, faults and busy seconds."""
    nodes, faults = len(results.nodes), applied([*read_ledger(run.ledger)])
    operations = counts_of(results).operations
    starts = nodes + len(results.data_of("logs").get("ends", ()))
    starts += sum(
        len(fault.targets)
        for fault in faults
        if fault_kind(fault.kind, is_own=fault.shadows_built_in).ends_process
    )
    main_s = (results.duration_s or 0) - sum(results.timings.get(each, 0) for each in _WAITS)
    busy_s = min(main_s, operations + len(faults))  # A second without any step is idle.
    seconds: float = min((results.duration_s or 0), busy_s + _IDLE_MAX_S)
    steps = starts * _PER_START + operations * _PER_OPERATION + len(faults) * _PER_FAULT
    return steps + nodes * round(_PER_NODE_AND_SECOND * seconds)
