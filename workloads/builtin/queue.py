"""The queue workload: every value comes out once, at the latest at the end.

A queue is the list under a key. An append enqueues a value. To dequeue, a client reads the list and
replaces it by the same without its first value, with a cas. No list ever comes back, because each
value is enqueued once, so a successful cas means that no other client changed the list meanwhile.
"""

from collections.abc import Iterable
from typing import Any, Final

from labrys.checkers.op import Op, OpType
from labrys.workloads.client import DefiniteError, IndefiniteError
from labrys.workloads.generator import (
    PENDING,
    Generator,
    Pending,
    Source,
    Step,
    any_of,
    delay,
    on_threads,
    repeat,
    template,
)
from labrys.workloads.generator.context import Context
from labrys.workloads.keyed_workload import KeyedOptions, keyed_ops, last_used, validate
from labrys.workloads.store import KeyValueClient
from labrys.workloads.workload import Workload

ENQUEUE_SHARE: Final = 0.5
_PAUSE_S: Final = 0.02
"""The pause between two values that are dequeued at the end."""
_PACED_KEYS: Final = 32
"""Older queues are emptied without that pause, unless a dequeue fails."""


class QueueOptions(KeyedOptions, frozen=True, forbid_unknown_fields=True):
    """Options of the queue workload."""

    sessions: bool = False
    """Whether each client has a session, and repeats a write until it knows the outcome."""


class QueueOps(Generator, frozen=True):
    """Enqueues the values 1, 2, 3, ... for one key, and dequeues. Endless."""

    fresh: int = 1

    def op(self, ctx: Context) -> Step | None:
        process = ctx.free_process()
        if not isinstance(process, int):
            return PENDING, self
        if ctx.rng.random() < ENQUEUE_SHARE:
            op = Op(
                type=OpType.INVOKE, process=process, f="enqueue", value=self.fresh, time=ctx.time
            )
            return op, QueueOps(self.fresh + 1)
        return Op(type=OpType.INVOKE, process=process, f="dequeue", time=ctx.time), self


class UntilEmpty(Generator, frozen=True):
    """Dequeues everything from one queue, until it is empty; for one worker."""

    child: Generator
    is_done: bool = False

    def op(self, ctx: Context) -> Step | None:
        step = None if self.is_done else self.child.op(ctx)
        return None if step is None else (step[0], UntilEmpty(step[1]))

    def update(self, ctx: Context, event: Op) -> Generator:
        is_empty = event.type is OpType.OK and event.value is None
        return UntilEmpty(self.child.update(ctx, event), self.is_done or is_empty)


class _PausedAtFailures(Generator, frozen=True):
    child: Generator
    due_ns: int = 0

    def op(self, ctx: Context) -> Step | None:
        if ctx.time < self.due_ns:
            return Pending(self.due_ns), self
        step = self.child.op(ctx)
        return None if step is None else (step[0], _PausedAtFailures(step[1]))

    def update(self, ctx: Context, event: Op) -> Generator:
        has_failed = event.type in (OpType.FAIL, OpType.INFO)
        due_ns = event.time + round(_PAUSE_S * 1e9) if has_failed else self.due_ns
        return _PausedAtFailures(self.child.update(ctx, event), due_ns)


class QueueClient(KeyValueClient):
    """Keeps a queue as the list under a key."""

    def perform(self, op: Op) -> Any:
        """Enqueue a value, or dequeue one; null when the queue is empty."""
        name = op.key if op.key is not None else "queue"
        match op.f:
            case "enqueue":
                self.put_in(name, op.value)
                return op.value
            case "dequeue":
                return self.take_out(name)
            case "drain":
                return self._take_all(name)
            case f:
                raise ValueError(f"queue: unknown operation {f!r}")

    def put_in(self, name: str, value: Any) -> None:
        """Enqueue a value."""
        self.kv.append(name, value)

    def take_out(self, name: str) -> Any:
        """Dequeue the first value; None if there is none.

        Raises DefiniteError `mismatch` if another client changed the queue meanwhile.
        """
        if not (values := self._values(name)):
            return None
        if not isinstance(values, list):
            return values  # it was never enqueued, which the checker reports
        self.kv.cas(name, values, values[1:])
        return values[0]

    def _take_all(self, name: str) -> list[Any]:
        if not (values := self._values(name)):
            return []
        if not isinstance(values, list):
            return [values]
        self.kv.cas(name, values, [])
        return values

    def _values(self, name: str) -> Any:
        try:
            return self.kv.get(name)
        except IndefiniteError as error:  # it was only read, nothing was dequeued
            raise DefiniteError(error.code, f"before the cas: {error.message}") from error


def main_ops(options: QueueOptions, concurrency: int) -> Source:
    """Return the ops of the main phase."""
    return keyed_ops(options, concurrency, lambda key: QueueOps())


def drain(
    options: QueueOptions, concurrency: int, recorded: Iterable[Op], *, at_once: bool = False
) -> Source:
    """Return the ops that empty the queues in `recorded`, each by one worker.

    With `at_once`, an older queue first gets one operation that takes all of its values.
    """
    keys = last_used(recorded)

    def drain_of(place: int) -> Source:
        dequeues = repeat(template("dequeue", key=keys[place]))
        if place < _PACED_KEYS:
            return UntilEmpty(delay(_PAUSE_S, dequeues))
        rest = UntilEmpty(_PausedAtFailures(dequeues))
        return [template("drain", key=keys[place]), rest] if at_once else rest

    def drains_of(thread: int) -> Source:
        return [*map(drain_of, range(thread, len(keys), concurrency))]

    return any_of(*[on_threads([thread], drains_of(thread)) for thread in range(concurrency)])


QUEUE = Workload(
    name="queue",
    description="values are enqueued to and dequeued from many queues; each must be dequeued "
    "exactly once",
    model="total-queue",
    reads=frozenset(),
    writes=frozenset({"enqueue", "dequeue"}),
    options=QueueOptions,
    validate=validate,
    generator=main_ops,
    final_generator=drain,
    client=QueueClient,
    needs=frozenset({"get", "cas", "append"}),
    sessions=lambda options: options.sessions,
    level=lambda options: "exactly-once",
)
