"""Sends a long series of operations as fast as possible, and repeats each until it is answered."""

from collections import deque
from collections.abc import Callable, Iterator

from labrys.checkers.op import Op, OpType
from labrys.checkers.run.errors import error_code, example
from labrys.workloads.generator import PENDING, Pending, assign
from labrys.workloads.generator.context import Context
from labrys.workloads.keyed_workload import FINAL_RETRY_S


class Sweep:
    """A `Planner` that holds at most one operation for each client."""

    def __init__(self, ops: Iterator[Op], see: Callable[[Op], None], patience_s: float) -> None:
        """`see` gets each answer. The sweep gives up after `patience_s` without one."""
        self._ops = ops
        self._see = see
        self._patience_ns = round(patience_s * 1e9)
        self._in_flight: dict[int | str, Op] = {}
        self._answered_ns: int | None = None
        self._failures_in_row = 0
        self._last_failure: Op | None = None
        self.unanswered: deque[Op] = deque()

    @property
    def error(self) -> str | None:
        """After the sweep: its last error, if it has left operations unanswered."""
        if not self.unanswered or (failure := self._last_failure) is None:
            return None
        return f"{error_code(failure)}{' '.join(example(failure).split())}"

    def next(self, ctx: Context) -> Op | Pending | None:
        if self._answered_ns is None:
            self._answered_ns = ctx.time
        if not ctx.free:
            return PENDING
        if self._last_failure is not None and self._failures_in_row:
            if self._last_failure.time - self._answered_ns > self._patience_ns:
                return PENDING if self._in_flight else None
            due_ns = self._last_failure.time + round(FINAL_RETRY_S * 1e9)
            # A few failures are normal where followers refuse, and must not slow the others.
            if self._failures_in_row > ctx.clients and ctx.time < due_ns:
                return Pending(due_ns)
        op = self.unanswered.popleft() if self.unanswered else next(self._ops, None)
        if op is None:
            return PENDING if self._in_flight else None
        begun = assign(ctx, op)
        assert type(begun) is Op, "a client is free"
        self._in_flight[begun.process] = op
        return begun

    def ended(self, completion: Op) -> None:
        op = self._in_flight.pop(completion.process)
        if completion.type is OpType.OK or (op.f, error_code(completion)) == ("read", "not-found"):
            self._answered_ns, self._failures_in_row = completion.time, 0
            self._see(completion)
        else:
            self.unanswered.append(op)
            self._last_failure = completion
            self._failures_in_row += 1
