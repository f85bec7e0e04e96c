"""The read-write workload: the register workload without cas, for stores that do not have it.

Each cas is replaced by a write. The values are still distinct, so each read shows which write it
saw.

At the level `eventual` a later write hides the loss of an earlier one, so some writes go to keys
of their own, which nobody writes again.
"""

from functools import partial
from typing import Final

import msgspec

from labrys.checkers.op import Op
from labrys.workloads._eventual import workload
from labrys.workloads._eventual.owed import OwedValue
from labrys.workloads._exposure.exposing import Exposing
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
from labrys.workloads.register import REGISTER, RegisterOps, RegisterOptions, Values
from labrys.workloads.set import Level
from labrys.workloads.workload import Workload

_WRITE_ONCE_SHARE: Final = 0.1


class ReadWriteOptions(RegisterOptions, frozen=True, forbid_unknown_fields=True):
    """Options of the read-write workload."""

    level: Level = Level.LINEARIZABLE
    """When reads must reflect a write: immediately with `linearizable`, or only in the final reads
    with `eventual`."""
    converge_s: float | None = None
    """With level=eventual: how many seconds the nodes get to converge. The final reads are repeated
    during this time while nodes disagree or miss a write. The default is 30."""


class _WritesOnce(Generator, frozen=True):
    """One write to each of the keys w1, w2, ... Endless."""

    number: int = 1

    def op(self, ctx: Context) -> Step | None:
        op = assign(ctx, template("write", self.number, key=f"w{self.number}"))
        return op, self if type(op) is Pending else _WritesOnce(self.number + 1)


def main_ops(options: RegisterOptions, concurrency: int) -> Source:
    """Return the ops of the register workload, with each cas as a write of its new value."""
    of_key = map_ops(_without_cas, RegisterOps(options.values))
    ops = keyed_ops(options, concurrency, lambda key: of_key)
    if workload.level(options) is None:
        is_small = options.values is Values.SMALL
        return ops if is_small else Exposing.of(ops, () if options.unusual else None)
    ops = mix(ops, _WritesOnce(), weights=[1 - _WRITE_ONCE_SHARE, _WRITE_ONCE_SHARE])
    return workload.announced(options, ops)


def _without_cas(op: Op) -> Op:
    return msgspec.structs.replace(op, f="write", value=op.value[1]) if op.f == "cas" else op


def _validate(options: RegisterOptions, concurrency: int) -> None:
    workload.validate(options, concurrency)
    REGISTER.validate(options, concurrency)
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
