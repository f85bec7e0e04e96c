"""Generators that decide which threads get the next op."""

import functools
from collections.abc import Callable, Iterable, Sequence

from labrys.checkers.op import Op
from labrys.workloads.generator.context import (
    CLIENTS_MASK,
    NEMESIS_MASK,
    Context,
    Mask,
    Thread,
    bits_of,
    mask_of,
)
from labrys.workloads.generator.core import (
    DONE,
    NEVER,
    PENDING,
    Generator,
    Pending,
    Source,
    Step,
    generator,
)


class _OnThreads(Generator, frozen=True):
    child: Generator
    mask: Mask

    def op(self, ctx: Context) -> Step | None:
        # Ask even when none of its threads is free: the child may be exhausted.
        step = self.child.op(ctx.only(self.mask))
        if step is None:
            return None
        op, child = step
        return op, self if child is self.child else _OnThreads(child, self.mask)

    def update(self, ctx: Context, event: Op) -> Generator:
        if not ctx.bit_of(event.process) & self.mask:
            return self
        child = self.child.update(ctx.only(self.mask), event)
        return self if child is self.child else _OnThreads(child, self.mask)


def on_threads(threads: Iterable[Thread], source: Source) -> Generator:
    """Run `source` on these threads only. It does not see other threads or their events."""
    return _OnThreads(generator(source), mask_of(threads))


def clients(source: Source) -> Generator:
    """Run `source` on the client threads only."""
    return _OnThreads(generator(source), CLIENTS_MASK)


def nemesis(source: Source) -> Generator:
    """Run `source` only on the nemesis, the thread that injects faults."""
    return _OnThreads(generator(source), NEMESIS_MASK)


class _Parts(Generator, frozen=True):
    """Generators in parallel, each on its own threads. The masks do not overlap.

    A part whose threads are all busy is not asked, which saves many calls.
    """

    masks: tuple[Mask, ...]
    children: tuple[Generator, ...]

    def op(self, ctx: Context) -> Step | None:
        children = list(self.children)
        until = NEVER
        is_exhausted = True
        for place in ctx.shuffled(len(children)):
            if children[place] is DONE:
                continue
            if not ctx.free & self.masks[place]:
                is_exhausted = False
                continue
            step = children[place].op(ctx.only(self.masks[place]))
            if step is None:
                children[place] = DONE
                continue
            is_exhausted = False
            op, children[place] = step
            if type(op) is not Pending:
                return op, _Parts(self.masks, tuple(children))
            until = min(until, op.until)
        return None if is_exhausted else (Pending(until), _Parts(self.masks, tuple(children)))

    def update(self, ctx: Context, event: Op) -> Generator:
        bit = ctx.bit_of(event.process)
        for place, mask in enumerate(self.masks):
            if mask & bit:
                child = self.children[place].update(ctx.only(mask), event)
                if child is self.children[place]:
                    return self
                rest = self.children[place + 1 :]
                return _Parts(self.masks, (*self.children[:place], child, *rest))
        return self


class _Divided(Generator, frozen=True):
    """Becomes `_Parts` at the first call, because only then the threads are known."""

    divide: Callable[[Context], _Parts]

    def op(self, ctx: Context) -> Step | None:
        return self.divide(ctx).op(ctx)


def each_thread(source: Source) -> Generator:
    """Run a separate copy of `source` on every thread, including the nemesis unless in `clients`.

    Copies belong to threads, so a copy continues when its thread gets a new process number.
    """
    child = generator(source)

    def divide(ctx: Context) -> _Parts:
        bits = bits_of(ctx.threads)
        return _Parts(tuple(bits), (child,) * len(bits))

    return _Divided(divide)


def reserve(parts: Sequence[tuple[int, Source]], rest: Source = None) -> Generator:
    """Divide the client threads among several sources.

    Each of `parts` is a pair of a thread count and a source, and the remaining client threads run
    `rest`. Threads are taken in order from those that the enclosing generator provides, so calls
    can be nested. Raises ValueError if there are too few client threads.
    """
    counts = [count for count, _ in parts]
    children = tuple(generator(source) for _, source in parts)
    if any(count < 1 for count in counts):
        raise ValueError(f"each part needs at least one thread, got {counts}")

    def divide(ctx: Context) -> _Parts:
        bits = bits_of(ctx.threads & CLIENTS_MASK)
        if sum(counts) > len(bits):
            raise ValueError(
                f"cannot reserve {counts} threads: there are only {len(bits)} available"
            )
        masks = []
        for count in counts:
            masks.append(functools.reduce(int.__or__, bits[:count]))
            bits = bits[count:]
        if not bits:
            return _Parts(tuple(masks), children)
        return _Parts((*masks, sum(bits)), (*children, generator(rest)))

    return _Divided(divide)


class _Synchronize(Generator, frozen=True):
    child: Generator

    def op(self, ctx: Context) -> Step | None:
        return self.child.op(ctx) if ctx.free == ctx.threads else (PENDING, self)


def synchronize(source: Source) -> Generator:
    """Wait until all threads available to this generator are free, then run `source`."""
    return _Synchronize(generator(source))


def phases(*sources: Source) -> Generator:
    """Run the sources in order. Each starts when all ops of the previous source have ended."""
    return generator([synchronize(source) for source in sources])
