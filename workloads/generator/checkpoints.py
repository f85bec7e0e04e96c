"""Checkpoints: after many ops all clients pause, and what they use from then on is read.

What happened before can be judged by itself then, so a history of any length can be judged in
parts (`labrys.checkers.long.checkpoints`).
"""

from typing import Final, Protocol

import msgspec

from labrys.checkers.op import Op, OpType
from labrys.workloads.generator.context import Context
from labrys.workloads.generator.core import (
    MARKS,
    NEVER,
    PENDING,
    Generator,
    Pending,
    Step,
    assign,
)

PATIENCE_NS: Final = 10_000_000_000
"""After so long without all reads the clients go on, and there is no checkpoint."""
SOONER: Final = 10
"""By what factor the next attempt comes sooner after that."""


class Checked(Protocol):
    """A generator that can say what has to be read."""

    def op(self, ctx: Context) -> Step | None:
        """See `Generator`."""

    def checkpoint(self) -> tuple["Checked", tuple[Op, ...]]:
        """Return the generator after a checkpoint, and the reads and the mark that make it."""


class Checkpoints(Generator, frozen=True):
    """`child`, with a checkpoint after every `every` ops. It gets no events."""

    child: Checked
    every: int
    left: int
    """How many ops until the next one."""
    due: tuple[Op, ...] = ()
    """What is still to be done for a checkpoint, one after the other and nothing beside it."""
    until: int = NEVER
    """When to go on without it."""
    is_reading: bool = False

    def op(self, ctx: Context) -> Step | None:
        if self.due:
            return self._checkpoint(ctx)
        if not self.left:
            _, due = self.child.checkpoint()
            return Checkpoints(self.child, self.every, 0, due, ctx.time + PATIENCE_NS).op(ctx)
        step = self.child.op(ctx)
        if step is None:
            return None
        op, child = step
        left = self.left if type(op) is Pending else self.left - 1
        return op, Checkpoints(child, self.every, left)  # type: ignore[arg-type]

    def _checkpoint(self, ctx: Context) -> Step | None:
        if ctx.free != ctx.threads:
            return PENDING, self
        if ctx.time > self.until:
            return Checkpoints(self.child, self.every, max(1, self.every // SOONER)).op(ctx)
        op = self.due[0]
        if op.f in MARKS:
            after, _ = self.child.checkpoint()
            return assign(ctx, op), Checkpoints(after, self.every, self.every)
        return assign(ctx, op), msgspec.structs.replace(self, is_reading=True)

    def update(self, ctx: Context, event: Op) -> Generator:
        if not self.is_reading or event.type is OpType.INVOKE:
            return self
        due = self.due[1:] if event.type is OpType.OK else self.due
        return msgspec.structs.replace(self, due=due, is_reading=False)
