"""Pairs events into operations while they are read."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from itertools import chain
from typing import TypeVar

import msgspec

from labrys.checkers.history import HistoryError, Operation
from labrys.checkers.op import Op, OpType

T = TypeVar("T")


class Pair(msgspec.Struct, gc=False):
    """An invocation, and what has become of it so far."""

    invoke: Op
    completion: Op | None = None
    is_over: bool = False


def pairs(
    ops: Iterable[Op], forgive: Callable[[], None] | None = None
) -> Iterator[tuple[Op, Pair]]:
    """Yield the clients' events, each with the operation that it belongs to.

    Raises HistoryError for what no run can have produced, or calls `forgive`: then an invocation
    that the next one of its process overtakes stays open, and a lone completion is left out.
    """
    open_: dict[int | str, Pair] = {}
    invoke = OpType.INVOKE
    for op in ops:
        if not isinstance(op.process, int):
            continue
        pair = open_.pop(op.process, None)
        if op.type is invoke:
            if pair is not None:
                _mismatch(op, f"invokes {op.f} while busy", forgive)
                pair.is_over = True
            pair = open_[op.process] = Pair(op)
        elif pair is None or (pair.invoke.f != op.f and forgive is None):
            _mismatch(op, f"completes {op.f} without having invoked it", forgive)
            continue
        else:
            pair.completion, pair.is_over = op, True
        yield op, pair


def in_order(events: Iterable[tuple[Op, Pair]], make: Callable[[Op, Op | None], T]) -> Iterator[T]:
    """Yield operations in order of invocation: one is held back until all earlier ones are over."""
    waiting: deque[Pair] = deque()
    for _, pair in events:
        if not pair.is_over:
            waiting.append(pair)
            continue
        while waiting and waiting[0].is_over:
            first = waiting.popleft()
            yield make(first.invoke, first.completion)
    for pair in waiting:
        yield make(pair.invoke, pair.completion)


def operations_of(
    ops: Iterable[Op], forgive: Callable[[], None] | None = None
) -> Iterator[Operation]:
    """Yield the same as `in_order(pairs(ops, forgive), Operation)`, in a single loop for speed."""
    open_pairs = OpenPairs(forgive)
    return chain(open_pairs.ended_by(ops), open_pairs.rest())


class OpenPairs:
    """Pairs a history that arrives in parts. See `pairs` for `forgive`."""

    def __init__(self, forgive: Callable[[], None] | None = None) -> None:
        self._forgive = forgive
        self._open: dict[int, Pair] = {}
        self._waiting: deque[Pair] = deque()

    def ended_by(self, ops: Iterable[Op]) -> Iterator[Operation]:
        """Take more events, and yield each operation once it and all earlier ones have ended."""
        open_, waiting, forgive = self._open, self._waiting, self._forgive
        invoke = OpType.INVOKE
        for op in ops:
            if type(process := op.process) is not int:
                continue
            if op.type is invoke:
                if process in open_:
                    _mismatch(op, f"invokes {op.f} while busy", forgive)
                    open_[process].is_over = True
                open_[process] = begun = Pair(op)
                waiting.append(begun)
            elif not (pair := open_.pop(process, None)) or (pair.invoke.f != op.f and not forgive):
                _mismatch(op, f"completes {op.f} without having invoked it", forgive)
            else:
                pair.completion, pair.is_over = op, True
                while waiting and waiting[0].is_over:
                    first = waiting.popleft()
                    yield Operation(first.invoke, first.completion)

    def rest(self) -> Iterator[Operation]:
        """Yield the operations that are still held back."""
        for pair in self._waiting:
            yield Operation(pair.invoke, pair.completion)


def numbered(ops: Iterable[Op]) -> Iterator[Op]:
    """Yield the events; one without an index gets its position."""
    for position, op in enumerate(ops):
        yield op if op.index >= 0 else msgspec.structs.replace(op, index=position)


def _mismatch(op: Op, what: str, forgive: Callable[[], None] | None) -> None:
    if forgive is None:
        raise HistoryError(f"op {op.index}: process {op.process} {what}")
    forgive()
