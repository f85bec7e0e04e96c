"""Estimates the cost of a simulated run from what happened in it.

Searches and experiments are limited by this estimate instead of a clock, so that they try the same
runs and reach the same verdict on every machine.
"""

from collections.abc import Mapping
from typing import Any, Final

from labrys.checkers.run import evidence
from labrys.checkers.run.coverage import FaultCoverage

_PER_NODE: Final = 100
_PER_NODE_AND_SECOND: Final = 5
_PER_OPERATION: Final = 2
_PER_FAULT: Final = 30


def work_of(results: Mapping[str, Any]) -> int:
    """Return the work of a run. For a small Python service, a unit is about a CPU millisecond."""

    def data(checker: str) -> Any:
        return results["checkers"].get(checker, {}).get("data", {})

    operations: int = data(evidence.NAME).get("whole", {}).get("operations", 0)
    faults: int = sum(
        each["applied"] for each in data(FaultCoverage.name).get("kinds", {}).values()
    )
    per_node: int = _PER_NODE + round(_PER_NODE_AND_SECOND * results["duration_s"])
    return len(results["nodes"]) * per_node + operations * _PER_OPERATION + faults * _PER_FAULT
