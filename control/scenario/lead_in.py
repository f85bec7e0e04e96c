"""The lead-in of a listed test: its operations before the first fault.

Tests that differ only after their lead-in can share a snapshot of its end.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec
from msgspec.structs import replace

from labrys.checkers.fault_kinds import KINDS
from labrys.control.scenario.timing import fault_options

if TYPE_CHECKING:
    from labrys.control.spec.spec import Spec
    from labrys.workloads.planned_operation import PlannedOperation

PASSIVE_KINDS: Final = frozenset(name for name, kind in KINDS.items() if kind.is_passive)
_POWER: Final = "power"
"""It prepares the disks, so tests share a lead-in only if they agree in its options."""


def end_s(spec: Spec) -> float:
    """Return the time of the first fault, or of an earlier end; 0 if there is no lead-in."""
    if not (spec.operations and spec.fault_plan) or {*spec.fault_kinds} - {*PASSIVE_KINDS, _POWER}:
        return 0.0
    return min(spec.time_limit, *(fault.at_s for fault in spec.fault_plan))


def operations_before(spec: Spec, until_s: float) -> list[PlannedOperation]:
    """Return the operations that are due before a time."""
    return [op for op in spec.operations or () if op.at_s < until_s]


def key_of(spec: Spec, until_s: float) -> bytes | None:
    """Return what is equal for tests that run alike until a time; None if a fault comes sooner."""
    if end_s(spec) < until_s:
        return None
    options, ops = fault_options(spec), operations_before(spec, until_s)
    start = replace(
        spec, name=None, regression=False, time_limit=until_s, fault_plan=[], operations=ops
    )
    return msgspec.json.encode([start, options.get(_POWER) if isinstance(options, dict) else None])
