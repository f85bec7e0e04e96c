"""The log workload: messages are sent to logs, read by offset and received by consumer groups.

A log is a partition of Kafka, for example. Every worker sends, reads on from the last offset that
it has seen, and is a member of one of two groups. What it receives for its group it mostly commits
with its next operation; what it does not commit must come back, or was received already.

At the end a last message is sent to each log, which every worker has to read and every group to
receive: only then it is certain that earlier ones are missing. If that message does not arrive,
another one follows it, which shows whether it was lost or is only late.
"""

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Any, Final, Protocol, TypeVar, cast

import msgspec

from labrys.checkers.op import Op, OpType
from labrys.checkers.run.answers import Answers
from labrys.workloads.generator import (
    PENDING,
    Generator,
    Source,
    Step,
    any_of,
    delay,
    on_threads,
)
from labrys.workloads.generator.context import Context, Thread, mask_of
from labrys.workloads.keyed_workload import (
    FINAL_KEYS_EVERYWHERE,
    KeyedOptions,
    keyed_ops,
    last_used,
    validate,
)
from labrys.workloads.rows import rows_of, wrong_answer
from labrys.workloads.store import KeyValueClient
from labrys.workloads.workload import Workload

K = TypeVar("K")
V = TypeVar("V")

GROUPS: Final = ("a", "b")
SEND_SHARE: Final = 0.5
READ_SHARE: Final = 0.2
"""The rest polls."""
COMMIT_SHARE: Final = 0.9
"""The part of the received messages that is committed."""

_PAUSE_S: Final = 0.02
"""The pause between two ops on a log at the end."""
_PATIENCE: Final = 20
"""After this many empty responses at the end, another last message is sent. The number doubles each
time, so that readers of a slow log still finish."""

Messages = list[list[Any]]
"""[[offset, value], ...]"""


class LogStore(Protocol):
    """A store with logs. List `send`, `read`, `poll` and `commit` in the system's `offers`."""

    def send(self, key: str, value: Any) -> int:
        """Append a value to a log, wait until that is acknowledged, and return its offset."""

    def read(self, key: str, offset: int) -> Messages:
        """Return any number of consecutive messages from a log, starting at `offset`.

        An offset of 0 means the beginning of the log.
        """

    def poll(self, key: str, group: str) -> Messages:
        """Return the next messages of a log for a consumer group, which may be new.

        Return an empty result only if the group has received everything. Raise DefiniteError if
        nothing is available but other members still have uncommitted messages.
        """

    def commit(self, key: str, group: str, offsets: list[int]) -> None:
        """Commit the messages that this client's last `poll` returned."""


class LogOptions(KeyedOptions, frozen=True, forbid_unknown_fields=True):
    """Options of the log workload."""

    ops_per_key: int = 500
    """The number of operations on a key before a new key replaces it. Each key gets 90 to 100 % of
    this number."""


class LogOps(Generator, frozen=True):
    """Sends the values 1, 2, 3, ... to one log, reads on, polls and commits. Endless."""

    fresh: int = 1
    positions: Mapping[Thread, int] = {}
    """By worker: the offset after the last that it has read."""
    received: Mapping[Thread, list[int]] = {}
    """By worker: the offsets that it has just received for its group."""

    def op(self, ctx: Context) -> Step | None:
        process = ctx.free_process()
        if not isinstance(process, int):
            return PENDING, self
        thread = process % ctx.clients
        group = GROUPS[thread % len(GROUPS)]
        offsets = self.received.get(thread)
        after = msgspec.structs.replace(self, received=_without(self.received, thread))
        if offsets and ctx.rng.random() < COMMIT_SHARE:
            return _invoked(ctx, process, "commit", [group, offsets]), after
        drawn = ctx.rng.random()
        if drawn < SEND_SHARE:
            after = msgspec.structs.replace(after, fresh=self.fresh + 1)
            return _invoked(ctx, process, "send", self.fresh), after
        if drawn < SEND_SHARE + READ_SHARE:
            return _invoked(ctx, process, "read", self.positions.get(thread, 0)), after
        return _invoked(ctx, process, "poll", group), after

    def update(self, ctx: Context, event: Op) -> Generator:
        if event.f not in ("read", "poll") or event.type is not OpType.OK or not event.value:
            return self
        thread, offsets = ctx.thread_of(event.process), _offsets(event)
        if event.f == "poll":
            return msgspec.structs.replace(self, received={**self.received, thread: offsets})
        positions = {**self.positions, thread: offsets[-1] + 1}
        return msgspec.structs.replace(self, positions=positions)


class LastValue(Generator, frozen=True):
    """Sends a last value to one log, which all `readers` read and all groups receive."""

    key: str
    fresh: int
    readers: Mapping[Thread, int]
    """By worker that has not read the last value yet: the offset to go on with."""
    groups: Mapping[str, bool]
    """Those that have not received everything yet, and whether they have the last value."""
    last: int | None = None
    """The offset of the last value, once it is acknowledged."""
    received: Mapping[Thread, list[Any]] = {}
    """By worker: what it has to commit."""
    alone: Mapping[Thread, str] = {}
    """By worker: what nobody else does meanwhile, to send or to poll for a group."""
    empty: int = 0
    """The number of empty responses since the last value was acknowledged."""
    patience: int = _PATIENCE

    @property
    def _must_send(self) -> bool:
        return self.last is None or self.empty >= self.patience

    def op(self, ctx: Context) -> Step | None:
        if not (self._must_send or self.readers or self.groups or self.received):
            return None
        threads = [thread for thread in range(ctx.clients) if ctx.free & mask_of([thread])]
        ctx.rng.shuffle(threads)
        for thread in threads:
            if step := self._step(ctx, thread):
                return step
        return PENDING, self

    def _step(self, ctx: Context, thread: int) -> Step | None:
        """Return what a free worker can do, if there is something."""
        process = ctx.process_of(mask_of([thread]))
        if thread in self.received:
            commit = _invoked(ctx, process, "commit", self.received[thread], self.key)
            received = _without(self.received, thread)
            return commit, msgspec.structs.replace(self, received=received)
        if not self._must_send and thread in self.readers:
            return _invoked(ctx, process, "read", self.readers[thread], self.key), self
        todo = ["send"] if self._must_send else self.groups
        task = next((name for name in todo if name not in self.alone.values()), None)
        if task is None:
            return None
        after = msgspec.structs.replace(self, alone={**self.alone, thread: task})
        if task == "send":
            after = msgspec.structs.replace(after, fresh=self.fresh + 1)
            return _invoked(ctx, process, "send", self.fresh, self.key), after
        return _invoked(ctx, process, "poll", task, self.key), after

    def update(self, ctx: Context, event: Op) -> Generator:
        if event.key != self.key or event.type is OpType.INVOKE:
            return self
        thread = ctx.thread_of(event.process)
        task = self.alone.get(thread, "")
        after = msgspec.structs.replace(self, alone=_without(self.alone, thread))
        if event.type is not OpType.OK or event.f == "commit":
            return after
        if event.f == "send":
            return msgspec.structs.replace(
                after,
                last=event.value,
                groups=dict.fromkeys(GROUPS, False),
                empty=0,
                patience=self.patience if self.last is None else 2 * self.patience,
            )
        offsets = _offsets(event)
        assert self.last is not None, "the last value comes first"
        after = msgspec.structs.replace(after, empty=self.empty + (not offsets))
        has_last = any(offset >= self.last for offset in offsets)
        if event.f == "read":
            readers = _without(self.readers, thread)
            if not has_last:
                readers[thread] = max([self.readers[thread], *(offset + 1 for offset in offsets)])
            return msgspec.structs.replace(after, readers=readers)
        if not offsets and self.groups[task]:
            return msgspec.structs.replace(after, groups=_without(self.groups, task))
        groups = {**self.groups, task: self.groups[task] or has_last}
        received = {**self.received, thread: [task, offsets]} if offsets else self.received
        return msgspec.structs.replace(after, groups=groups, received=received)


def _invoked(ctx: Context, process: int | str, f: str, value: Any, key: str | None = None) -> Op:
    return Op(type=OpType.INVOKE, process=process, f=f, key=key, value=value, time=ctx.time)


def _offsets(answer: Op) -> list[int]:
    return [offset for offset, _ in answer.value]


def _without(entries: Mapping[K, V], left_out: K) -> dict[K, V]:
    return {key: value for key, value in entries.items() if key != left_out}


def _messages(f: str, answer: Any) -> Messages:
    """Return the messages of a response. Raises IndefiniteError if it has another form."""
    rule = f"{f} must return [[offset, value], ...] with whole numbers as offsets"
    return rows_of(answer, lambda row: len(row) == 2 and _is_offset(row[0]), rule)


def _is_offset(value: Any) -> bool:
    return type(value) is int and value >= 0


class LogClient(KeyValueClient):
    """Uses the logs of a store, which offers them as `LogStore`."""

    def perform(self, op: Op) -> Any:
        """Send a value, return messages, or commit some."""
        name, store = op.key if op.key is not None else "log", cast(LogStore, self.kv)
        match op.f:
            case "send":
                offset = store.send(name, op.value)
                if not _is_offset(offset):
                    raise wrong_answer("send must return a whole number as the offset", offset)
                return offset
            case "read":
                return _messages(op.f, store.read(name, op.value))
            case "poll":
                return _messages(op.f, store.poll(name, op.value))
            case "commit":
                store.commit(name, *op.value)
                return op.value
            case f:
                raise ValueError(f"log: unknown operation {f!r}")


def main_ops(options: LogOptions, concurrency: int) -> Source:
    """Return the ops of the main phase."""
    return keyed_ops(options, concurrency, lambda key: LogOps())


def read_to_the_end(options: LogOptions, concurrency: int, recorded: Iterable[Op]) -> Source:
    """Return the ops that complete the logs in `recorded`: the newest ones are read by everybody,
    and each of the others by one worker."""
    highest: Counter[str | None] = Counter()
    last: dict[str | None, Op] = {}
    for op in recorded:
        last[op.key] = last.pop(op.key, op)
        if op.f == "send" and op.type is OpType.INVOKE:
            highest[op.key] = max(highest[op.key], op.value)

    def ending(key: str, threads: Iterable[int]) -> Generator:
        groups = dict.fromkeys(GROUPS, False)
        return delay(_PAUSE_S, LastValue(key, highest[key] + 1, dict.fromkeys(threads, 0), groups))

    keys, workers = last_used(last.values()), range(concurrency)
    newest, others = keys[:FINAL_KEYS_EVERYWHERE], keys[FINAL_KEYS_EVERYWHERE:]
    return any_of(
        *[ending(key, workers) for key in newest],
        *[
            on_threads([thread], [ending(key, [thread]) for key in others[thread::concurrency]])
            for thread in workers
        ],
    )


LOG = Workload(
    name="log",
    description=(
        "messages are sent to many logs, read by offset and received by consumer groups; every "
        "group must receive every message"
    ),
    model="log",
    reads=frozenset({"read", "poll"}),
    writes=frozenset({"send", "commit"}),
    options=LogOptions,
    validate=validate,
    generator=main_ops,
    final_generator=read_to_the_end,
    client=LogClient,
    needs=frozenset({"send", "read", "poll", "commit"}),
    also_checked=lambda options: [Answers()],
)
