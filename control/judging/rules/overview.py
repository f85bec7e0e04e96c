"""What the rules know of all operations of a run. It takes each one once, and keeps only a few."""

from collections.abc import Sequence
from typing import Final

import msgspec

from labrys.checkers.history import FOREVER, HEAL, OK, History, Operation, Phases
from labrys.checkers.op import NEMESIS, Op
from labrys.checkers.promises.promise import Promise
from labrys.checkers.run.errors import error_code
from labrys.control.judging.rules.remarks import Remark, remarks_in
from labrys.control.nemesis.timing.moves.marks import number_of

_ERRORS_MAX: Final = 20_000


class Overview(msgspec.Struct):
    """What a `Survey` has seen."""

    phases: Phases
    remarks: list[tuple[int, Remark]] = []
    moves_played: int = 0
    served_before_heal_ns: int = 0
    served_after_heal_ns: int = 0
    """When the last answered operation before the heal began, and the first one after it."""
    last_successes: dict[str | None, int] = {}
    """By node: the index of the invocation."""
    errors: dict[tuple[str, str], tuple[int, Op]] = {}
    """By function and code: their number, and the first completion."""


class Survey:
    """Takes the operations in order of invocation, as a `Measure` does."""

    def __init__(self, phases: Phases, promise: Promise | None = None) -> None:
        self._promise = promise
        self._healed_ns = phases.began_ns.get(HEAL, FOREVER)
        self.overview = Overview(phases)

    def see_all(self, history: History) -> None:
        """Take a whole history."""
        self.see_events(history.ops)
        for operation in history.operations:
            self.see(operation)

    def see_events(self, ops: Sequence[Op]) -> None:
        """Take the next events. Only the nemesis events are used."""
        if of_nemesis := [op for op in ops if op.process == NEMESIS]:
            self.overview.remarks += remarks_in(of_nemesis)
            self.overview.moves_played += sum(number_of(op) is not None for op in of_nemesis)

    def see(self, operation: Operation, phase: str = "") -> None:
        """Take one more operation."""
        seen, invoke, end = self.overview, operation.invoke, operation.completion
        if end is not None and end.type is OK:
            seen.last_successes[end.node or invoke.node] = invoke.index
        else:
            if end is not None and end.error is not None and len(seen.errors) < _ERRORS_MAX:
                count, first = seen.errors.get(kind := (invoke.f, error_code(end)), (0, end))
                seen.errors[kind] = count + 1, first
            if self._promise is None or not self._promise.is_answer(end):
                return
        if invoke.time < self._healed_ns:
            seen.served_before_heal_ns = invoke.time
        elif not seen.served_after_heal_ns:
            seen.served_after_heal_ns = invoke.time
