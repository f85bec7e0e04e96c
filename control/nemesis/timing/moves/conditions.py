"""Conditions: faults that stay on a node while other faults isolate and crash it.

Many bugs need faults that meet. A leader that counts its own copy too early loses a write only if
its disk is slow, its power fails, and the one follower that has the write is cut off. Moves and
pivots supply the isolation and the crash, and a condition supplies the rest.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final

import msgspec

from labrys.checkers.fault_kinds import fault_kind
from labrys.control.base.node_names import role_of
from labrys.control.nemesis.disks import fuse
from labrys.control.nemesis.events import events
from labrys.control.nemesis.package import FaultPackage
from labrys.control.nemesis.storage.damage import FLIP
from labrys.control.nemesis.targets import nodes as targets
from labrys.control.nemesis.timing.moves.moves import (
    ALL,
    FOLLOWERS,
    LEADER,
    NEWCOMER,
    PIVOT,
    Condition,
)

TARGETS: Final = (PIVOT, LEADER, NEWCOMER, FOLLOWERS, ALL)
DISK, DELAY, CLOCK, CORRUPT = "disk", "delay", "clock", "corrupt"
LEADERSHIP, MEMBERSHIP, RESTART, AGE = "leadership", "membership", "restart", "age"
FAILURES: Final = (
    *(DISK, DELAY, CLOCK, LEADERSHIP, MEMBERSHIP, CORRUPT, "reset", "answers", "loss", "bandwidth"),
    *("slow-cpu", "flap", "duplicate", "reorder", "oom", "freeze", "restart-storm", "upgrade"),
)
"""The kinds whose pairs are worth trying, the likeliest to show a bug first. The others are routine
events, such as a graceful stop."""
_NO_CHOICE: Final = frozenset({"optional"})
"""These options do not say what a fault does."""


def _of(kind: str, target: str, **options: Any) -> Condition:
    return Condition(kind=kind, target=target, options=options)


SLOW_DISK: Final = _of(DISK, PIVOT, modes=[fuse.SLOW], slow_ms=[100])
SLOW_VOTER: Final = _of(DISK, NEWCOMER, modes=[fuse.SLOW], slow_ms=[500])
HANGING_FLUSH: Final = _of(DISK, PIVOT, modes=[fuse.HANG], operations=[fuse.FSYNC])
LOST_FLUSH: Final = _of(DISK, PIVOT, modes=[fuse.LOST_FLUSH])
FAILING_FLUSH: Final = _of(DISK, PIVOT, modes=[fuse.ERROR], operations=[fuse.FSYNC])
FAILING_DISK: Final = _of(DISK, PIVOT, modes=[fuse.ERROR, fuse.FULL, fuse.READONLY])
FULL_DISK: Final = _of(DISK, LEADER, modes=[fuse.FULL])
LAGGING_LEADER: Final = _of(DELAY, LEADER, delay_ms=[60, 100])
"""The leader hears late, but soon enough for any lease."""
DEAF_LEADER: Final = _of(DELAY, LEADER, delay_ms=[200, 400])
LAGGING_VOTER: Final = _of(DELAY, PIVOT, delay_ms=[100, 200])
DEAF_ALL: Final = _of(DELAY, ALL, delay_ms=[100, 200, 400])
CLOCK_SET_BACK: Final = _of(CLOCK, LEADER, modes=["jump"], jump_ms=[-60_000])
CLOCK_SET_AHEAD: Final = _of(CLOCK, PIVOT, modes=["jump"], jump_ms=[60_000])
FLIPPED_BIT: Final = _of(CORRUPT, PIVOT, damages=[FLIP], bits=[1])
"""With more bits, even a node without checksums usually notices the damage."""
ANY_DAMAGE: Final = _of(CORRUPT, PIVOT)
TRANSFER: Final = _of(LEADERSHIP, PIVOT)
REMOVAL: Final = _of(MEMBERSHIP, FOLLOWERS, modes=["remove"])
DEPLOYMENT: Final = _of(RESTART, PIVOT, modes=["rolling"])
_HARMFUL: Final = (
    *(SLOW_DISK, SLOW_DISK, FAILING_FLUSH, FULL_DISK, LAGGING_LEADER, DEAF_LEADER),
    *(CLOCK_SET_BACK, CLOCK_SET_AHEAD, REMOVAL, REMOVAL),
)


def choices(package: FaultPackage) -> list[Condition]:
    """Return the conditions of one kind to draw from, for a script that cannot place them."""
    is_free = not has_choices(given_options(package))
    harmful = [each for each in _HARMFUL if each.kind == package.kind and is_free]
    return [Condition(kind=package.kind), *harmful]


def has_choices(options: Mapping[str, Any] | None) -> bool:
    """Whether the user has limited a kind of fault, so that labrys may not choose its options."""
    return not _NO_CHOICE.issuperset(options or ())


def given_options(package: FaultPackage) -> dict[str, Any]:
    """Return the options of a kind of fault that differ from their defaults."""
    given, usual = map(msgspec.structs.asdict, (package.options, package.options_type()))
    return {name: value for name, value in given.items() if value != usual[name]}


def plan_of(
    condition: Condition, package: FaultPackage, nodes: Sequence[str], draw: int
) -> dict[str, Any]:
    """Return the plan of a condition on these nodes. Targets that the user has named stay."""
    given = given_options(package) | condition.options
    options = msgspec.convert(msgspec.to_builtins(given), package.options_type)
    plan = type(package)(package.env, package.system, options).plan(draw, package.kind)
    if fault_kind(package.kind).can_wait and "at" not in given:
        plan = events.without_event(plan)
    role = role_of(nodes[0])
    is_reached = nodes[0] in package.env.nodes and plan.get("role", role) == role
    if "targets" in given or not is_reached:
        return plan
    if plan.get("targets") in targets.ALL_TARGETS:
        return aimed_at(plan, nodes)
    if package.kind in (LEADERSHIP, MEMBERSHIP) and "order" in plan:
        return plan | {"order": sorted(plan["order"], key=lambda node: node not in nodes)}
    return plan


def aimed_at(plan: Mapping[str, Any], nodes: Sequence[str]) -> dict[str, Any]:
    """Return the plan with these nodes as its targets."""
    plan = {name: value for name, value in plan.items() if name != "fallback"}
    return plan | {"targets": "named", "nodes": [*nodes]}
