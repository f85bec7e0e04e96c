"""The watch workload: values are written, and every worker watches the changes.

A key of the history stands for a few keys of the store with a common prefix. A write sets one or
two of them. A watch begins with the last revision that its worker knows, whichever process or
connection received it, and returns the changes after it: so the history shows where each watch
continued.

At the end every worker writes a last value and watches until it receives that value. Then it must
have received every change that was acknowledged before. If the value does not arrive, the worker
writes another one, which shows whether the first was lost or is only late.
"""

from collections import Counter
from collections.abc import Iterable, Mapping
from enum import StrEnum
from typing import Any, Final, cast

import msgspec

from labrys.checkers.op import Op, OpType
from labrys.checkers.run.answers import Answers
from labrys.workloads.generator import PENDING, Generator, Source, Step, delay
from labrys.workloads.generator.context import Context, Thread
from labrys.workloads.keyed_workload import KeyedOptions, keyed_ops, last_used, shared_out, validate
from labrys.workloads.rows import rows_of
from labrys.workloads.store import KeyValue, KeyValueClient, WatchedKeyValue
from labrys.workloads.workload import Workload

WATCH_SHARE: Final = 0.2
"""A watch takes longer than a write, and returns many changes."""

PAIR_SHARE: Final = 0.2
"""The part of the writes that set two keys at once."""

_PAUSE_S: Final = 0.02
"""The pause between the ops of a worker at the end."""
_PATIENCE: Final = 3
"""After this many watches without a change, a worker at the end writes another value. The number
doubles each time, so that the watchers of a slow store still finish."""


class Resume(StrEnum):
    """Where a watch resumes after it loses its connection: after the last `revision` that it
    received, after a `bookmark` from the store, or at `now`, which loses changes."""

    REVISION = "revision"
    """After the last change that it received."""
    BOOKMARK = "bookmark"
    """After the last bookmark, if that is newer: the store reports its current revision."""
    NOW = "now"
    """With the next change, like clients that store no revision."""


class WatchOptions(KeyedOptions, frozen=True, forbid_unknown_fields=True):
    """Options of the watch workload."""

    ops_per_key: int = 1000
    """The number of operations on a key before a new key replaces it. Each key gets 90 to 100 % of
    this number."""
    resume: Resume = Resume.REVISION
    """Where a watch resumes after it loses its connection: after the last `revision` that it
    received, after a `bookmark` from the store, or at `now`, which loses changes."""


class WatchOps(Generator, frozen=True):
    """Writes the values 1, 2, 3, ... under one key, which its workers watch. Endless."""

    fresh: int = 1
    known: Mapping[Thread, int] = {}
    """By worker: the last revision that it received."""
    watching: int = 0
    """At most half of the workers: the others have to write."""

    def op(self, ctx: Context) -> Step | None:
        process = ctx.free_process()
        if not isinstance(process, int):
            return PENDING, self
        drawn = ctx.rng.random()
        if drawn < WATCH_SHARE and self.watching < max(1, ctx.threads.bit_count() // 2):
            after = self.known.get(ctx.thread_of(process), 0)
            return _invoked(ctx, process, "watch", after), self
        is_pair = drawn > 1 - (1 - WATCH_SHARE) * PAIR_SHARE
        value = [self.fresh, self.fresh + 1] if is_pair else self.fresh
        op = _invoked(ctx, process, "write", value)
        return op, msgspec.structs.replace(self, fresh=self.fresh + 1 + is_pair)

    def update(self, ctx: Context, event: Op) -> Generator:
        if event.f != "watch":
            return self
        if event.type is OpType.INVOKE:
            return WatchOps(self.fresh, self.known, self.watching + 1)
        known = self.known
        if event.type is OpType.OK and event.value:
            known = {**known, ctx.thread_of(event.process): _end(event)}
        return WatchOps(self.fresh, known, self.watching - 1)


class CatchUp(Generator, frozen=True):
    """One worker writes a last value under a key, and watches until it receives it."""

    key: str
    fresh: int
    step: int
    """The difference between its values: other workers write the values in between."""
    known: int
    """The last revision that the worker received."""
    written: int | None = None
    """The value that was acknowledged."""
    is_done: bool = False
    empty: int = 0
    """The number of watches without a change since that value was acknowledged."""
    patience: int = _PATIENCE

    def op(self, ctx: Context) -> Step | None:
        if self.is_done:
            return None
        process = ctx.free_process()
        if not isinstance(process, int):
            return PENDING, self
        if self.written is not None and self.empty < self.patience:
            return _invoked(ctx, process, "watch", self.known, self.key), self
        op = _invoked(ctx, process, "write", self.fresh, self.key)
        return op, msgspec.structs.replace(self, fresh=self.fresh + self.step)

    def update(self, ctx: Context, event: Op) -> Generator:
        if event.type is not OpType.OK:
            return self
        if event.f == "write":
            patience = self.patience if self.written is None else 2 * self.patience
            return msgspec.structs.replace(self, written=event.value, empty=0, patience=patience)
        values = [value for _, *rest in event.value or () for value in rest]
        return msgspec.structs.replace(
            self,
            known=_end(event) if event.value else self.known,
            is_done=self.written in values,
            empty=self.empty + (not values),
        )


def _invoked(ctx: Context, process: int, f: str, value: Any, key: str | None = None) -> Op:
    return Op(type=OpType.INVOKE, process=process, f=f, key=key, value=value, time=ctx.time)


def _end(watch: Op) -> int:
    """Return the revision up to which a worker knows all changes after a non-empty answer."""
    return int(max(revision for revision, *_ in watch.value))


class WatchClient(KeyValueClient):
    """Writes to a store and watches it over one connection."""

    def __init__(self, kv: KeyValue, *, resume: Resume = Resume.REVISION) -> None:
        """Perform ops on `kv`, which offers `watch`."""
        super().__init__(kv)
        self._watched = cast(WatchedKeyValue, kv)
        self._resume = resume

    def perform(self, op: Op) -> Any:
        """Write one or several values, or return the changes since a revision."""
        name = op.key if op.key is not None else "watched"
        match op.f:
            case "write":
                values = op.value if isinstance(op.value, list) else [op.value]
                writes = [["w", f"{name}/{place}", value] for place, value in enumerate(values)]
                if len(writes) == 1:
                    self.kv.put(*writes[0][1:])
                else:
                    self.kv.txn(writes)
                return op.value
            case "watch":
                # Workers that continue from now on ask only for the very first changes.
                after = None if self._resume is Resume.NOW and op.value else op.value
                is_marked = self._resume is Resume.BOOKMARK
                changes = self._watched.watch(f"{name}/", after, bookmark=is_marked) or []
                return rows_of(changes, _is_change, "watch must return [[revision, value], ...]")
            case f:
                raise ValueError(f"watch: unknown operation {f!r}")


def _is_change(row: list[Any]) -> bool:
    """Whether a row is a change or a bookmark."""
    return len(row) in (1, 2) and type(row[0]) is int and row[0] >= 0


def _client(options: WatchOptions, kv: KeyValue) -> WatchClient:
    return WatchClient(kv, resume=options.resume)


def main_ops(options: WatchOptions, concurrency: int) -> Source:
    """Return the ops of the main phase."""
    return keyed_ops(options, concurrency, lambda key: WatchOps())


def catch_up(options: WatchOptions, concurrency: int, recorded: Iterable[Op]) -> Source:
    """Return the ops with which workers catch up on the keys in `recorded`, divided among them.

    All workers watch the newest keys; those that have not watched them yet start from the
    beginning.
    """
    keys = last_used(recorded)
    wanted = frozenset(keys)
    highest: Counter[str | None] = Counter()
    known: dict[tuple[str | None, int], int] = {}
    for op in recorded:
        if op.key not in wanted:
            continue
        if op.f == "write" and op.type is OpType.INVOKE:
            written = op.value if isinstance(op.value, list) else [op.value]
            numbers = [value for value in written if type(value) is int]
            highest[op.key] = max([highest[op.key], *numbers])
        elif op.f == "watch" and op.type is OpType.OK and op.value:
            known[op.key, int(op.process) % concurrency] = _end(op)

    def caught_up(key: str, thread: int) -> Source:
        fresh = highest[key] + 1 + thread
        return delay(_PAUSE_S, CatchUp(key, fresh, concurrency, known.get((key, thread), 0)))

    return shared_out(keys, concurrency, caught_up)


WATCH = Workload(
    name="watch",
    description="values are written, and every worker must receive each change, once and in order",
    model="watch",
    reads=frozenset({"watch"}),
    writes=frozenset({"write"}),
    options=WatchOptions,
    validate=validate,
    generator=main_ops,
    final_generator=catch_up,
    client=WatchClient,
    client_by_options=_client,
    needs=frozenset({"put", "txn", "watch"}),
    also_checked=lambda options: [Answers()],
)
