"""Keeps asking a store that hangs, so that a limit on stalls can be checked.

Clients that hang together time out together, and would all ask again at once. But a stall is only
proved up to the last request that was sent in vain.
"""

from collections.abc import Callable

from msgspec.structs import replace

from labrys.checkers.op import Op, OpType
from labrys.workloads.generator import NEVER, Generator, Pending, Step
from labrys.workloads.generator.context import CLIENTS_MASK, Context


class Spaced(Generator, frozen=True):
    """The ops of `child`. While no write is answered, those of clients begin at even distances."""

    child: Generator
    is_write: Callable[[Op], bool]
    timeout_ns: int
    after_ns: int
    """For how long writes go unanswered before the spacing begins."""
    sent_ns: int = 0
    silent_ns: int = NEVER
    """When that time is over."""

    def op(self, ctx: Context) -> Step | None:
        due_ns = self.sent_ns + self.timeout_ns // ctx.clients
        is_early = self.silent_ns <= ctx.time < due_ns
        step = self.child.op(replace(ctx, free=ctx.free & ~CLIENTS_MASK) if is_early else ctx)
        if step is None:
            return None
        op, rest = step[0], replace(self, child=step[1])
        return Pending(min(op.until, due_ns)) if is_early and type(op) is Pending else op, rest

    def update(self, ctx: Context, event: Op) -> Generator:
        sent_ns, silent_ns = self.sent_ns, self.silent_ns
        if event.is_client and event.type is OpType.INVOKE:
            sent_ns = event.time
            silent_ns = min(silent_ns, sent_ns + self.after_ns if self.is_write(event) else NEVER)
        elif event.is_client and event.type is not OpType.INFO and self.is_write(event):
            silent_ns = NEVER
        child = self.child.update(ctx, event)
        return replace(self, child=child, sent_ns=sent_ns, silent_ns=silent_ns)
