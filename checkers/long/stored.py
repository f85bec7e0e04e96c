"""The operations of one register that has too many for memory: an explanation needs only a few."""

from array import array
from bisect import bisect_left
from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import Final, overload

from labrys.checkers.formats.streaming.spool import Place, Spool, in_batches
from labrys.checkers.history import Operation
from labrys.checkers.linearizability.distinct.outcome import NotApplicable
from labrys.checkers.linearizability.object_history import Subject

_BATCH: Final = 256


def give_operations(
    subject: Subject, operations: Iterable[Operation], spool: Spool[Operation]
) -> None:
    """Give a register that was made from columns its operations, which stay in the spool."""
    calls = array("q")
    places = []
    for batch in in_batches(operations, _BATCH):
        calls.extend(operation.call for operation in batch)
        places.append(spool.put(batch))
    subject.outcome = NotApplicable("its values repeat")
    subject.operations = _Stored(spool, places, range(len(calls)))
    of_steps = array("q", (bisect_left(calls, call) for call in subject.steps.call))
    subject.kept = _Stored(spool, places, of_steps)


class _Stored(Sequence[Operation]):
    """Some of the operations in a spool."""

    def __init__(self, spool: Spool[Operation], places: list[Place], which: Sequence[int]) -> None:
        self._batch_at = lru_cache(maxsize=1)(spool.get)
        self._places = places
        self._which = which

    def __len__(self) -> int:
        return len(self._which)

    @overload
    def __getitem__(self, number: int) -> Operation: ...
    @overload
    def __getitem__(self, number: slice) -> Sequence[Operation]: ...
    def __getitem__(self, number: int | slice) -> Operation | Sequence[Operation]:
        if isinstance(number, slice):
            return [self[n] for n in range(*number.indices(len(self)))]
        batch, within = divmod(self._which[number], _BATCH)
        return self._batch_at(self._places[batch])[within]
