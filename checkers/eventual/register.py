"""An eventually consistent register: reads may be old, and in the end one write wins everywhere.

Which one is up to the store. With logical clocks, or clocks that differ, a write can win against a
later one at another node. But it cannot win against a write that a node acknowledged when it had
the first one already, and the initial value wins against none.

A cas compares with the value at its node, which may be old. But that value must have been written,
and a node cannot swap it twice, unless a fault has set the node back in between.
"""

from bisect import bisect
from collections.abc import Callable, Hashable, Mapping, Sequence
from typing import Any, ClassVar

from labrys.checkers import kinds
from labrys.checkers.budget import Budget
from labrys.checkers.by_key import UNJUDGED, ByKey, Tally
from labrys.checkers.eventual import convergence
from labrys.checkers.eventual.final_reads import final_phase
from labrys.checkers.history import FOREVER, History, Operation
from labrys.checkers.models.model import wanted
from labrys.checkers.proof import began, ended
from labrys.checkers.support.pace import paced
from labrys.checkers.text import as_key, counted
from labrys.checkers.verdict import CheckResult
from labrys.checkers.wording import (
    answered,
    before_it_began,
    by,
    failed_before,
    failed_writes,
    shown,
    unwritten,
    unwritten_kind,
)


class EventualRegister(ByKey):
    """Was every value written that is read, and do all nodes end with one that nothing replaced?

    It implements `_convergence.Data`, too.
    """

    name = "convergence"
    has_start = True
    functions: ClassVar[Mapping[str, str]] = {"read": "read", "write": "write", "cas": "cas"}
    repairable = convergence.REPAIRABLE | {kinds.NO_ORDER}
    """A live check does not see the faults that may explain a second swap."""
    _gaps: ClassVar[Mapping[str, str]] = {
        **convergence.GAPS,
        "repeated": "keys end with a value that was written more than once, which can hide a lost "
        "write",
    }

    def __init__(self, initial: Any = None, *, nil_says_nothing: bool = False) -> None:
        """Begin with `initial`."""
        super().__init__(None, initial)
        self._start = as_key(initial)
        self._nil_says_nothing = nil_says_nothing

    def assert_sound(self, operation: Operation) -> None:
        asked = operation.invoke.value
        if operation.f == "cas" and not (isinstance(asked, list | tuple) and len(asked) == 2):
            raise wanted(operation, "[expected, new] as its value", asked)

    def missing(self, operations: Sequence[Operation]) -> str | None:
        return convergence.missing(self._telling(operations))

    def _judge_in(self, history: History) -> Callable[[Sequence[Operation], Tally], CheckResult]:
        since = final_phase(history)
        faults = [op.index for op in history.ops if not op.is_client]

        def judge(operations: Sequence[Operation], tally: Tally) -> CheckResult:
            self._look_for_double_swaps(operations, faults, tally)
            return convergence.with_end(
                self._judge_key(operations, tally),
                convergence.judge_end(self, self._telling(operations), since, tally.budget),
            )

        return judge

    def _look_for_double_swaps(
        self, operations: Sequence[Operation], faults: Sequence[int], tally: Tally
    ) -> None:
        """Find values that a node swapped twice, with none of the events `faults` in between."""
        writes, last = _writes(operations), dict[Hashable, Operation]()
        for swap in (one for one in operations if one.f == "cas" and one.is_ok):
            value = as_key(_found(swap))
            first, last[_place(swap), value] = last.get((_place(swap), value)), swap
            if first is None or self._sources(value, writes) != 1:
                continue
            end, old = max(first.ret or 0, swap.ret or 0), shown(_found(swap))
            if bisect(faults, first.call) == bisect(faults, end):
                said = [f"to {shown(_written(one))} {by(one)}" for one in (first, swap)]
                tally.tell(
                    kinds.NO_ORDER,
                    f"Non-atomic cas: {old} was written once, but was swapped {said[0]} and "
                    f"{said[1]}.",
                    [first.call, swap.call],
                    [ended(one, f"found {old} and replaced it") for one in (first, swap)],
                    moment=end,
                )

    def _judge_key(self, operations: Sequence[Operation], tally: Tally) -> CheckResult:
        """Find reads and swaps of values that nobody had begun to write."""
        writes, failed = _writes(operations), failed_writes(o for o in operations if o.f != "read")
        reads = [one for one in self._telling(operations) if one.f == "read" and one.is_ok]
        swaps = [one for one in operations if one.f == "cas" and one.is_ok]
        for read in paced([*reads, *swaps], tally.budget):
            value = as_key(_found(read))
            if value == self._start:
                continue
            found, fact = answered(read, shown(read.value)), ended(read, "read this value")
            if read.f == "cas":
                found = f"a cas that expected {shown(_found(read))} was acknowledged {by(read)}"
            if value not in writes:
                write = failed_before(failed, value, read)
                message, kind = unwritten("written", found, write), unwritten_kind(write)
                ops = [read.call]
            elif (write := writes[value][0]).call > (read.ret or 0):
                message = before_it_began(f"Read too early: {found}", write, "write it")
                kind, ops = kinds.TOO_EARLY, [read.call, write.call]
            else:
                continue
            tally.tell("unexpected", message, ops, [fact], moment=read.ret, precisely=kind)
        wrong = tally.counts["unexpected"]
        is_repeated = bool(reads) and self._sources(as_key(reads[-1].value), writes) > 1
        summary = f"{counted(len(reads), 'read')} of written values"
        if wrong:
            what = "reads and swaps found" if swaps else "reads returned"
            summary = (
                f"{wrong} of {len(reads) + len(swaps)} {what} values that had not been written"
            )
        elif twice := tally.counts[kinds.NO_ORDER]:
            summary = f"{counted(twice, 'swap')} of a value that was already swapped"
        return tally.result(
            summary,
            data={"reads": len(reads), "wrong": wrong, UNJUDGED: {"repeated": [+is_repeated, 1]}},
        )

    def state(self, read: Operation) -> Hashable:
        value: Hashable = as_key(read.value)
        return value

    def difference(self, read: Operation, other: Operation) -> str:
        return shown(read.value)

    def look_for_loss(
        self, operations: Sequence[Operation], reads: Sequence[Operation], tally: Tally
    ) -> None:
        writes, read = _writes(operations), reads[-1]
        write = self._replaced_by(self.state(read), operations, writes)
        others = set(map(self.state, reads)) - {self.state(read)}
        if write is None or any(
            self._replaced_by(one, operations, writes) is None for one in others
        ):
            return
        old = shown(read.value)
        had = "" if self.state(read) == self._start else f", which had {old} before"
        tally.tell(
            kinds.LOST,
            f"Lost write: {shown(_written(write))} was acknowledged {by(write)}{had}, but in "
            f"the final reads {answered(read, old)}.",
            [write.call, read.call],
            [
                began(write, f"began to replace {old}"),
                ended(write, "the write was acknowledged"),
                ended(read, f"its last answer is {old}"),
            ],
            moment=write.ret,
        )

    def may_be_late(
        self, operations: Sequence[Operation], reads: Sequence[Operation], budget: Budget
    ) -> bool:
        unsure = {as_key(_written(one)) for one in operations if one.f != "read" and one.is_info}
        return len(set(map(self.state, reads)) - unsure) <= 1

    def _replaced_by(
        self,
        value: Hashable,
        operations: Sequence[Operation],
        writes: Mapping[Any, Sequence[Operation]],
    ) -> Operation | None:
        """Return the last acknowledged write against which `value` cannot win."""
        if self._sources(value, writes) != 1:
            return None
        had: dict[int | str, int] = {}
        """Since when each node has had the value."""
        for one in operations:
            if one.is_ok and as_key(_written(one) if one.f != "read" else one.value) == value:
                had[_place(one)] = min(had.get(_place(one), FOREVER), one.ret or 0)
        newer = (
            one
            for one in reversed(operations)
            if one.f != "read" and one.is_ok
            if value == self._start
            or had.get(_place(one), FOREVER) < one.call
            or (one.f == "cas" and as_key(_found(one)) == value)
        )
        return next(newer, None)

    def _sources(self, value: Hashable, writes: Mapping[Any, Sequence[Operation]]) -> int:
        return len(writes.get(value, ())) + bool(value == self._start)

    def _telling(self, operations: Sequence[Operation]) -> Sequence[Operation]:
        """Return the operations without the reads that say nothing."""
        if not self._nil_says_nothing:
            return operations
        return [one for one in operations if one.f != "read" or one.value is not None]


def _writes(operations: Sequence[Operation]) -> dict[Any, list[Operation]]:
    """Return by value the writes that may have happened."""
    writes: dict[Any, list[Operation]] = {}
    for one in operations:
        if one.f != "read" and not one.is_fail:
            writes.setdefault(as_key(_written(one)), []).append(one)
    return writes


def _written(write: Operation) -> Any:
    return write.invoke.value[1] if write.f == "cas" else write.invoke.value


def _found(operation: Operation) -> Any:
    """Return the value that a successful read or cas has found."""
    return operation.invoke.value[0] if operation.f == "cas" else operation.value


def _place(operation: Operation) -> int | str:
    """Return the node that answered; where the history names none, the process stands for it."""
    end = operation.completion or operation.invoke
    return end.node or operation.invoke.node or operation.process
