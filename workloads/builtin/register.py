"""The register workload: reads, writes and compare-and-set on many independent keys.

Every key is a register. About half of the ops are reads, the rest writes and cas in equal parts. A
cas expects the value that its worker saw last, which is probably still current, and a write sets a
new value: if no two writes of a key have the same value, each read shows exactly which write it
saw. In a measurement with planted stale reads, distinct values revealed 97 to 100 % of them, and
five values 4 to 58 %.

`_exposure` keeps writes from hiding losses, and adds unusual operations on keys of their own.
"""

from enum import StrEnum
from typing import Any

import msgspec

from labrys.checkers.op import Op, OpType
from labrys.workloads.exposure.exposing import Exposing
from labrys.workloads.exposure.unusual import Unusual
from labrys.workloads.generator import PENDING, Generator, Source, Step
from labrys.workloads.generator.context import Context
from labrys.workloads.keyed_workload import ReadOptions, final_reads, keyed_ops, validate
from labrys.workloads.store import KeyValueClient
from labrys.workloads.workload import Workload

READ_SHARE = 0.5
"""As a part of all ops."""
WRITE_SHARE = 0.5
"""As a part of the other ops; the rest is cas."""
SMALL_VALUES = range(5)


class Values(StrEnum):
    """Which values are written."""

    DISTINCT = "distinct"
    """1, 2, 3, ... for each key: a read shows which write it saw."""
    SMALL = "small"
    """0 to 4 at random: cas succeeds by chance, and many histories are ambiguous."""
    LARGE = "large"
    """As `distinct`, and spare keys also get strings beyond 8, 16 and 64 KiB."""


class _TextOptions(ReadOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    texts: bool = True
    """Whether to write empty, long and non-ASCII strings, if a probe shows that the system accepts
    them."""
    unusual: bool = True
    """Whether to send unusual operations at all: writes of 0, a cas on a missing key, deletes and
    strings."""


class RegisterOptions(_TextOptions, frozen=True, forbid_unknown_fields=True):
    """Options of the register workload."""

    values: Values = Values.DISTINCT
    """The values to write. With `distinct`, every value is unique. With `small`, there are only
    five values, as in Jepsen. `large` is like `distinct`, but also writes strings of 9,000, 17,000
    and 70,000 characters if a probe shows that the system accepts them."""


class RegisterOps(Generator, frozen=True):
    """The ops of one key. Endless. Has the next new value, and the last one that each worker
    saw."""

    values: Values = Values.DISTINCT
    fresh: int = 1
    seen: dict[int, int] = msgspec.field(default_factory=dict)
    """By thread, because a worker has several processes."""

    def op(self, ctx: Context) -> Step | None:
        process = ctx.free_process()
        if not isinstance(process, int):
            return PENDING, self
        if ctx.rng.random() < READ_SHARE:
            return self._op(ctx, process, "read", None), self
        is_small = self.values is Values.SMALL
        new = ctx.rng.choice(SMALL_VALUES) if is_small else self.fresh
        after = RegisterOps(self.values, self.fresh + 1, self.seen)
        expected = self.seen.get(process % ctx.clients)
        if expected is None or ctx.rng.random() < WRITE_SHARE:
            return self._op(ctx, process, "write", new), after
        return self._op(ctx, process, "cas", [expected, new]), after

    def _op(self, ctx: Context, process: int, f: str, value: object) -> Op:
        return Op(type=OpType.INVOKE, process=process, f=f, value=value, time=ctx.time)

    def update(self, ctx: Context, event: Op) -> Generator:
        if event.type is not OpType.OK or not isinstance(event.process, int):
            return self
        value = event.value[1] if event.f == "cas" else event.value
        if value is None:  # a read before the first write
            return self
        seen = {**self.seen, event.process % ctx.clients: value}
        return RegisterOps(self.values, self.fresh, seen)


class RegisterClient(KeyValueClient):
    """Performs the ops of the register workload on a key-value store."""

    def perform(self, op: Op) -> Any:
        """Perform a read, write, delete or cas; a cas that does not match raises `mismatch`."""
        key = op.key if op.key is not None else "register"
        match op.f:
            case "read":
                return self.kv.get(key)
            case "write":
                self.kv.put(key, op.value)
            case "cas":
                self.kv.cas(key, *op.value)
            case "delete":
                self.kv.delete(key)
            case f:
                raise ValueError(f"register: unknown operation {f!r}")
        return op.value


def main_ops(options: RegisterOptions, concurrency: int) -> Source:
    """Return the ops of the main phase."""
    ops = keyed_ops(options, concurrency, lambda key: RegisterOps(options.values))
    if options.values is Values.SMALL:
        return ops
    return Exposing.of(ops, {Unusual.CAS_ON_MISSING} if options.unusual else None)


def _validate(options: RegisterOptions, concurrency: int) -> None:
    validate(options, concurrency)
    if options.values is Values.LARGE and not (options.texts and options.unusual):
        raise ValueError("values=large writes strings: drop texts=false and unusual=false")


REGISTER = Workload(
    name="register",
    description="reads, writes and cas on many independent registers; linearizable per key",
    model="cas-register",
    reads=frozenset({"read"}),
    writes=frozenset({"write", "cas", "delete"}),
    options=RegisterOptions,
    validate=_validate,
    generator=main_ops,
    final_generator=final_reads,
    client=RegisterClient,
    needs=frozenset({"get", "put", "cas"}),
    consistency=lambda options: options.consistency,
    sessions=lambda options: options.sessions,
)
