"""Lets a regression test send its listed operations even if the program has become slower."""

from labrys.checkers.op import Op
from labrys.workloads.generator import Generator, Pending, Step
from labrys.workloads.generator.context import CLIENTS_MASK, Context
from labrys.workloads.generator.core import PENDING


class Overtime(Generator, frozen=True):
    """A time limit after which only clients go on, until they have nothing left to send."""

    child: Generator
    length_ns: int
    ends_ns: int | None = None

    def op(self, ctx: Context) -> Step | None:
        ends_ns = ctx.time + self.length_ns if self.ends_ns is None else self.ends_ns
        if (step := self.child.op(ctx)) is None:
            return None
        op, child = step
        rest = Overtime(child, self.length_ns, ends_ns)
        if ctx.time < ends_ns:
            return Pending(min(op.until, ends_ns)) if isinstance(op, Pending) else op, rest
        if isinstance(op, Op):
            return (op, rest) if op.is_client else rest.op(ctx)
        return (PENDING, rest) if ctx.threads & ~ctx.free & CLIENTS_MASK else None

    def update(self, ctx: Context, event: Op) -> Generator:
        return Overtime(self.child.update(ctx, event), self.length_ns, self.ends_ns)
