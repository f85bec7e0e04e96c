"""The read-write workload: the register workload without cas, for stores that do not have it.

Each cas is replaced by a write. The values are still distinct, so each read shows which write it
saw.

At the level `eventual` a later write hides the loss of an earlier one, so some writes go to keys
of their own, which nobody writes again. That level can also keep the cas, because stale reads do
not excuse a store whose cas never compares.
"""

from functools import partial
from typing import Final

import msgspec

from labrys.checkers.op import Op, OpType
from labrys.workloads.builtin.register import REGISTER, RegisterOps, RegisterOptions, Values
from labrys.workloads.builtin.set import Level
from labrys.workloads.eventual import workload
from labrys.workloads.eventual.owed import OwedValue
from labrys.workloads.exposure.exposing import Exposing
from labrys.workloads.generator import (
    Generator,
    Pending,
    Source,
    Step,
    assign,
    map_ops,
    mix,
    template,
)
from labrys.workloads.generator.context import Context
from labrys.workloads.keyed_workload import keyed_ops
from labrys.workloads.workload import Workload

_WRITE_ONCE_SHARE: Final = 0.1
_LATEST_SHARE, _UNWRITTEN_SHARE = 0.6, 0.1
"""How often a cas expects the last acknowledged value, and one that nobody writes. The rest expect
the value that their worker saw last, which stale reads make unlikely to match."""
_UNWRITTEN: Final = 1_000_000_000


class ReadWriteOptions(RegisterOptions, frozen=True, forbid_unknown_fields=True):
    """Options of the read-write workload."""

    level: Level = Level.LINEARIZABLE
    """When reads must reflect a write: immediately with `linearizable`, or only in the final reads
    with `eventual`."""
    converge_s: float | None = None
    """With level=eventual: how many seconds the nodes get to converge. The final reads are repeated
    during this time while nodes disagree or miss a write. The default is 30."""
    cas: bool = False
    """With level=eventual: whether some writes are a cas. It is on by default if the system sets
    `allows_stale_reads` and offers `cas`."""


class _WithCas(Generator, frozen=True):
    """The ops of one register whose reads may be stale. Endless."""

    ops: Generator
    due: int | None
    """If set, the next write is a cas that expects this value, which the key should not have."""
    latest: int | None = None

    def op(self, ctx: Context) -> Step | None:
        step = self.ops.op(ctx)
        assert step is not None, "the ops of a register are endless"
        op, ops = step
        if isinstance(op, Pending) or op.f == "read":
            return op, _WithCas(ops, self.due, self.latest)
        new, draw = _without_cas(op).value, ctx.rng.random()
        if self.due or (op.f == "cas" and draw < _UNWRITTEN_SHARE):
            op = msgspec.structs.replace(op, f="cas", value=[self.due or _UNWRITTEN, new])
        elif op.f == "cas" and draw > 1 - _LATEST_SHARE and self.latest is not None:
            op = msgspec.structs.replace(op, value=[self.latest, new])
        return op, _WithCas(ops, None, self.latest)

    def update(self, ctx: Context, event: Op) -> Generator:
        is_written = event.type is OpType.OK and event.f in ("write", "cas")
        latest = _without_cas(event).value if is_written else self.latest
        due = event.value[0] if is_written and event.f == "cas" else self.due
        return _WithCas(self.ops.update(ctx, event), due, latest)


class _WritesOnce(Generator, frozen=True):
    """One write to each of the keys w1, w2, ... Endless."""

    number: int = 1

    def op(self, ctx: Context) -> Step | None:
        op = assign(ctx, template("write", self.number, key=f"w{self.number}"))
        return op, self if type(op) is Pending else _WritesOnce(self.number + 1)


def main_ops(options: RegisterOptions, concurrency: int) -> Source:
    """Return the ops of the register workload. By default, each cas becomes a write."""
    of_key = map_ops(_without_cas, RegisterOps(options.values))
    if has_cas(options):
        of_key = _WithCas(RegisterOps(), _UNWRITTEN if options.unusual else None)
    ops = keyed_ops(options, concurrency, lambda key: of_key)
    if workload.level(options) is None:
        is_small = options.values is Values.SMALL
        return ops if is_small else Exposing.of(ops, () if options.unusual else None)
    ops = mix(ops, _WritesOnce(), weights=[1 - _WRITE_ONCE_SHARE, _WRITE_ONCE_SHARE])
    return workload.announced(options, ops)


def has_cas(options: object) -> bool:
    return isinstance(options, ReadWriteOptions) and options.cas


def _without_cas(op: Op) -> Op:
    return msgspec.structs.replace(op, f="write", value=op.value[1]) if op.f == "cas" else op


def _validate(options: RegisterOptions, concurrency: int) -> None:
    workload.validate(options, concurrency)
    REGISTER.validate(options, concurrency)
    if has_cas(options) and workload.level(options) is None:
        raise ValueError(
            "cas=true needs level=eventual: set that level, or use --workload register"
        )
    if workload.level(options) is not None and options.values is Values.LARGE:
        raise ValueError("level=eventual writes only numbers: drop values=large")
    if workload.level(options) is not None and options.values is Values.SMALL:
        raise ValueError(
            "level=eventual needs distinct values to identify which write a read saw: drop "
            "values=small"
        )


READ_WRITE: Final[Workload[RegisterOptions]] = msgspec.structs.replace(
    REGISTER,
    name="read-write",
    description="reads and writes on many independent registers; linearizable per key",
    model="register",
    writes=frozenset({"write", "delete"}),
    needs=frozenset({"get", "put"}),
    options=ReadWriteOptions,
    validate=_validate,
    generator=main_ops,
    final_generator=partial(workload.final_reads, OwedValue()),
    level=workload.level,
)
