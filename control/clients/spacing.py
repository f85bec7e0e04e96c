"""Makes the evidence for a limit on stalls: it keeps asking a silent store, and holds back faults.

Clients that hang together time out together, and would all ask again at once. But a stall is only
proved up to the last request that was sent in vain. And it is only proved while one majority stays
free of faults, which the next fault would end.
"""

from collections.abc import Callable
from typing import Final

from msgspec.structs import replace

from labrys.checkers.history import FAIL, INFO, OK
from labrys.checkers.op import NEMESIS, Op
from labrys.checkers.run.facts.timeline import serves
from labrys.workloads.generator import NEVER, Generator, Pending, Step
from labrys.workloads.generator.context import CLIENTS_MASK, NEMESIS_MASK, Context

_HOLDS_FROM: Final = 0.25
_HOLDS_FOR: Final = 1.5
"""As parts of the limit: how long writes must have failed before the next fault waits, and for how
long it waits. That outlasts the margin after which a run ends at a stall."""


class Spacing:
    """Follows the writes of one main phase, and decides who has to wait."""

    def __init__(
        self,
        is_write: Callable[[Op], bool],
        timeout_ns: int,
        limit_ns: int,
        may_hold_faults: Callable[[], bool],
    ) -> None:
        """`may_hold_faults` says whether no fault is active, and the next one may come later."""
        self._is_write = is_write
        self._timeout_ns = timeout_ns
        self._limit_ns = limit_ns
        self._may_hold_faults = may_hold_faults
        self._spaces_after_ns = max(timeout_ns, limit_ns - 2 * timeout_ns)
        self._holds_after_ns = round(_HOLDS_FROM * limit_ns)
        self._sent_ns = self._nemesis_ns = 0
        self._silent_ns = NEVER
        """From when on writes have hung for so long that clients begin at even distances."""
        self._failing_ns = NEVER
        """When the first write failed since the last one that was acknowledged."""

    def see(self, event: Op) -> None:
        """Take the next event."""
        if event.process == NEMESIS:
            self._nemesis_ns = event.time
        elif event.type is OK:
            if self._is_write(event):
                self._silent_ns = self._failing_ns = NEVER
        elif event.type is FAIL or event.type is INFO:
            if self._is_write(event):
                self._silent_ns = NEVER if event.type is FAIL else self._silent_ns
                self._failing_ns = min(self._failing_ns, NEVER if serves(event) else event.time)
        else:
            self._sent_ns = event.time
            if self._silent_ns == NEVER and self._is_write(event):
                self._silent_ns = event.time + self._spaces_after_ns

    def held(self, ctx: Context) -> tuple[int, int]:
        """Return the mask of the workers that have to wait now, and until when."""
        mask, until_ns = 0, NEVER
        if (
            self._silent_ns
            <= ctx.time
            < (due_ns := self._sent_ns + self._timeout_ns // ctx.clients)
        ):
            mask, until_ns = CLIENTS_MASK, due_ns
        if ctx.time - self._holds_after_ns >= self._failing_ns and self._may_hold_faults():
            end_ns = max(self._failing_ns, self._nemesis_ns) + round(_HOLDS_FOR * self._limit_ns)
            if ctx.time < end_ns:
                mask, until_ns = mask | NEMESIS_MASK, min(until_ns, end_ns)
        return mask, until_ns


class Spaced(Generator, frozen=True):
    """The ops of `child`, except those that `spacing` holds back. It can be played only once."""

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
        self.spacing.see(event)
        child = self.child.update(ctx, event)
        return self if child is self.child else Spaced(child, self.spacing)
