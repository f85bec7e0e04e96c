"""What the rules know of all operations of a run. It takes each one once, and keeps only a few."""

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from typing import Final

import msgspec

from labrys.checkers.history import FOREVER, HEAL, OK, History, Operation, Phases
from labrys.checkers.op import NEMESIS, Op
from labrys.checkers.promises.promise import Promise
from labrys.checkers.run.errors import error_code, is_answer
from labrys.control.judging.rules.remarks import Remark, remarks_in
from labrys.control.nemesis.timing.moves.moves import number_of

_ERRORS_MAX: Final = 20_000


class Overview(msgspec.Struct):
    """What a `Survey` has seen."""

    phases: Phases
    remarks: list[tuple[int, Remark]] = []
    moves_played: int = 0
    count: int = 0
    unanswered_count: int = 0
    served_before_heal_ns: int = 0
    served_after_heal_ns: int = 0
    """When the last answered operation before the heal began, and the first one after it."""
    last_successes: dict[str | None, int] = {}
    """By node: the index of the invocation."""
    errors: dict[tuple[str, str], tuple[int, Op]] = {}
    """By function and code: their number, and the first completion."""
    successes_within: dict[tuple[int, int], int] = {}


class Survey:
    """Takes the operations in order of invocation, as a `Measure` does."""

    def __init__(
        self, phases: Phases, promise: Promise | None = None, spans: Iterable[tuple[int, int]] = ()
    ) -> None:
        """The successes are counted within each of the `spans` of time."""
        self._spans = sorted(spans)
        self._promise = promise
        self._healed_ns = phases.began_ns.get(HEAL, FOREVER)
        self.overview = Overview(phases, successes_within=dict.fromkeys(self._spans, 0))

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
        seen.count += 1
        if end is not None and end.type is OK:
            seen.last_successes[end.node or invoke.node] = invoke.index
            if self._spans and (place := bisect_left(self._spans, (invoke.time, 0))):
                span = self._spans[place - 1]
                seen.successes_within[span] += end.time < span[1]
        else:
            seen.unanswered_count += end is None or not is_answer(end)
            if end is not None and end.error is not None and len(seen.errors) < _ERRORS_MAX:
                count, first = seen.errors.get(kind := (invoke.f, error_code(end)), (0, end))
                seen.errors[kind] = count + 1, first
            if self._promise is None or not self._promise.is_answer(end):
                return
        if invoke.time < self._healed_ns:
            seen.served_before_heal_ns = invoke.time
        elif not seen.served_after_heal_ns:
            seen.served_after_heal_ns = invoke.time
