"""Gives the specs of stored runs and regression tests the meaning that their release gave them."""

import re
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from msgspec.structs import replace

from labrys.checkers.fault_kinds import KINDS

_BEFORE_0_5: Final = re.compile(rb"# labrys 0\.[1-4]\.")
_BEFORE_0_7: Final = re.compile(rb"# labrys 0\.[1-6]\.")
"""The first line of their specs."""
_OTHER_TIMINGS: Final = ("moves", "fault_rounds")
_SHAPES: Final = (
    "isolate-leader", "halves", "random-halves", "minority", "isolate-one", "majorities-ring",
    "bridge", "one-way", "leader-deaf", "leader-mute",
)  # fmt: skip
_SPELLED_OUT = re.compile(r"(?<=tmp)(?:(?=[a-z_]*\\?#)(?:\\?#|[a-z_]){2,8}|[a-z_]{8})(?![a-z0-9])")
"""The random part of a name from `tempfile`, in which only the numbers were replaced."""


def with_earlier_shapes(fields: Mapping[str, Any], spec: Path) -> dict[str, Any]:
    """Return the fields of a run's spec, with the order of partitions that the run had.

    A simulated run is repeated from its seed. Since 0.5, the default schedule isolates the leader
    one turn sooner, unless a test names its shapes. Since 0.7 it has a further shape.
    """
    faults = fields.get("faults")
    given = {str(kind): {} for kind in faults} if isinstance(faults, list) else faults
    options = given.get("partition") if isinstance(given, dict) else None
    is_drawn_again = fields.get("env") == "sim" and not any(map(fields.get, _OTHER_TIMINGS))
    if not (given and isinstance(options, dict) and is_drawn_again):
        return dict(fields)
    if _begins_with(_BEFORE_0_5, spec):
        options = {"shapes": [*_SHAPES], **options}
    elif _begins_with(_BEFORE_0_7, spec) and "shapes" not in options and _may_have_one_link(fields):
        options = {"without": ["leader-one-link"], **options}
    else:
        return dict(fields)
    return {**fields, "faults": {**given, "partition": options}}


def without_read_only(spec: Any) -> Any:
    """Return a `Spec` without the option `read_only` in its faults, fault plan and moves.

    Hunts before 0.6.0 gave it to the faults in a system's file. It is still in stored specs, in the
    plans of histories, and in whatever users have copied from them.
    """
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


def is_unmarked_regression(run: Path) -> bool:
    """Whether a run with listed steps is a shrunk one, whose spec may not say `regression`."""
    return (run / "shrunk.yaml").exists()


def migrated_place(stored: str) -> str:
    """Return a stored place, or a pattern for one, with # in the names of temporary files."""
    return _SPELLED_OUT.sub("#", stored)


def migrated_pattern(stored: str) -> str:
    """Return a pattern that also matches today's spelling of its places."""
    today = migrated_place(stored)
    return stored if today == stored else f"{stored}|{today}"


def _may_have_one_link(fields: Mapping[str, Any]) -> bool:
    has_schedule = not fields.get("fault_plan") and fields.get("fault_timing") != "application"
    return has_schedule and fields.get("nodes") not in (1, 2, 3)


def _begins_with(line: re.Pattern[bytes], spec: Path) -> bool:
    with suppress(OSError), spec.open("rb") as file:  # Whoever needs the file reports that.
        return line.match(file.readline()) is not None
    return False


def _plain(condition: Any) -> Any:
    return replace(condition, options=_without(condition.kind, condition.options))


def _without(kind: str, options: Any) -> Any:
    if options is None or kind in KINDS:  # Built-in faults never had the option.
        return options
    return {name: value for name, value in options.items() if name != "read_only"}
