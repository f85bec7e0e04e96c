"""Divides a history that does not fit into memory into portions, each with some of its keys."""

import gc
import zlib
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from operator import attrgetter
from typing import Final, Self

from labrys.checkers.eventual.final_reads import ANNOUNCEMENT
from labrys.checkers.formats.streaming.spool import Place, Spool
from labrys.checkers.history import PHASE, History, Operation, already_paired
from labrys.checkers.long.register import Unfit
from labrys.checkers.op import Op

_BUFFERED_OPERATIONS: Final = 10_000
_FEW_OBJECTS: Final = 10_000
_CLEAN_PORTIONS: Final = 8
"""If a checker leaves only a few objects in cycles, they are collected after this many portions."""
_DEALT_KEYS: Final = 100_000
"""This many keys are dealt out in turn, so that few long ones do not meet; the others by a hash."""


class LongKey(Unfit):
    """One portion would not fit into memory."""


class Portions:
    """Histories that wait in a spool, each with all operations of some keys."""

    def __init__(self, count: int, operations_max: float, spool: Spool[Operation]) -> None:
        self._operations_max = operations_max
        self._spool = spool
        self._buffers: list[list[Operation]] = [[] for _ in range(count)]
        self._places: list[list[Place]] = [[] for _ in range(count)]
        self._sizes = [0] * count
        self._buffered = 0
        self._dealt = _Dealt(self._buffers)
        self._remarks: list[Op] = []

    def add(self, operations: Sequence[Operation]) -> None:
        """Take what a `Pairing` has made of the next events. Raises LongKey and Unfit."""
        dealt = self._dealt
        for operation in operations:
            dealt[operation.invoke.key].append(operation)
        self._buffered += len(operations)
        if self._buffered >= _BUFFERED_OPERATIONS:
            self._write()

    def ended(self, remarks: Iterable[Op]) -> Self:
        """Take the events that are no client's, which every portion has. Raises as `add` does."""
        self._write()
        for op in remarks:  # Of a fault, a checker needs only its place among the operations.
            is_mark = op.f == PHASE or op.value == ANNOUNCEMENT
            self._remarks.append(
                op if is_mark else Op(op.type, op.process, op.f, op.index, op.time)
            )
        return self

    def _write(self) -> None:
        """Move the operations that have ended to the spool."""
        for number, buffer in enumerate(self._buffers):
            if ended := [one for one in buffer if one.completion is not None]:
                self._places[number].append(self._spool.put(ended))
                self._sizes[number] += len(ended)
                is_all = len(ended) == len(buffer)
                buffer[:] = [] if is_all else [one for one in buffer if one.completion is None]
        self._buffered = 0
        if max(self._sizes) > self._operations_max:
            raise LongKey("one key has most of the operations")

    def __len__(self) -> int:
        return len(self._places)

    def __iter__(self) -> Iterator[History]:
        due = 0
        for number, (places, rest) in enumerate(zip(self._places, self._buffers, strict=True)):
            operations = [*chain.from_iterable(map(self._spool.get, places)), *rest]
            if operations:
                operations.sort(key=attrgetter("invoke.index"))
                yield already_paired(operations, self._remarks)
            del operations
            if number >= due:  # The collector is off during a check.
                due = number + (1 if gc.collect() > _FEW_OBJECTS else _CLEAN_PORTIONS)


class _Dealt(dict[str | None, list[Operation]]):
    """The buffer of each key."""

    def __init__(self, buffers: Sequence[list[Operation]]) -> None:
        self._buffers = buffers

    def __missing__(self, key: str | None) -> list[Operation]:
        if len(self) < _DEALT_KEYS:
            return self.setdefault(key, self._buffers[len(self) % len(self._buffers)])
        return self._buffers[zlib.crc32((key or "").encode()) % len(self._buffers)]
