"""Divides a history that does not fit into memory into portions, each with some of its keys."""

import gc
import zlib
from collections.abc import Iterable, Iterator, Mapping
from itertools import chain
from pathlib import Path
from typing import Final

from labrys.checkers.eventual.final_reads import ANNOUNCEMENT
from labrys.checkers.formats.streaming.spool import Place, Spool, in_batches, scratch_file
from labrys.checkers.history import PHASE, History
from labrys.checkers.long.register import Unfit
from labrys.checkers.op import Op, OpType

_BUFFERED_EVENTS: Final = 20_000
_FEW_OBJECTS: Final = 10_000
_CLEAN_PORTIONS: Final = 8
"""If a checker leaves only a few objects in cycles, they are collected after this many portions."""
_DEALT_KEYS: Final = 10_000
"""So many keys are dealt out in turn, so that few long ones do not meet; the others by a hash."""


def portions(
    ops: Iterable[Op],
    count: int,
    *,
    events_max: float,
    clients: Mapping[int, int] | None = None,
    folder: Path | None = None,
) -> Iterator[History]:
    """Yield up to `count` histories, of events that have their indices.

    They wait in a file, which is compressed in a run's `folder`. Raises Unfit before the first one
    if any has more than `events_max`, and HistoryError.
    """
    with scratch_file(folder) as file:
        spool: Spool[Op] = Spool(file, list[Op], compresses=folder is not None)
        yield from Portions(ops, count, events_max, spool, clients)


class Portions:
    """The same, for any number of checkers. The events are read only once."""

    def __init__(
        self,
        ops: Iterable[Op],
        count: int,
        events_max: float,
        spool: Spool[Op],
        clients: Mapping[int, int] | None = None,
    ) -> None:
        self._places = _divided(ops, count, events_max, spool)
        self._spool = spool
        self._clients = clients

    def __len__(self) -> int:
        return len(self._places)

    def __iter__(self) -> Iterator[History]:
        due = 0
        for number, places in enumerate(self._places):
            events = chain.from_iterable(map(self._spool.get, places))
            history = History(events, monotonic=False, clients=self._clients)
            if history.operations:
                yield history
            del history
            if number >= due:  # The collector is off during a check.
                due = number + (1 if gc.collect() > _FEW_OBJECTS else _CLEAN_PORTIONS)


def _divided(
    ops: Iterable[Op], count: int, events_max: float, spool: Spool[Op]
) -> list[list[Place]]:
    """Write the events to a spool, and return where those of each portion are."""
    places: list[list[Place]] = [[] for _ in range(count)]
    sizes = [0] * count
    dealt: dict[str | None, int] = {}
    open_: dict[int | str, int] = {}
    for batch in in_batches(ops, _BUFFERED_EVENTS):
        buffers: list[list[Op]] = [[] for _ in range(count)]
        remarks = 0
        for op in batch:
            if not isinstance(op.process, int):
                # Of a fault, a checker needs only its place among the operations.
                is_mark = op.f == PHASE or op.value == ANNOUNCEMENT
                shared = op if is_mark else Op(op.type, op.process, op.f, op.index, time=op.time)
                remarks += 1
                for buffer in buffers:
                    buffer.append(shared)
            elif op.type is OpType.INVOKE:
                number = dealt.get(op.key)
                if number is None and len(dealt) < _DEALT_KEYS:
                    number = dealt[op.key] = len(dealt) % count
                elif number is None:
                    number = zlib.crc32((op.key or "").encode()) % count
                open_[op.process] = number
                buffers[number].append(op)
            else:
                buffers[open_.pop(op.process, 0)].append(op)
        for number, buffer in enumerate(buffers):
            if buffer:
                places[number].append(spool.put(buffer))
                sizes[number] += len(buffer) - remarks
        if max(sizes) > events_max:
            raise Unfit("one key has most of the operations")
    return places
