"""Drops `read_only`, which hunts before 0.6.0 gave to the faults in a system's file.

The private view now protects the machine from every fault. The option is still in stored specs,
in the plans of histories, and in whatever users have copied from them.
"""

from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from labrys.control.nemesis.nemesis import KINDS
from labrys.control.nemesis.timing.moves.conditions import Condition

if TYPE_CHECKING:
    from labrys.control.spec.spec import Spec


def without_read_only(spec: "Spec") -> "Spec":
    """Return the spec without the option in its faults, its fault plan and its moves."""
    faults, moves = spec.faults, spec.moves
    if isinstance(faults, dict):
        faults = {kind: _without(kind, options) for kind, options in faults.items()}
    plan = [
        replace(it, options=_without(it.kind, it.options), plan=_without(it.kind, it.plan))
        for it in spec.fault_plan
    ]
    if isinstance(moves, list):
        moves = [replace(move, under=tuple(map(_plain, move.under))) for move in moves]
    return replace(spec, faults=faults, fault_plan=plan, moves=moves)


def _plain(condition: Condition) -> Condition:
    return replace(condition, options=_without(condition.kind, condition.options))


def _without(kind: str, options: Any) -> Any:
    if options is None or kind in KINDS:  # Built-in faults never had the option.
        return options
    return {name: value for name, value in options.items() if name != "read_only"}
