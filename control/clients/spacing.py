"""Keeps asking a store that hangs, so that a limit on stalls can be checked.

Clients that hang together time out together, and would all ask again at once. But a stall is only
proved up to the last request that was sent in vain.
"""

from collections.abc import Callable

from msgspec.structs import replace

from labrys.checkers.op import Op, OpType
from labrys.workloads.generator import Generator, Pending, Step
from labrys.workloads.generator.context import CLIENTS_MASK, Context


class Silence:
    """Watches the writes, and says when the next operation may begin."""

    def __init__(self, is_write: Callable[[Op], bool], timeout_s: float, clients: int) -> None:
        self._is_write = is_write
        self._timeout_ns = round(timeout_s * 1e9)
        self._gap_ns = self._timeout_ns // clients
        self._sent_ns: dict[int | str, int] = {}
        """By process: when its write began."""
        self._last_ns = 0
        self._since_ns: int | None = None
        """When the first write began after the last one that ended in time."""

    def see(self, op: Op) -> None:
        """Take an event of a client."""
        if op.type is OpType.INVOKE:
            self._last_ns = op.time
            if self._is_write(op):
                self._sent_ns[op.process] = op.time
                self._since_ns = op.time if self._since_ns is None else self._since_ns
        elif (sent_ns := self._sent_ns.pop(op.process, None)) is not None and (
            op.type is OpType.OK or op.time - sent_ns < self._timeout_ns // 2
        ):
            self._since_ns = None

    def due_ns(self, now_ns: int) -> int:
        """Return when the next operation may begin."""
        is_silent = self._since_ns is not None and now_ns - self._since_ns >= self._timeout_ns
        return self._last_ns + self._gap_ns if is_silent else 0


class Spaced(Generator, frozen=True):
    """The ops of `child`. While writes only time out, those of clients begin at even distances."""

    child: Generator
    silence: Silence

    def op(self, ctx: Context) -> Step | None:
        """See `Generator`."""
        due_ns = self.silence.due_ns(ctx.time)
        is_early = ctx.time < due_ns
        view = replace(ctx, free=ctx.free & ~CLIENTS_MASK) if is_early else ctx
        if (step := self.child.op(view)) is None:
            return None
        op, child = step
        if is_early and type(op) is Pending:
            op = Pending(min(op.until, due_ns))
        return op, Spaced(child, self.silence)

    def update(self, ctx: Context, event: Op) -> Generator:
        """See `Generator`."""
        if event.is_client:
            self.silence.see(event)
        return Spaced(self.child.update(ctx, event), self.silence)
