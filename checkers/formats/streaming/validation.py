"""Holds events that come in batches to the rules of a `History`, without keeping them."""

from collections.abc import Iterable
from typing import Any

from msgspec.structs import force_setattr

from labrys.checkers.history import COMPARED, FOREVER, HistoryError, as_completed, fills
from labrys.checkers.long.register import Unfit
from labrys.checkers.op import NEMESIS, Op, OpType


class Conduct:
    """What the processes of a history are doing."""

    def __init__(self, *, monotonic: bool = True) -> None:
        """With `monotonic`, time must not run backwards."""
        self.running: dict[int, Op] = {}
        """The open invocation of each process."""
        self.happened: dict[int, Any] = {}
        """By the index of an invocation: the other value that its completion gave it."""
        self.is_overruled = False
        """Whether one of those had been invoked with a value of its own."""
        self.has_overlap = False
        """Whether two operations were under way at a time."""
        self.events = 0
        self.index = self.time = -1
        """The latest ones."""
        self._monotonic = monotonic
        self._crashed: set[int] = set()
        self._has_ok_with_error = False

    def see(self, ops: Iterable[Op]) -> None:
        """Take the next events, and give an index to those that have none.

        Raises Unfit if they are no history as they stand.
        """
        running, crashed, invoke, info = self.running, self._crashed, OpType.INVOKE, OpType.INFO
        index, time, position = self.index, self.time, self.events - 1
        for position, op in enumerate(ops, self.events):
            if op.index < 0:
                force_setattr(op, "index", position)
            if op.index <= index or (0 <= op.time < time and self._monotonic):
                raise Unfit("its events are not in order")
            index = op.index
            if op.time > time:
                time = op.time
            process = op.process
            if not isinstance(process, int):
                if process != NEMESIS and op.type is not info:
                    raise Unfit("its clients have names")
            elif op.type is invoke:
                if process in running or process in crashed:
                    raise Unfit(f"process {process} has two operations in flight at once")
                if running:
                    self.has_overlap = True
                running[process] = op
            else:
                begun = running.pop(process, None)
                if begun is None or op.f != begun.f or (op.key != begun.key and op.key is not None):
                    raise Unfit(f"process {process} completes an operation that it did not invoke")
                if op.type is info:
                    crashed.add(process)
                elif op.error is not None and op.type is OpType.OK:
                    self._has_ok_with_error = True
                if op.f in COMPARED and (op.value is False or op.value != begun.value):
                    self._compare(begun, op)
        if index >= FOREVER:
            raise Unfit("its indices are too large")
        self.index, self.time, self.events = index, time, position + 1

    def assert_normal(self) -> None:
        """Raise Unfit if the events so far are a history, but not one in normal form."""
        if self.happened:
            raise Unfit("an operation completed with a value that differs from its invocation")
        if self._has_ok_with_error:
            raise Unfit("an operation has the type ok but also an error")

    def _compare(self, begun: Op, end: Op) -> None:
        happened = as_happened(begun, end)
        if happened is not begun:
            self.happened[begun.index] = happened.value
            self.is_overruled |= not fills(begun.value, happened.value)


def as_happened(begun: Op, end: Op) -> Op:
    """Return an invocation with the value that its completion gives it. Raises Unfit."""
    is_other = end.value is False or (end.value is not None and end.value != begun.value)
    if end.f not in COMPARED or not is_other:
        return begun
    try:
        return as_completed(begun, end, 0)
    except HistoryError as error:
        raise Unfit(str(error)) from None
