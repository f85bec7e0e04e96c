"""Lets a mutable planner serve as a generator.

Generators are immutable so that a step can be offered and dropped. The scheduler uses every step
exactly once, so a planner that belongs to one phase of one run may keep its state in place.
"""

from typing import Protocol

from msgspec import field
from msgspec.structs import replace

from labrys.checkers.op import Op, OpType
from labrys.workloads.generator import Generator, Pending, Step
from labrys.workloads.generator.context import Context, Mask


class Planner(Protocol):
    """Decides the calls of one phase."""

    def next(self, ctx: Context) -> Op | Pending | None:
        """Return the call that begins now, with its process; None when there are no more."""

    def ended(self, completion: Op) -> None:
        """Take the completion of a client's call, with the process that `next` gave it."""


class Planning(Generator, frozen=True):
    """The generator of a planner."""

    planner: Planner
    planned: dict[Mask, int | str] = field(default_factory=dict)
    """By worker: the process of its last call. A worker that follows the leader to another node
    performs the call as a new process."""

    def op(self, ctx: Context) -> Step | None:
        op = self.planner.next(ctx)
        if type(op) is Op:
            self.planned[ctx.bit_of(op.process)] = op.process
        return None if op is None else (op, self)

    def update(self, ctx: Context, event: Op) -> Generator:
        if event.is_client and event.type is not OpType.INVOKE:
            process = self.planned.pop(ctx.bit_of(event.process), event.process)
            self.planner.ended(replace(event, process=process))
        return self
