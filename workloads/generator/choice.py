"""Generators that limit, repeat, choose between and change the ops of others."""

import random
from collections.abc import Callable, Iterable, Iterator, Sequence
from operator import is_

from labrys.checkers.op import Op, OpType
from labrys.workloads.generator.context import Context, Mask
from labrys.workloads.generator.core import (
    DONE,
    EMPTY_ROUNDS_MAX,
    NEVER,
    Generator,
    Pending,
    Source,
    Step,
    generator,
)


class _Limit(Generator, frozen=True):
    child: Generator
    remaining: int

    def op(self, ctx: Context) -> Step | None:
        if self.remaining <= 0:
            return None
        step = self.child.op(ctx)
        if step is None:
            return None
        used = 0 if type(step[0]) is Pending else 1
        return step[0], _Limit(step[1], self.remaining - used)

    def update(self, ctx: Context, event: Op) -> Generator:
        child = self.child.update(ctx, event)
        return self if child is self.child else _Limit(child, self.remaining)


def limit(count: int, source: Source) -> Generator:
    """Yield at most `count` ops from `source`."""
    return _Limit(generator(source), count)


def once(source: Source) -> Generator:
    """Yield only the first op of `source`."""
    return limit(1, source)


class _Repeat(Generator, frozen=True):
    fresh: Generator
    current: Generator
    remaining: int | None

    def op(self, ctx: Context) -> Step | None:
        current, remaining = self.current, self.remaining
        for _ in range(EMPTY_ROUNDS_MAX):
            if remaining is not None and remaining <= 0:
                return None
            step = current.op(ctx)
            if step is not None:
                return step[0], _Repeat(self.fresh, step[1], remaining)
            current = self.fresh
            remaining = None if remaining is None else remaining - 1
        raise RuntimeError(f"nothing to repeat: {self.fresh!r} is empty")

    def update(self, ctx: Context, event: Op) -> Generator:
        current = self.current.update(ctx, event)
        return self if current is self.current else _Repeat(self.fresh, current, self.remaining)


def repeat(source: Source, times: int | None = None) -> Generator:
    """Repeat all of `source` the given number of `times`, or forever if `times` is None."""
    fresh = generator(source)
    return _Repeat(fresh, fresh, times)


class _ProcessLimit(Generator, frozen=True):
    child: Generator
    count: int
    seen: frozenset[int | str] = frozenset()

    def op(self, ctx: Context) -> Step | None:
        step = self.child.op(ctx)
        if step is None:
            return None
        op, child = step
        seen = self.seen
        if type(op) is not Pending and op.process not in seen:
            if len(seen) >= self.count:
                return None
            seen |= {op.process}
        return op, _ProcessLimit(child, self.count, seen)

    def update(self, ctx: Context, event: Op) -> Generator:
        child = self.child.update(ctx, event)
        return self if child is self.child else _ProcessLimit(child, self.count, self.seen)


def process_limit(count: int, source: Source) -> Generator:
    """Run `source` until it would need more than `count` processes.

    Each op with an unknown outcome creates a new process, and each process makes the history harder
    to check.
    """
    return _ProcessLimit(generator(source), count)


class _Mix(Generator, frozen=True):
    children: tuple[Generator, ...]
    weights: tuple[float, ...]

    def op(self, ctx: Context) -> Step | None:
        # Exhausted children keep their place: they cost a call, and positions stay comparable.
        children = list(self.children)
        until = NEVER
        exhausted = 0
        for place in _in_random_order(ctx.rng, self.weights):
            step = children[place].op(ctx)
            if step is None:
                children[place] = DONE
                exhausted += 1
                continue
            op, children[place] = step
            if type(op) is not Pending:
                return op, _Mix(tuple(children), self.weights)
            if op.until < until:
                until = op.until
        if exhausted == len(children):
            return None
        return Pending(until), self._with(children)

    def _with(self, children: Sequence[Generator]) -> "_Mix":
        if all(map(is_, children, self.children)):
            return self
        return _Mix(tuple(children), self.weights)

    def update(self, ctx: Context, event: Op) -> Generator:
        if len(self.children) != 2:
            return self._with([child.update(ctx, event) for child in self.children])
        one, other = self.children  # Every event of a run comes here: the clients and the nemesis.
        updated = one.update(ctx, event), other.update(ctx, event)
        return self if updated[0] is one and updated[1] is other else _Mix(updated, self.weights)


def _in_random_order(rng: random.Random, weights: Sequence[float]) -> Iterable[int]:
    """Yield all positions, each time drawing from the remaining ones by weight."""
    if len(weights) == 2:  # by far the most frequent case
        one, other = weights
        return (0, 1) if rng.random() * (one + other) < one else (1, 0)
    return _drawn(rng, weights)


def _drawn(rng: random.Random, weights: Sequence[float]) -> Iterator[int]:
    places = list(range(len(weights)))
    left = list(weights)
    while places:
        if len(places) == 1:
            yield places[0]
            return
        aim = rng.random() * sum(left)
        drawn = 0
        while drawn < len(places) - 1 and aim >= left[drawn]:
            aim -= left[drawn]
            drawn += 1
        left.pop(drawn)
        yield places.pop(drawn)


def mix(*sources: Source, weights: Sequence[float] | None = None) -> Generator:
    """Take each op from a random source, uniformly or by `weights`, until all are exhausted.

    A source that has no op ready is skipped, so it does not block the others. Every source receives
    every event.
    """
    given = tuple(weights) if weights is not None else (1.0,) * len(sources)
    if len(given) != len(sources) or any(weight <= 0 for weight in given):
        raise ValueError(f"{len(sources)} sources need one positive weight each, not {given}")
    return _Mix(tuple(generator(source) for source in sources), given)


def any_of(*sources: Source) -> Generator:
    """Run all sources in parallel, taking whichever op is due first. Ties are broken at random.

    Use it for sources that have their own timing, such as several kinds of faults. It behaves like
    `mix`, which also skips sources that are not due.
    """
    return mix(*sources)


class _FlipFlop(Generator, frozen=True):
    turn: Generator
    other: Generator

    def op(self, ctx: Context) -> Step | None:
        step = self.turn.op(ctx)
        if step is None:
            return None
        if type(step[0]) is Pending:
            return step[0], _FlipFlop(step[1], self.other)
        return step[0], _FlipFlop(self.other, step[1])

    def update(self, ctx: Context, event: Op) -> Generator:
        turn, other = self.turn.update(ctx, event), self.other.update(ctx, event)
        return self if turn is self.turn and other is self.other else _FlipFlop(turn, other)


def flip_flop(first: Source, second: Source) -> Generator:
    """Alternate between `first` and `second`, until the source whose turn it is has no more ops."""
    return _FlipFlop(generator(first), generator(second))


class _UntilOk(Generator, frozen=True):
    child: Generator
    in_flight: Mask = 0
    """The threads that perform its ops. Their processes change if they move to another node."""
    is_done: bool = False

    def op(self, ctx: Context) -> Step | None:
        if self.is_done:
            return None
        step = self.child.op(ctx)
        if step is None:
            return None
        op, child = step
        mine = self.in_flight if type(op) is Pending else self.in_flight | ctx.bit_of(op.process)
        return op, _UntilOk(child, mine)

    def update(self, ctx: Context, event: Op) -> Generator:
        child = self.child.update(ctx, event)
        in_flight, is_done = self.in_flight, self.is_done
        if event.type is not OpType.INVOKE and in_flight & (bit := ctx.bit_of(event.process)):
            in_flight ^= bit
            is_done = is_done or event.type is OpType.OK
        return _UntilOk(child, in_flight, is_done)


def until_ok(source: Source) -> Generator:
    """Yield the ops of `source` until one of them ends with `ok`.

    For example: `each_thread(until_ok(delay(0.1, repeat(template("read")))))`. Without the delay,
    an unreachable node would receive thousands of requests per second.
    """
    return _UntilOk(generator(source))


class _Map(Generator, frozen=True):
    function: Callable[[Op], Op | None]
    child: Generator

    def op(self, ctx: Context) -> Step | None:
        child = self.child
        for _ in range(EMPTY_ROUNDS_MAX):
            step = child.op(ctx)
            if step is None:
                return None
            op, child = step
            if type(op) is Pending:
                return op, _Map(self.function, child)
            mapped = self.function(op)
            if mapped is not None:
                return mapped, _Map(self.function, child)
        raise RuntimeError(f"{self.function!r} rejected {EMPTY_ROUNDS_MAX} ops in a row")

    def update(self, ctx: Context, event: Op) -> Generator:
        child = self.child.update(ctx, event)
        return self if child is self.child else _Map(self.function, child)


def map_ops(function: Callable[[Op], Op], source: Source) -> Generator:
    """Apply `function` to each op of `source`. It must not change the op's process or time."""
    return _Map(function, generator(source))


def filter_ops(keep: Callable[[Op], bool], source: Source) -> Generator:
    """Yield the ops of `source` for which `keep` returns true, and skip the others."""
    return _Map(lambda op: op if keep(op) else None, generator(source))
