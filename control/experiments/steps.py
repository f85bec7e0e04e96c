"""The steps that a test lists: faults and operations at fixed times, or moves.

An experiment asks `listed_steps` for a variant of a test, whichever of the two it has.
"""

from collections.abc import Collection, Sequence
from typing import Final

from msgspec.structs import replace

from labrys.control.nemesis.events.events import is_in_first_start
from labrys.control.nemesis.timing.moves import moves
from labrys.control.nemesis.timing.moves.moves import Move
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.spec.spec import Spec

_STRETCHES: Final = (4, 1, 1, 1, 12, 1)
"""How much slower the near variations are. A partial fix often just raises a timeout."""
_REPEATS: Final = (3, 1, 1, 2, 1, 1)
"""How often they play a list of moves."""
LONG_S: Final = 7.0
"""A longer fault is not drawn by default, so a wide variation asks for it."""
TIME_LIMIT_S: Final = 300.0
"""The rounds or moves of a variation end long before this."""


class TimedSteps:
    """Faults and operations at fixed times."""

    def __init__(self, spec: Spec) -> None:
        self._spec = spec

    def keeping(self, kinds: Collection[str]) -> Spec:
        """Return the test without the faults of other kinds."""
        kept = [fault for fault in self._spec.fault_plan if fault.kind in kinds]
        return replace(self._spec, fault_plan=kept)

    def control(self) -> Spec:
        """Return a test that plans the same kinds of faults, but never injects them.

        labrys sets up and checks a test according to its kinds of faults. For example, it looks for
        late changes only after faults. The control has to get the same checks.
        """
        spec = self._spec
        last = {fault.kind: _in_main_phase(fault) for fault in spec.fault_plan}
        too_late = [replace(fault, at_s=spec.time_limit + 1) for fault in last.values()]
        return replace(spec, fault_plan=too_late, regression=False)  # which would await them

    def near(self, turn: int) -> Spec:
        """Return one of the variations that stay close to these steps."""
        spec = self._spec
        is_short = all(fault.hold_s <= LONG_S for fault in spec.fault_plan)
        factor = _STRETCHES[turn % len(_STRETCHES)] if is_short else 1
        return replace(
            spec,
            time_limit=spec.time_limit * factor,
            fault_plan=[
                replace(fault, at_s=fault.at_s * factor, hold_s=fault.hold_s * factor)
                for fault in spec.fault_plan
            ],
            operations=[replace(op, at_s=op.at_s * factor) for op in spec.operations or ()],
        )


class MoveSteps:
    """A list of moves. It has the methods of `TimedSteps`."""

    def __init__(self, spec: Spec, listed: Sequence[Move]) -> None:
        self._spec = spec
        self._moves = listed

    def keeping(self, kinds: Collection[str]) -> Spec:
        return with_moves(self._spec, [move.keeping(kinds) for move in self._moves])

    def control(self) -> Spec:
        return replace(self.keeping(()), faults=self._spec.faults)

    def near(self, turn: int) -> Spec:
        once = [replace(move, until_file=_any_place(move.until_file)) for move in self._moves]
        time_limit = max(self._spec.time_limit, TIME_LIMIT_S)
        played = once * _REPEATS[turn % len(_REPEATS)]
        return replace(self._spec, moves=played, time_limit=time_limit)


def listed_steps(spec: Spec) -> TimedSteps | MoveSteps:
    """Return the steps of a test that lists them."""
    return MoveSteps(spec, spec.moves) if isinstance(spec.moves, list) else TimedSteps(spec)


def with_moves(spec: Spec, listed: Sequence[Move]) -> Spec:
    """Return the test with these moves, and only the kinds of faults that they need."""
    given = spec.faults if isinstance(spec.faults, dict) else {}
    options = {kind: given.get(kind) or {} for kind in moves.kinds_of(listed)}
    return replace(spec, moves=[*listed], faults=options)


def _any_place(place: str | None) -> str | None:
    return place if place in (None, moves.UNFLUSHED) else moves.ANY_PLACE


def _in_main_phase(fault: PlannedFault) -> PlannedFault:
    """Return a fault that keeps to its time, which one in the first start does not."""
    return replace(fault, plan=None) if is_in_first_start(fault.plan) else fault
