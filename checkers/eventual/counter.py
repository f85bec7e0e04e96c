"""An eventually consistent counter: a read may lack any changes, but a final one none."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, ClassVar, Final

from labrys.checkers import kinds
from labrys.checkers.budget import Budget
from labrys.checkers.by_key import ByKey, Tally
from labrys.checkers.eventual import convergence
from labrys.checkers.eventual.final_reads import final_phase
from labrys.checkers.history import History, Operation
from labrys.checkers.models.collections import Counter
from labrys.checkers.proof import ended
from labrys.checkers.support.pace import paced
from labrys.checkers.text import counted
from labrys.checkers.verdict import CheckResult
from labrys.checkers.wording import answered, shown

_SPAN_MAX: Final = 1 << 16
"""If changes with unknown outcome come to more, any sum between the bounds is accepted."""


class EventualCounter(ByKey):
    """Does no read count more than was added, and do all nodes end with the whole sum?

    It implements `_convergence.Data`, too.
    """

    name = "convergence"
    has_start = True
    functions: ClassVar[Mapping[str, str]] = Counter.functions
    repairable = convergence.REPAIRABLE
    _gaps = convergence.GAPS

    def __init__(self, initial: Any = None) -> None:
        """Begin at `initial`, an integer; None is 0. Raises `ValueError` for anything else."""
        super().__init__(None, initial)
        self._model = Counter(initial)
        self._start: int = initial or 0

    def assert_fits(self, history: History) -> None:
        """See `ByKey`. In a run, a read that returns no integer is the fault of the store."""
        if final_phase(history) is None:
            super().assert_fits(history)
            return
        for operation in _without_garbled(history.operations):
            self.assert_sound(operation)

    def assert_sound(self, operation: Operation) -> None:
        self._model.action(operation)

    def missing(self, operations: Sequence[Operation]) -> str | None:
        return convergence.missing(operations)

    def _judge_in(self, history: History) -> Callable[[Sequence[Operation], Tally], CheckResult]:
        since = final_phase(history)
        return lambda operations, tally: convergence.with_end(
            self._judge_key(operations, tally),
            convergence.judge_end(self, _without_garbled(operations), since, tally.budget),
        )

    def _judge_key(self, operations: Sequence[Operation], tally: Tally) -> CheckResult:
        """Find reads that no choice of the changes begun so far can explain."""
        reads = sorted((o for o in operations if o.f == "read" and o.is_ok), key=_ret)
        changes = self._changes(operations)[::-1]
        low = high = self._start
        for read in paced(reads, tally.budget):
            while changes and changes[-1][0].call < _ret(read):
                _, by = changes.pop()
                low, high = low + min(by, 0), high + max(by, 0)
            if _is_garbled(read):
                tally.tell(
                    "out-of-bounds",
                    f"Not a number: {answered(read, shown(read.value))}, but only integers were "
                    "added.",
                    [read.call],
                    [ended(read, f"read {shown(read.value)}")],
                    moment=read.ret,
                )
            elif not low <= read.value <= high:
                kind, bound = ("Too low", low) if read.value < low else ("Too high", high)
                says = (
                    "the changes that had begun by then could only have brought the counter to "
                    f"{bound}"
                )
                tally.tell(
                    "out-of-bounds",
                    f"{kind}: {answered(read, str(read.value))}, but {says}.",
                    [read.call],
                    [ended(read, f"read {read.value}, but {says}")],
                    moment=read.ret,
                )
        wrong = tally.counts["out-of-bounds"]
        return tally.result(
            f"{wrong} of {len(reads)} reads out of bounds"
            if wrong
            else f"{counted(len(reads), 'read')} within bounds",
            data={"reads": len(reads), "wrong": wrong},
        )

    def state(self, read: Operation) -> int:
        return int(read.value)

    def difference(self, read: Operation, other: Operation) -> str:
        return str(read.value)

    def look_for_loss(
        self, operations: Sequence[Operation], reads: Sequence[Operation], tally: Tally
    ) -> None:
        if any(self._are_whole(reads, operations, tally.budget)):
            return
        low, high = self._sums(operations)
        best = min(reads, key=lambda read: abs(read.value - low))
        if best.value > high and all(by >= 0 for _, by in self._changes(operations)):
            return  # nothing is lost, and `judge` says that it is too high
        sums = str(low) if low == high else f"{low}, {high} or a sum in between"
        if low < best.value < high:
            unknown = shown([by for one, by in self._changes(operations) if by and not one.is_ok])
            acknowledged = sum(by for one, by in self._changes(operations) if one.is_ok)
            sums = (
                f"{self._start + acknowledged} plus some of the changes with an unknown outcome, "
                f"{unknown}"
            )
        says = f"after all acknowledged changes the counter should be {sums}"
        tally.tell(
            kinds.LOST,
            f"Lost: in the final reads {answered(best, str(best.value))}, but {says}.",
            [best.call],
            [ended(best, f"its last answer is {best.value}, but {says}")],
        )

    def may_be_late(
        self, operations: Sequence[Operation], reads: Sequence[Operation], budget: Budget
    ) -> bool:
        return all(self._are_whole(reads, operations, budget))

    def _are_whole(
        self, reads: Sequence[Operation], operations: Sequence[Operation], budget: Budget
    ) -> list[bool]:
        """Whether each read is the sum of all acknowledged changes and some of the unsure ones."""
        low, high = self._sums(operations)
        if high - low > _SPAN_MAX:
            return [low <= read.value <= high for read in reads]
        possible = 1  # bit n: the sum low + n
        for one, by in paced(self._changes(operations), budget):
            if one.is_info:
                possible |= possible << abs(by)
        return [
            low <= read.value <= high and bool(possible >> (read.value - low) & 1) for read in reads
        ]

    def _sums(self, operations: Sequence[Operation]) -> tuple[int, int]:
        """Return the lowest and the highest sum that has all acknowledged changes."""
        changes = self._changes(operations)
        low = sum(by if one.is_ok else min(by, 0) for one, by in changes)
        high = sum(by if one.is_ok else max(by, 0) for one, by in changes)
        return self._start + low, self._start + high

    def _changes(self, operations: Sequence[Operation]) -> list[tuple[Operation, int]]:
        """Return the changes that may have happened, each with its amount."""
        return [
            (one, action.arg)
            for one in operations
            if one.f != "read" and not one.is_fail
            for action in [self._model.action(one)]
            if action is not None and isinstance(action.arg, int)
        ]


def _is_garbled(operation: Operation) -> bool:
    return operation.f == "read" and operation.is_ok and type(operation.value) is not int


def _without_garbled(operations: Sequence[Operation]) -> list[Operation]:
    return [one for one in operations if not _is_garbled(one)]


def _ret(read: Operation) -> int:
    return read.ret or 0
