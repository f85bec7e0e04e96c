"""An eventually consistent register: reads may be old, and in the end one write wins everywhere.

Which one is up to the store. With logical clocks, or clocks that differ, a write can win against a
later one at another node. But it cannot win against a write that a node acknowledged when it had
the first one already, and the initial value wins against none.
"""

from collections.abc import Callable, Hashable, Mapping, Sequence
from typing import Any, ClassVar

from labrys.checkers import kinds
from labrys.checkers._support.pace import paced
from labrys.checkers.budget import Budget
from labrys.checkers.by_key import UNJUDGED, ByKey, Tally
from labrys.checkers.counting._eventual import convergence
from labrys.checkers.counting._eventual.final_reads import final_phase
from labrys.checkers.history import FOREVER, History, Operation
from labrys.checkers.proof import began, ended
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
    functions: ClassVar[Mapping[str, str]] = {"read": "read", "write": "write"}
    repairable = convergence.REPAIRABLE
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

    def missing(self, operations: Sequence[Operation]) -> str | None:
        return convergence.missing(self._telling(operations))

    def _judge_in(self, history: History) -> Callable[[Sequence[Operation], Tally], CheckResult]:
        since = final_phase(history)
        return lambda operations, tally: convergence.with_end(
            self._judge_key(operations, tally),
            convergence.judge_end(self, self._telling(operations), since, tally.budget),
        )

    def _judge_key(self, operations: Sequence[Operation], tally: Tally) -> CheckResult:
        """Find reads of values that nobody had begun to write."""
        writes, failed = _writes(operations), failed_writes(o for o in operations if o.f != "read")
        reads = [one for one in self._telling(operations) if one.f == "read" and one.is_ok]
        for read in paced(reads, tally.budget):
            value = as_key(read.value)
            if value == self._start:
                continue
            found, fact = answered(read, shown(read.value)), ended(read, "read this value")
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
        return tally.result(
            f"{wrong} of {len(reads)} reads returned values that had not been written"
            if wrong
            else f"{counted(len(reads), 'read')} of written values",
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
            f"Lost write: {shown(write.invoke.value)} was acknowledged {by(write)}{had}, but in "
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
        unsure = {as_key(one.invoke.value) for one in operations if one.f != "read" and one.is_info}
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
            if one.is_ok and as_key(one.invoke.value if one.f != "read" else one.value) == value:
                had[_place(one)] = min(had.get(_place(one), FOREVER), one.ret or 0)
        newer = (
            one
            for one in reversed(operations)
            if one.f != "read" and one.is_ok
            if value == self._start or had.get(_place(one), FOREVER) < one.call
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
            writes.setdefault(as_key(one.invoke.value), []).append(one)
    return writes


def _place(operation: Operation) -> int | str:
    """Return the node that answered; where the history names none, the process stands for it."""
    end = operation.completion or operation.invoke
    return end.node or operation.invoke.node or operation.process
