"""Makes the evidence for a limit on stalls: it keeps asking a silent store, and holds back faults.

Clients that hang together time out together, and would all ask again at once. But a stall is only
proved up to the last request that was sent in vain. And it is only proved while one majority stays
free of faults, which the next fault would end.
"""

from collections.abc import Callable
from typing import Final

from msgspec.structs import replace

from labrys.checkers.op import Op
from labrys.control.clients.write_watch import WriteWatch
from labrys.workloads.generator import NEVER, Generator, Pending, Step
from labrys.workloads.generator.context import CLIENTS_MASK, NEMESIS_MASK, Context

_HOLDS_FROM: Final = 0.25
_HOLDS_FOR: Final = 1.5
"""As parts of the limit: how long writes must have failed before the next fault waits, and for how
long it waits. That outlasts the margin after which a run ends at a stall."""


class Spacing:
    """Decides who has to wait during one main phase."""

    def __init__(
        self, writes: WriteWatch, timeout_ns: int, may_hold_faults: Callable[[], bool]
    ) -> None:
        """`may_hold_faults` says whether no fault is active, and the next one may come later."""
        self._writes = writes
        self._timeout_ns = timeout_ns
        self._may_hold_faults = may_hold_faults
        self._spaces_after_ns = max(timeout_ns, writes.limit_ns - 2 * timeout_ns)
        """Once writes have hung for this long, clients begin at even distances."""
        self._holds_after_ns = round(_HOLDS_FROM * writes.limit_ns)

    def held(self, ctx: Context) -> tuple[int, int]:
        """Return the mask of the workers that have to wait now, and until when."""
        writes, mask, until_ns = self._writes, 0, NEVER
        if ctx.time - self._spaces_after_ns >= writes.silent_ns:
            due_ns = writes.sent_ns + self._timeout_ns // ctx.clients
            if ctx.time < due_ns:
                mask, until_ns = CLIENTS_MASK, due_ns
        if ctx.time - self._holds_after_ns >= writes.failing_ns and self._may_hold_faults():
            end_ns = max(writes.failing_ns, writes.nemesis_ns) + round(_HOLDS_FOR * writes.limit_ns)
            if ctx.time < end_ns:
                mask, until_ns = mask | NEMESIS_MASK, min(until_ns, end_ns)
        return mask, until_ns


class Spaced(Generator, frozen=True):
    """The ops of `child`, except those that `spacing` holds back."""

    child: Generator
    spacing: Spacing

    def op(self, ctx: Context) -> Step | None:
        mask, until_ns = self.spacing.held(ctx)
        if (step := self.child.op(replace(ctx, free=ctx.free & ~mask) if mask else ctx)) is None:
            return None
        op, child = step
        if mask and type(op) is Pending:
            op = Pending(min(op.until, until_ns))
        return op, self if child is self.child else Spaced(child, self.spacing)

    def update(self, ctx: Context, event: Op) -> Generator:
        child = self.child.update(ctx, event)
        return self if child is self.child else Spaced(child, self.spacing)
