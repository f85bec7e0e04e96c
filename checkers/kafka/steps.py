"""The operations of Jepsen's and Maelstrom's kafka workload, taken apart.

`send`, `poll` and `txn` each hold a list of steps, which take effect together or not at all:

    ["send", key, value]           completed as ["send", key, [offset, value]]
    ["poll"]                       completed as ["poll", {key: [[offset, value], ...]}]
    ["poll", null, {key: offset}]  the same, from these offsets on; completed with them, too
    ["poll", null, {...}, "last"]  the same, after the time for late messages has passed
    ["rebalance", [key, ...]]      the consumer lost or was given these keys meanwhile; null: any

An offset may be null. `assign` and `subscribe` hold the keys that a consumer polls from then on,
as a list, or as {"from-beginning": list} if it also went back to their first messages.
"""

from collections.abc import Iterator
from typing import Any, Final, NamedTuple

from labrys.checkers.budget import Budget
from labrys.checkers.formats.event import key_text
from labrys.checkers.formats.records.kafka_fields import FROM_BEGINNING, REBALANCE
from labrys.checkers.history import FOREVER, Operation
from labrys.checkers.models.model import wanted
from labrys.checkers.text import as_key, told
from labrys.checkers.wording import key_name, shortened

WITH_STEPS: Final = ("send", "poll", "txn")
WITH_KEYS: Final = ("assign", "subscribe")
COMMIT: Final = "commit_offsets"
LIST: Final = "list_committed_offsets"
"""See `commits`."""
LAST: Final = "last"
IGNORED: Final = ("crash", "debug-topic-partitions")
"""A crash ends its process, and with that the consumer; the other one only asks the broker."""
_STEPS: Final = 'a list of ["send", key, value] and ["poll", {key: [[offset, value], ...]}]'


class Record(NamedTuple):
    """A message as one operation sent or polled it."""

    key: str
    value: Any
    offset: int | None
    by: Operation

    @property
    def message(self) -> tuple[str, Any]:
        """What identifies the message."""
        return self.key, self.value

    @property
    def name(self) -> str:
        """The value and its place."""
        offset = "" if self.offset is None else f"offset {self.offset} of "
        return f"{shortened(told(self.value))} ({offset}key {key_name(self.key)})"

    @property
    def end(self) -> int:
        """The event that holds it, also where the outcome of the operation is unknown."""
        return FOREVER if self.by.completion is None else self.by.completion.index


class Steps(NamedTuple):
    """What an operation did, each in its order."""

    operation: Operation
    sent: list[Record]
    polled: list[Record]
    rebalanced: set[str]
    is_answered: bool
    """Whether it has the answer to a poll, even an empty one."""
    is_blind: bool
    """Whether it may have polled messages that the history does not list."""
    asked: dict[str, int]
    """The offsets that it polled from, where it says so."""


def is_kafka(operation: Operation) -> bool:
    """Whether an operation is one of this workload, and none of the plain log."""
    f, asked = operation.invoke.f, operation.invoke.value
    if f not in ("send", "poll"):
        return f == "txn" or f in (*WITH_KEYS, *IGNORED, COMMIT, LIST)
    if not isinstance(asked, list) or not asked or _function(asked[0]) != f:
        return False
    # A plain message can look like steps, but it is acknowledged with its offset.
    return f == "poll" or (operation.is_ok and not isinstance(operation.value, int))


def steps_of(operation: Operation, budget: Budget) -> Steps:
    """Return what a `send`, `poll` or `txn` did. Raises `HistoryError` for other values."""
    end = operation.completion
    # Also an operation that failed or crashed tells the offsets and messages that it got.
    has_steps = end is not None and (operation.is_ok or isinstance(end.value, list))
    steps = end.value if end is not None and has_steps else operation.invoke.value
    if not isinstance(steps, list):
        raise wanted(operation, _STEPS, steps)
    sent: list[Record] = []
    polled: list[Record] = []
    rebalanced: set[str] = set()
    asked: dict[str, int] = {}
    is_answered = is_blind = False
    for step in steps:
        budget.spend()
        function = _function(step)
        if function == "send" and len(step) == 3:
            offset, value = step[2] if _is_pair(step[2]) else (None, step[2])
            sent.append(Record(key_text(step[1]), as_key(value), offset, operation))
        elif function == "poll" and step[1:] in ([], [None]):
            is_answered |= len(step) == 2
            is_blind = operation.is_info
        elif function == "poll" and len(step) == 2 and isinstance(step[1], dict):
            is_answered = True
            polled += _records(operation, step[1], budget)
        elif function == "poll" and _has_offsets(step):
            if step[1] is not None:
                is_answered = True
                polled += _records(operation, step[1], budget)
                asked |= {key: offset for key, offset in step[2].items() if offset is not None}
        elif function == REBALANCE and len(step) == 2 and isinstance(step[1], list | None):
            rebalanced.update(
                {one.key for one in polled} if step[1] is None else map(key_text, step[1])
            )
        else:
            raise wanted(operation, _STEPS, step)
    return Steps(operation, sent, polled, rebalanced, is_answered, is_blind, asked)


def is_last_poll(operation: Operation) -> bool:
    """Whether a poll has to return every acknowledged message that it asks for."""
    match operation.invoke.value:
        case [[_, None, dict(), mark]]:
            return bool(mark == LAST)
    return False


def keys_of(operation: Operation) -> tuple[set[str], bool]:
    """Return the keys of an `assign` or `subscribe`, and whether it went back to their beginning.

    Raises `HistoryError` for other values.
    """
    keys = operation.invoke.value
    is_rewound = isinstance(keys, dict) and keys.keys() == {FROM_BEGINNING}
    keys = keys[FROM_BEGINNING] if is_rewound else keys
    if not isinstance(keys, list | None):
        raise wanted(operation, "a list of keys", keys)
    return set(map(key_text, keys or ())), is_rewound


def _records(operation: Operation, answer: dict[str, Any], budget: Budget) -> Iterator[Record]:
    for key, pairs in answer.items():
        if not isinstance(pairs, list | None) or not all(map(_is_pair, pairs or ())):
            raise wanted(operation, f"[[offset, value], ...] for key {key_name(key)}", pairs)
        for offset, value in pairs or ():
            budget.spend()
            yield Record(key, as_key(value), offset, operation)


def _function(step: object) -> str | None:
    """Return what a step does. A keyword keeps its colon in a file that has the same as a text."""
    match step:
        case [str(function), *_]:
            return function.removeprefix(":")
    return None


def _has_offsets(poll: list[Any]) -> bool:
    match poll:
        case [_, None | dict(), dict(offsets), *more] if more in ([], [LAST]):
            return all(type(offset) in (int, type(None)) for offset in offsets.values())
    return False


def _is_pair(value: object) -> bool:
    return isinstance(value, list) and len(value) == 2 and type(value[0]) in (int, type(None))
