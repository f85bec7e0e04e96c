"""The operations of a run, paired for looking at.

Checkers refuse a history that cannot have happened. A page must show it all the same, so pairing
in here forgives: an invocation that is overtaken by the next one of its process stays open.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

import msgspec

from labrys.checkers import history
from labrys.checkers.history import RETURNED
from labrys.checkers.long.pairing import operations_of
from labrys.checkers.op import Op, OpType
from labrys.checkers.promises.promise import call_text, is_result
from labrys.checkers.run.assertions import is_failed_assert
from labrys.checkers.run.errors import error_code, is_answer
from labrys.control.report.labels import cut, op_label
from labrys.control.report.schema import FAIL, INFO, OK, OPEN

OUTCOME_NAMES: Final = {OK: "ok", FAIL: "fail", INFO: "info", OPEN: "info"}
_OUTCOME: Final = {OpType.OK: OK, OpType.FAIL: FAIL, OpType.INFO: INFO}


class Operation(msgspec.Struct, frozen=True):
    """An invocation and, unless it is still open, its completion."""

    invoke: Op
    completion: Op | None
    is_call: bool = False
    """Whether it is the call of a marked method."""

    @property
    def events(self) -> tuple[Op, ...]:
        return (self.invoke,) if self.completion is None else (self.invoke, self.completion)

    @property
    def outcome(self) -> int:
        return OPEN if self.completion is None else _OUTCOME[self.completion.type]

    @property
    def call_us(self) -> int:
        return self.invoke.time // 1000

    @property
    def ret_us(self) -> int | None:
        return None if self.completion is None else self.completion.time // 1000

    @property
    def result(self) -> Any:
        value: Any = self.completion.value if self.completion and self.outcome == OK else None
        return value[RETURNED] if self.is_call and is_result(value) else value

    @property
    def label(self) -> str:
        end = self.completion
        if not self.is_call:
            kind = end.type if end else OpType.INFO
            return op_label(self.invoke.f, self.invoke.value, kind, self.result)
        call = cut(call_text(self.invoke.f, self.invoke.value))
        if end and end.type is not OpType.OK and (is_answer(end) or is_failed_assert(end)):
            return f"{call}→{error_code(end)}"
        return call if self.result is None else f"{call}→{cut(repr(self.result))}"


class Timeline:
    """The operations of a run and the ways to find them."""

    def __init__(self, ops: Iterable[Op]) -> None:
        ops = ops if isinstance(ops, Sequence) else list(ops)
        pairing = Pairing(ops)
        self.operations = with_calls_marked(sorted(pairing, key=lambda one: one.invoke.time))
        self.unmatched = pairing.unmatched
        self.by_index: dict[int, Operation] = {}
        for operation in self.operations:
            for op in operation.events:
                self.by_index[op.index] = operation
        self._others = {op.index: op for op in ops if op.index not in self.by_index}
        self.end_us = max((op.time // 1000 for op in ops), default=0)
        self.row: dict[int, int] = {}
        """Row of an operation in the columns, by the index of its invocation."""

    def time_us(self, index: int | None) -> int | None:
        """Return when an event was; None if nobody knows it."""
        if index is None:
            return None
        operation = self.by_index.get(index)
        events = [self._others.get(index)] if operation is None else operation.events
        return next((op.time // 1000 for op in events if op and op.index == index), None)

    def rows(self, indices: Iterable[int]) -> list[int]:
        """Rows of the operations that history indices name; unknown indices are left out."""
        named = filter(None, map(self.by_index.get, indices))
        rows = (self.row.get(operation.invoke.index) for operation in named)
        return list(dict.fromkeys(row for row in rows if row is not None))

    def span(self, indices: Iterable[int]) -> tuple[int, int] | None:
        """The time that the events with these indices, and their operations, take up."""
        moments: list[int] = []
        for index in indices:
            operation = self.by_index.get(index)
            if operation is not None:
                moments.append(operation.call_us)
                if operation.outcome in (OK, FAIL):
                    moments.append(operation.ret_us or operation.call_us)
            elif (other := self._others.get(index)) is not None:
                moments.append(other.time // 1000)
        return (min(moments), max(moments)) if moments else None


def with_calls_marked(operations: list[Operation]) -> list[Operation]:
    """Set `is_call` if the operations have the form of the calls of marked methods."""
    results = (is_result(each.result) for each in operations if each.outcome == OK)
    has_arguments = (isinstance(each.invoke.value, dict) for each in operations)
    are_calls = next(results, False) and all(results) and all(has_arguments)
    return (
        [Operation(o.invoke, o.completion, True) for o in operations] if are_calls else operations
    )


class Pairing:
    """Yields the operations of some events, in order of invocation.

    An invocation that is overtaken by the next one of its process stays open.
    """

    def __init__(self, ops: Iterable[Op]) -> None:
        self._ops = ops
        self.unmatched = 0
        """How many events did not pair up, the last time."""

    def __iter__(self) -> Iterator[Operation]:
        return (Operation(pair.invoke, pair.completion) for pair in self.pairs())

    def pairs(self) -> Iterator[history.Operation]:
        self.unmatched = 0
        return operations_of(self._ops, self._forgive)

    def _forgive(self) -> None:
        self.unmatched += 1
