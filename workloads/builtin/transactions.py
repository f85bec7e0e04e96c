"""Transactions over several keys, in the manner of Elle: list-append and rw-register.

A transaction is a list of one to a few micro-operations, which are done atomically: reads, and
appends or writes of values that are unique for their key. A few keys are in use at a time, by
default the newer ones more often. A key is replaced after some updates, so that reads stay short.
A read of a list shows the order of all earlier writes, which reveals cycles over several keys
(Kingsbury and Alvaro, VLDB 2020). A read of a register shows only one write. But in every other
transaction a register is read before it is written, which shows which write replaced which.

The keys are in the transaction, so the whole history is one object: ops have no key.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from enum import StrEnum
from itertools import chain, groupby
from typing import Any, Final, Literal

import msgspec

from labrys.checkers.history import CHECKPOINT
from labrys.checkers.op import Op, OpType
from labrys.checkers.run.errors import BAD_COMPLETION
from labrys.checkers.transactions.level_names import level_named
from labrys.checkers.transactions.levels import STRONGEST
from labrys.workloads.client import IndefiniteError
from labrys.workloads.generator import PENDING, Generator, Source, Step, mark, template
from labrys.workloads.generator.checkpoints import Checkpoints
from labrys.workloads.generator.context import Context
from labrys.workloads.keyed_workload import newest, shared_reads
from labrys.workloads.store import KeyValueClient
from labrys.workloads.workload import Workload

READ_SHARE: Final = 0.5
"""As a part of all micro-operations."""
FINAL_TXN_KEYS: Final = 4
"""How many keys one transaction reads at the end."""
CHECKPOINT_EVERY: Final = 20_000
"""Transactions between two checkpoints. A run of a minute has none."""


class Update(StrEnum):
    """How a transaction updates a key."""

    APPEND = "append"
    WRITE = "w"


class TransactionOptions(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Options of the workloads of transactions."""

    keys: int = 5
    """How many keys are in use at a time."""
    micros: int = 4
    """The maximum number of micro-operations in a transaction."""
    updates_per_key: int = 100
    """A key is replaced by a new one after this number of updates."""
    level: str = STRONGEST
    """The consistency level to check, as `labrys check --level`. If the system declares a
    `transaction_level`, that is the default."""
    sessions: bool = False
    """Whether each client has a session, and repeats a transaction until it knows the outcome."""
    key_distribution: Literal["exponential", "zipf", "uniform"] = "exponential"
    """How often each key in use is chosen. With `exponential`, each is chosen half as often as the
    next newer one. With `zipf`, the n-th newest is chosen 1/n times as often as the newest."""


class TransactionOps(Generator, frozen=True):
    """Transactions. Endless."""

    update_by: Update
    options: TransactionOptions
    keys: tuple[tuple[int, int], ...]
    """The keys in use, the oldest first: the number of each, and its updates so far."""
    replaced: tuple[int, ...] = ()
    """Keys that were in use after the last checkpoint, but are no longer."""
    _fault_steps: int = 0

    def op(self, ctx: Context) -> Step | None:
        process = ctx.free_process()
        if not isinstance(process, int):
            return PENDING, self
        keys, replaced = list(self.keys), self.replaced
        if self.update_by is Update.WRITE and ctx._fault_steps != self._fault_steps:
            # A write without a read would hide what the fault has lost, so those keys end here.
            for number, updates in self.keys:
                if number % 2 and updates:
                    keys.append(((1 + keys[-1][0]) | 1, 0))
                    keys.remove((number, updates))
                    replaced += (number,)
        micros: list[list[Any]] = []
        for _ in range(ctx.rng.randint(1, self.options.micros)):
            place = _draw_place(ctx, len(keys), self.options.key_distribution)
            number, updates = keys[place]
            if ctx.rng.random() < READ_SHARE:
                micros.append(["r", _name(number), None])
                continue
            if self.update_by is Update.WRITE and number % 2 == 0:
                micros.append(["r", _name(number), None])
            updates += 1
            micros.append([self.update_by.value, _name(number), updates])
            keys[place] = (number, updates)
            if updates == self.options.updates_per_key:
                keys.append((1 + keys[-1][0], 0))
                keys.pop(place)
                replaced += (number,)
        op = Op(type=OpType.INVOKE, process=process, f="txn", value=micros, time=ctx.time)
        after = TransactionOps(
            self.update_by, self.options, tuple(keys), replaced, ctx._fault_steps
        )
        return op, after

    def checkpoint(self) -> tuple["TransactionOps", tuple[Op, ...]]:
        """Read all keys that were in use, those that still are last and together."""
        in_use = [_name(number) for number, _ in self.keys]
        reads = [*_read([_name(number) for number in self.replaced]), _reading(in_use)]
        after = msgspec.structs.replace(self, replaced=())
        return after, (*reads, mark(CHECKPOINT, in_use))


def _name(number: int) -> str:
    return f"x{number}"


class TransactionClient(KeyValueClient):
    """Performs transactions as the store offers them."""

    def perform(self, op: Op) -> Any:
        """Perform a transaction and return its micro-operations with the values of reads."""
        if op.f != "txn":
            raise ValueError(f"transactions: unknown operation {op.f!r}")
        done = self.kv.txn(op.value)
        if isinstance(done, list | tuple) and len(done) != len(op.value):
            # As a success it would be judged by what is left of it.
            told = f"the answer to {len(op.value)} micro-operations has {len(done)}"
            raise IndefiniteError(BAD_COMPLETION, told)
        return done


def reads_only(op: Op) -> bool:
    """Whether a transaction only reads."""
    micros = _micros(op)
    return micros is not None and all(micro[0] == "r" for micro in micros)


def _micros(op: Op) -> list[list[Any]] | None:
    """Return the micro-operations, or None for an invalid value, as a list of operations may
    have."""
    value = op.value
    if not isinstance(value, list):
        return None
    fit = all(isinstance(micro, list) and len(micro) == 3 for micro in value)
    return value if fit and all(isinstance(micro[1], str) for micro in value) else None


def final_reads(options: TransactionOptions, concurrency: int, recorded: Iterable[Op]) -> Source:
    """Return transactions that read a few keys each, until all keys in `recorded` were read.

    Those that were replaced before the last checkpoint were read there.
    """
    keys: list[str] = []
    for is_checkpoint, ops in groupby(recorded, lambda op: op.f == CHECKPOINT):
        if is_checkpoint:
            keys = newest(key for op in ops for key in op.value)
        else:
            keys = newest(chain(reversed(keys), _used(ops)))
    return shared_reads(_read(keys), concurrency)


def _used(ops: Iterable[Op]) -> Iterator[str]:
    for op in ops:
        if op.f == "txn" and op.type is OpType.INVOKE:
            yield from (key for _, key, _ in _micros(op) or ())


def _read(keys: Sequence[str]) -> list[Op]:
    """Return transactions that read a few of these keys each."""
    groups = [keys[n : n + FINAL_TXN_KEYS] for n in range(0, len(keys), FINAL_TXN_KEYS)]
    return [_reading(group) for group in groups]


def _reading(keys: Iterable[str]) -> Op:
    return template("txn", [["r", key, None] for key in keys])


def _draw_place(ctx: Context, count: int, distribution: str) -> int:
    """Draw one of `count` keys, of which the last is the newest."""
    if distribution == "uniform":
        return ctx.rng.randrange(count)
    if distribution == "zipf":
        return ctx.rng.choices(range(count), [1 / rank for rank in range(count, 0, -1)])[0]
    return newer_more_often(ctx, count)


def newer_more_often(ctx: Context, count: int) -> int:
    """Draw one of `count` positions, each one twice as often as the one before it."""
    return ctx.rng.randrange(1, 2**count).bit_length() - 1


def _validate(options: TransactionOptions, concurrency: int) -> None:
    for name, most in (("keys", 100), ("micros", 100), ("updates_per_key", 10_000)):
        value = getattr(options, name)
        if not 1 <= value <= most:
            raise ValueError(f"{name} must be 1 to {most}, not {value}")
    level_named(options.level)


def _main_ops(update_by: Update) -> Callable[[TransactionOptions, int], Source]:
    def ops(options: TransactionOptions, concurrency: int) -> Source:
        keys = tuple((number, 0) for number in range(options.keys))
        first = TransactionOps(update_by, options, keys)
        return Checkpoints(first, CHECKPOINT_EVERY, CHECKPOINT_EVERY)

    return ops


LIST_APPEND = Workload(
    name="list-append",
    description="transactions that append to and read several lists; strict serializable",
    model="list-append",
    reads=frozenset(),
    writes=frozenset({"txn"}),
    options=TransactionOptions,
    validate=_validate,
    generator=_main_ops(Update.APPEND),
    final_generator=final_reads,
    client=TransactionClient,
    needs=frozenset({"txn"}),
    sessions=lambda options: options.sessions,
    level=lambda options: options.level,
    is_read_only=reads_only,
)

RW_REGISTER = msgspec.structs.replace(
    LIST_APPEND,
    name="rw-register",
    description="transactions that write and read several registers; strict serializable",
    model="rw-register",
    generator=_main_ops(Update.WRITE),
)
