"""The consumers of a kafka history: each polls the messages of a key one after the other.

A consumer is a process. Where it begins is not known, unless it went back to the beginning or
its poll names an offset. It keeps its place in the keys that it is assigned again, and a
transaction that does not succeed leaves it where it was. One that subscribed may be moved by its
group between two operations, and within one that notes a rebalance.
"""

from collections.abc import Iterator
from typing import Final, NamedTuple

from labrys.checkers.budget import Budget
from labrys.checkers.history import Operation
from labrys.checkers.kafka.logs import Logs
from labrys.checkers.kafka.steps import Record, Steps, keys_of
from labrys.checkers.support.pace import paced

BEGINNING: Final = -1
"""The place of a consumer before all messages."""


class Place(NamedTuple):
    """The offset that a consumer has reached in a log, and by which operation."""

    offset: int
    by: Operation
    is_asked: bool = False
    """Whether the operation itself asked for what follows."""


class Jump(NamedTuple):
    """A consumer polled another message than the next one."""

    start: Place
    to: Record
    over: Record | None
    """The first message that it left out; None if it went back."""
    is_allowed: bool
    """Whether its group may have moved it."""
    needs_notes: bool
    """Whether it would be allowed after a rebalance or a rewind, which not every file notes."""


class Consumer:
    """Follows the operations of one process."""

    def __init__(self, logs: Logs, budget: Budget) -> None:
        self.keys: set[str] = set()
        """Those that it polls, as far as that is known."""
        self._logs = logs
        self._budget = budget
        self._places: dict[str, Place] = {}
        self._is_subscribed = False
        self._assigned_at = -1

    def choose_keys(self, operation: Operation) -> None:
        """Follow an `assign` or a `subscribe`."""
        if operation.is_fail:
            return
        keys, is_rewound = keys_of(operation)
        if self._is_subscribed:
            self._places = {}
        self._places = {key: self._places[key] for key in keys if key in self._places}
        if is_rewound:
            self._places = dict.fromkeys(keys, Place(BEGINNING, operation))
        self._is_subscribed = operation.f == "subscribe"
        self._assigned_at = operation.call
        self.keys = keys

    def poll(self, steps: Steps) -> Iterator[Jump]:
        """Follow the polls of an operation, and yield its jumps."""
        reached = {
            key: Place(offset - 1, steps.operation, is_asked=True)
            for key, offset in steps.asked.items()
        }
        if steps.asked:
            self.keys = set(steps.asked)
        for record in paced(steps.polled, self._budget):
            key, offset = record.key, record.offset
            self.keys.add(key)
            if offset is None:  # the place is not known any more
                reached.pop(key, None)
                self._places.pop(key, None)
                continue
            start = reached.get(key) or self._places.get(key)
            reached[key] = Place(offset, record.by)
            if start is None:
                continue
            over = self._logs.after(key, start.offset) if offset > start.offset else None
            if offset > start.offset and (over is None or (over.offset or 0) >= offset):
                continue
            is_within = start.by is record.by
            is_allowed = key in steps.rebalanced or (self._is_subscribed and not is_within)
            needs_notes = self._is_subscribed or self._may_have_rewound(start, record)
            yield Jump(start, record, over, is_allowed, needs_notes)
        for key in steps.rebalanced:
            self._places.pop(key, None)
        if steps.operation.is_ok:
            self._places |= {
                key: one for key, one in reached.items() if key not in steps.rebalanced
            }

    def _may_have_rewound(self, start: Place, record: Record) -> bool:
        first = self._logs.after(record.key, BEGINNING)
        is_first = first is not None and first.offset == record.offset
        return is_first and start.by.call < self._assigned_at
