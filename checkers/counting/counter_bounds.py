"""The cheap counter checker: every read lies between what must and what may have been added.

After Jepsen's counter. Necessary for linearizability, not sufficient; in return it takes any
amounts, up and down, in one pass.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, ClassVar, Final

from labrys.checkers.by_key import ByKey, Tally, seen_since_changed
from labrys.checkers.history import Operation
from labrys.checkers.models.collections import Counter as CounterModel
from labrys.checkers.models.model import Action
from labrys.checkers.proof import Fact, began, ended
from labrys.checkers.support.pace import paced
from labrys.checkers.text import json_text
from labrys.checkers.verdict import CheckResult
from labrys.checkers.wording import answered

_UNDER_WAY_MAX: Final = 5
"""So many of the changes that were under way are told one by one."""


class CounterBounds(ByKey):
    """Checks that every read returns a sum that was possible at some moment during the read."""

    name = "counter-bounds"
    has_start = True
    functions: ClassVar[Mapping[str, str]] = CounterModel.functions

    def __init__(self, level: str | None = None, initial: Any = None) -> None:
        """Begin at `initial`, an integer; None is 0. Raises `ValueError` for anything else."""
        super().__init__(level, initial)
        self._model = CounterModel(initial)

    def assert_sound(self, operation: Operation) -> None:
        self._model.action(operation)

    def missing(self, operations: Sequence[Operation]) -> str | None:
        return seen_since_changed(operations)

    def _judge_key(self, operations: Sequence[Operation], tally: Tally) -> CheckResult:
        assert isinstance(self._model.initial, int), "a counter starts with a number"
        low = high = self._model.initial
        count = 0
        lowest, highest = _Peaks(), _Peaks()
        for index, operation, is_call in paced(_events(operations), tally.budget):
            action = self._model.action(operation)
            assert action is not None, "a counter knows no operation that says nothing"
            if action.f == "read":
                if not is_call:
                    count += 1
                    bounds = -lowest.since(operation.call), highest.since(operation.call)
                    proof = _proof(operations, operation, bounds, self._model)
                    _judge_read(operation, action, bounds, index, tally, proof)
            else:
                assert isinstance(action.arg, int), "a counter changes by a number"
                # A change may have happened from its call on, and must have from its return on.
                if (action.arg > 0) is is_call:
                    high += action.arg
                else:
                    low += action.arg
            lowest.add(index, -low)
            highest.add(index, high)
        wrong = tally.counts["out-of-bounds"]
        return tally.result(
            f"{wrong} of {count} reads out of bounds" if wrong else f"{count} reads within bounds",
            data={"reads": count, "wrong": wrong, "end": [json_text(low), json_text(high)]},
        )


class _Peaks:
    """The highest value that a number has had since any event."""

    def __init__(self) -> None:
        self._events: list[int] = []
        self._values: list[int] = []
        """Those that were not reached again: they fall."""

    def add(self, event: int, value: int) -> None:
        while self._values and self._values[-1] <= value:
            self._events.pop()
            self._values.pop()
        self._events.append(event)
        self._values.append(value)

    def since(self, event: int) -> int:
        return self._values[bisect_left(self._events, event)]


def _events(operations: Sequence[Operation]) -> list[tuple[int, Operation, bool]]:
    """Return what may have happened, in order: (index, operation, is it the call)."""
    events = []
    for operation in operations:
        if operation.is_fail or (operation.f == "read" and operation.is_info):
            continue
        events.append((operation.call, operation, True))
        if operation.ret is not None:
            events.append((operation.ret, operation, False))
    return sorted(events, key=lambda event: event[0])


def _judge_read(
    read: Operation,
    action: Action,
    bounds: Sequence[int],
    index: int,
    tally: Tally,
    proof: Iterable[Fact],
) -> None:
    low, high = bounds
    assert isinstance(action.result, int), "checked before"
    if not low <= action.result <= high:
        kind, bound = ("Too low", "least") if action.result < low else ("Too high", "most")
        tally.tell(
            "out-of-bounds",
            f"{kind}: {answered(read, str(action.result))}, but the counter was at {bound} "
            f"{low if action.result < low else high} throughout the read.",
            [read.call],
            proof,
            moment=index,
            low=low,
            high=high,
        )


def _proof(
    operations: Sequence[Operation], read: Operation, bounds: Sequence[int], model: CounterModel
) -> Iterator[Fact]:
    """Yield what the counter must have been made of when it was read, and what it was read as."""
    low, high = bounds
    ret = read.ret or 0
    changes = [
        (operation, action.arg)
        for operation in operations
        if not operation.is_fail and operation.f != "read" and operation.call < ret
        for action in [model.action(operation)]
        if action is not None and isinstance(action.arg, int)
    ]
    certain = [(o, by) for o, by in changes if o.ret is not None and o.ret < read.call]
    under_way = [(o, by) for o, by in changes if o.ret is None or o.ret > read.call]
    if certain:
        last, by = max(certain, key=lambda change: change[0].ret or 0)
        yield ended(last, f"acknowledged a change of {by:+}, the last one before the read")
    for change, by in under_way[-_UNDER_WAY_MAX:]:
        yield began(change, f"a change of {by:+} that the read may or may not include")
    yield began(
        read,
        f"began to read: {len(certain)} changes that sum to {sum((by for _, by in certain)):+} "
        f"had been acknowledged, and {len(under_way)} others were in flight",
    )
    yield ended(
        read, f"read {json_text(read.value)}, but the counter was at least {low} and at most {high}"
    )
