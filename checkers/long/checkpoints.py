"""Histories of transactions in parts, each from a checkpoint to the next.

At a checkpoint nothing is under way, and all keys that are used later were just read together. So
whoever comes later sees of the past only these keys: what was done to them is taken along into the
next part, without the other keys of the same transactions. A crashed transaction may still take
effect, and whether it has may show at its other keys; so these are taken along with it.

A history is valid if each part is, at a level that lets nobody see an older state than the one
before its transaction began. The orders of two parts agree about the reads at the checkpoint, so
they can be put one after the other.
"""

import gc
from collections.abc import Collection, Iterable
from itertools import chain
from typing import Any, Final

import msgspec

from labrys.checkers.checker import Evidence, run_checker
from labrys.checkers.history import CHECKPOINT, History
from labrys.checkers.long.register import Unfit
from labrys.checkers.op import Op, OpType
from labrys.checkers.transactions.checker import Transactions
from labrys.checkers.transactions.txn import READS
from labrys.checkers.verdict import CheckResult, Verdict

_EVENTS_MAX: Final = 100_000
"""So many events are held at most."""


class Part:
    """The events since a checkpoint, and those before it that still matter."""

    def __init__(self) -> None:
        self.events: list[Op] = []
        self.committed = 0
        """How many transactions have succeeded, in all parts."""
        self._left: set[str] = set()
        """Keys that are not used any more."""
        self._open: set[int | str] = set()
        """Processes with a transaction under way."""
        self._alone: int | str | None = None
        """The process of one that has been the only one since it began."""
        self._read: set[str] = set()
        """The keys that the last transaction read, if it was alone."""

    def see(self, op: Op) -> bool:
        """Take one more event; return whether it is a checkpoint, at which the part is whole.

        Raises `Unfit` for what cannot be judged in parts.
        """
        if op.f == CHECKPOINT and not op.is_client:
            return not self._open and bool(op.value) and self._read.issuperset(op.value)
        if not op.is_client:
            return False
        self.events.append(op)
        if op.type is OpType.INVOKE:
            self._alone = None if self._open else op.process
            self._open.add(op.process)
            if not self._left.isdisjoint(_keys(op)):
                raise Unfit("a key was used again after the workload had retired it")
        else:
            self._open.discard(op.process)
            is_read = op.type is OpType.OK and self._alone == op.process
            self._read = _keys(op, only_read=True) if is_read else set()
            self.committed += op.type is OpType.OK
        if len(self.events) > _EVENTS_MAX:
            raise Unfit("too many transactions without a checkpoint")
        return False

    def go_on(self, checkpoint: Op) -> None:
        """Begin the next part."""
        used = {key for op in self.events if op.type is OpType.INVOKE for key in _keys(op)}
        in_use = set(checkpoint.value)
        self._left |= used - in_use
        crashed = [op for op in _crashed(self.events) if not in_use.isdisjoint(_keys(op))]
        self.events = only(self.events, in_use.union(*map(_keys, crashed)))


def judge_in_parts(checker: Transactions, ops: Iterable[Op], evidence: Evidence) -> CheckResult:
    """Judge a history of which only one part is held in memory at a time.

    Raises `Unfit` where that cannot be done.
    """
    part = Part()
    answers = []
    for op in chain(ops, [None]):
        if op is not None and not part.see(op):
            continue
        answers.append(run_checker(checker, History(part.events), evidence))
        gc.collect(0)  # which is off during a check
        if op is None or answers[-1].verdict in (Verdict.INVALID, Verdict.ERROR):
            break
        part.go_on(op)
    return answers[0] if len(answers) == 1 else checker.together(answers, part.committed)


def only(events: Iterable[Op], keys: Collection[str]) -> list[Op]:
    """Return what transactions did to some keys."""
    kept = []
    left_out = set()
    for op in events:
        if op.type is OpType.INVOKE and _keys(op).isdisjoint(keys):
            left_out.add(op.process)
        elif op.process not in left_out:
            micros = [micro for micro in op.value or () if micro[1] in keys]
            kept.append(msgspec.structs.replace(op, value=micros))
        elif op.type is not OpType.INVOKE:
            left_out.discard(op.process)
    return kept


def _crashed(events: Iterable[Op]) -> Iterable[Op]:
    open_ = {}
    for op in events:
        if op.type is OpType.INVOKE:
            open_[op.process] = op
        elif op.type is not OpType.INFO:
            del open_[op.process]
    return open_.values()


def _keys(op: Op, *, only_read: bool = False) -> set[str]:
    """Return the keys of a transaction; with `only_read`, none if it also wrote."""
    micros: Any = op.value or ()
    try:
        if only_read and any(f not in READS for f, *_ in micros):
            return set()
        return {key for _, key, *_ in micros}
    except (TypeError, ValueError):
        raise Unfit("not a transaction") from None
