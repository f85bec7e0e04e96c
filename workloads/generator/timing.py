"""Generators that decide when the next op begins."""

from labrys.checkers.op import Op
from labrys.workloads.generator.context import (
    Context,
)
from labrys.workloads.generator.core import SLACK_NS, Generator, Pending, Source, Step, generator


class _TimeLimit(Generator, frozen=True):
    child: Generator
    length_ns: int
    ends: int | None = None

    def op(self, ctx: Context) -> Step | None:
        ends = ctx.time + self.length_ns if self.ends is None else self.ends
        if ctx.time >= ends:
            return None
        step = self.child.op(ctx)
        if step is None:
            return None
        op, child = step
        if type(op) is Pending and op.until > ends:
            op = Pending(ends)
        if child is self.child and self.ends is not None:
            return op, self
        return op, _TimeLimit(child, self.length_ns, ends)

    def update(self, ctx: Context, event: Op) -> Generator:
        child = self.child.update(ctx, event)
        return self if child is self.child else _TimeLimit(child, self.length_ns, self.ends)


def time_limit(seconds: float, source: Source) -> Generator:
    """Yield the ops that `source` starts within `seconds` of the first request for an op.

    The generator then ends, even if `source` is still pending. Running ops are not interrupted.
    """
    return _TimeLimit(generator(source), _ns(seconds))


class _Paced(Generator, frozen=True):
    child: Generator
    gap_ns: int
    is_random: bool
    due: int = 0

    def op(self, ctx: Context) -> Step | None:
        if ctx.time < self.due:
            return Pending(self.due), self
        step = self.child.op(ctx)
        if step is None:
            return None
        op, child = step
        if type(op) is Pending:
            return op, _Paced(child, self.gap_ns, self.is_random, self.due)
        start = max(self.due, ctx.time - SLACK_NS) if self.due else ctx.time
        gap = int(ctx.rng.random() * 2 * self.gap_ns) if self.is_random else self.gap_ns
        return op, _Paced(child, self.gap_ns, self.is_random, start + gap)

    def update(self, ctx: Context, event: Op) -> Generator:
        child = self.child.update(ctx, event)
        if child is self.child:
            return self
        return _Paced(child, self.gap_ns, self.is_random, self.due)


def stagger(seconds: float, source: Source) -> Generator:
    """Run `source` with random gaps between op starts, uniform from 0 to twice `seconds`.

    The rate applies to all threads together: `stagger(1 / 200, ...)` gives 200 ops/s for any number
    of threads, or fewer if all threads are busy. Use it inside `each_thread` for a per-thread rate.
    """
    return _Paced(generator(source), _ns(seconds), is_random=True)


def delay(seconds: float, source: Source) -> Generator:
    """Run `source` with `seconds` between the starts of its ops, counted across all threads."""
    return _Paced(generator(source), _ns(seconds), is_random=False)


class _Sleep(Generator, frozen=True):
    length_ns: int
    ends: int | None = None

    def op(self, ctx: Context) -> Step | None:
        ends = ctx.time + self.length_ns if self.ends is None else self.ends
        return None if ctx.time >= ends else (Pending(ends), _Sleep(self.length_ns, ends))


def sleep(seconds: float) -> Generator:
    """Yield no op for `seconds`. Use it in a list of sources.

    The wait starts when the previous op begins or, after `synchronize`, when that op ends.
    """
    return _Sleep(_ns(seconds))


def _ns(seconds: float) -> int:
    if seconds < 0:
        raise ValueError(f"a duration cannot be negative: {seconds} s")
    return round(seconds * 1e9)
