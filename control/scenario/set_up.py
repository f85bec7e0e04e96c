"""What the set-up of a test depends on. Tests that agree in that can share a snapshot of it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import msgspec

from labrys.control.nemesis.faults.age import Age
from labrys.control.nemesis.registry import PACKAGES
from labrys.control.nemesis.targets.nodes import needs_leader
from labrys.control.scenario.timing import fault_options, interrupts_first_start
from labrys.workloads.booleans import as_boolean

if TYPE_CHECKING:
    from labrys.control.scenario.scenario import Scenario
    from labrys.control.spec.spec import Spec

_AFTER_SET_UP: Final = frozenset(
    {
        "name", "workload", "workload_options", "faults", "fault_timing", "fault_interval",
        "fault_quiet", "faults_at_once", "fault_rounds", "pivots", "moves", "fault_plan",
        "operations", "time_limit", "rate", "concurrency", "follow_leader", "op_timeout", "seed",
        "check_timeout", "check_memory", "regression", "progress_within", "availability",
        "stall_every", "preload", "variation_faults", "patient_timeout",
    }
)  # fmt: skip
"""The fields that matter only later, apart from what `facts_of` and the simulator derive."""


def seed_of(spec: Spec) -> int:
    """Return the seed of the random choices during the set-up."""
    return (spec.seed or 0) if spec.setup_seed is None else spec.setup_seed


def can_be_shared(scenario: Scenario) -> bool:
    """Whether a test has a set-up of simulated programs in which its faults play no part."""
    spec, backend = scenario.spec, scenario.backend
    if spec.setup_seed is None or interrupts_first_start(spec):
        return False
    faults = fault_options(spec)
    power = faults.get("power") if isinstance(faults, dict) else None
    can_lose_set_up = as_boolean((power or {}).get("flush_set_up")) is False
    is_of_programs = backend.is_simulated and backend.runs_programs and backend.has_network
    return is_of_programs and not can_lose_set_up


def facts_of(spec: Spec) -> dict[str, Any]:
    """Return all that the set-up of a test depends on, except for how its threads take turns."""
    fields = {k: v for k, v in msgspec.to_builtins(spec).items() if k not in _AFTER_SET_UP}
    return fields | {"ages": Age.kind in spec.fault_kinds, "aims": aims_at_leader(spec)}


def aims_at_leader(spec: Spec) -> bool:
    """Whether faults aim at the leader even if the system does not name it."""
    if spec.follow_leader or any(needs_leader(each.plan or {}) for each in spec.fault_plan):
        return True
    given = [(fault.kind, fault.options) for fault in spec.fault_plan]
    given += spec.faults.items() if isinstance(spec.faults, dict) else ()
    return any(PACKAGES[kind].names_leader(its) for kind, its in given if kind in PACKAGES)
