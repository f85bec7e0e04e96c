"""The events of a history, for code that is the same at any size."""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import chain, islice
from typing import Final

from labrys.checkers.history import FOREVER, History, Operation, Phases
from labrys.checkers.long import search
from labrys.checkers.long.pairing import operations_of
from labrys.checkers.op import Op

_BEGINNING_EVENTS: Final = 1_000


class Events:
    """These are in memory. The subclass `LongHistory` reads them from a file for each use."""

    broken: dict[int, str] | None = None

    def __init__(self, ops: Sequence[Op]) -> None:
        self._ops = ops

    @cached_property
    def phases(self) -> Phases:
        """The phases of the run."""
        return Phases(self._ops)

    @cached_property
    def end_ns(self) -> int:
        """When the last event was."""
        return max((op.time for op in self._ops), default=-1)

    def __len__(self) -> int:
        return len(self._ops)

    def __iter__(self) -> Iterator[Op]:
        return iter(self._ops)

    def batches(
        self, is_wanted: Callable[[bytes], bool] = bool, *, start: int = 0
    ) -> Iterator[Sequence[Op]]:
        """Yield the events. Pieces of text that are not wanted may be left out, and so may events
        before the index `start`. Raises HistoryError."""
        yield self._ops

    def since(self, start: int) -> Iterator[Op]:
        return (op for op in chain.from_iterable(self.batches(start=start)) if op.index >= start)

    def recent(self, time_ns: int) -> Sequence[Op]:
        """Return at least the events from this time on."""
        return self._ops

    def since_phase(self, name: str) -> Iterable[Op]:
        start = next((mark.index for mark in self.phases.marks if mark.value == name), FOREVER)
        return self.since(start)

    def of_phase(self, name: str) -> Iterator[Operation]:
        begun_since = operations_of(self.since_phase(name), forgive=lambda: None)
        return (one for one in begun_since if self.phases.of(one.call) == name)

    def operations(self) -> Iterator[Operation]:
        """Yield the clients' operations in order of invocation. Raises HistoryError."""
        return operations_of(chain.from_iterable(self.batches()))

    def outline(self) -> Sequence[Op]:
        """Return the events of the nemesis, and enough others to tell when the clients stopped."""
        return search.outline(self.batches)

    def in_portions(self) -> Iterator[History]:
        """Yield all operations of some keys at a time."""
        yield History(self._ops)

    def beginning(self) -> History:
        """Return the first events."""
        return History(islice(self, _BEGINNING_EVENTS))

    def named(self, indices: Collection[int]) -> History:
        """Return the operations with these events alone."""
        found = search.with_partners(self.batches, indices)
        return History((op for op in found if op.is_client), monotonic=False)

    def named_in_phases(self, indices: Collection[int]) -> History:
        """Return the same, with the marks of the phases and the named events of the nemesis."""
        ops = {op.index: op for op in self.phases.marks}
        ops |= {op.index: op for op in search.with_partners(self.batches, indices)}
        return History((ops[index] for index in sorted(ops)), monotonic=False)

    def during(self, since_ns: int, until_ns: int, indices: Collection[int]) -> History:
        """Return at least the operations with an event in this time, or with these events."""
        return History(self._ops)


def events_of(history: History | Sequence[Op] | Events) -> Events:
    """Return the events of any kind of history."""
    if isinstance(history, Events):
        return history
    return Events(history.ops if isinstance(history, History) else history)
