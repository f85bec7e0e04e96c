"""Many independent keys in one run, with a few threads on each at a time.

After some hundred ops an object is hard to check, and shows little new. So the client threads form
groups of equal size, each group has its own key, and when the ops of that key are used up, the
group continues with a new key.
"""

import functools
from collections.abc import Callable, Mapping

import msgspec

from labrys.checkers.op import Op
from labrys.workloads.generator.choice import limit
from labrys.workloads.generator.context import CLIENTS_MASK, Context, Mask, bits_of
from labrys.workloads.generator.core import (
    EMPTY_ROUNDS_MAX,
    NEVER,
    Generator,
    Pending,
    Source,
    Step,
    generator,
)

THREADS_PER_KEY = 5
"""The target of `default_threads_per_key`: enough for conflicts, few enough for fast checks."""


def divide_threads(clients: int, threads_per_key: int) -> int:
    """Return the number of groups. Raises ValueError, with advice, if the threads cannot be
    divided."""
    if threads_per_key >= 1 and clients % threads_per_key == 0:
        return clients // threads_per_key
    divisors = [str(size) for size in range(1, clients + 1) if clients % size == 0]
    if threads_per_key > clients or threads_per_key < 1:
        advice = f"set threads_per_key to one of {', '.join(divisors)}"
    else:
        below = clients - clients % threads_per_key
        advice = (
            f"use concurrency {below} or {below + threads_per_key}, or threads_per_key "
            f"{', '.join(divisors)}"
        )
    raise ValueError(
        f"{clients} clients cannot be divided into groups of {threads_per_key} per key: {advice}"
    )


def default_threads_per_key(clients: int) -> int:
    """Return the largest group size up to THREADS_PER_KEY that divides `clients`."""
    return next(size for size in range(THREADS_PER_KEY, 0, -1) if clients % size == 0)


class Keys(Generator, frozen=True):
    """`current` has the key and its generator, by group; empty before the first call."""

    make: Callable[[str], Source]
    threads_per_key: int
    ops_per_key: int
    masks: tuple[Mask, ...] = ()
    current: tuple[tuple[str, Generator], ...] = ()
    begun: int = 0
    """How many keys have been used."""
    groups: Mapping[Mask, int] = {}
    """The group of each thread."""

    def op(self, ctx: Context) -> Step | None:
        state = self if self.masks else self._divided(ctx)
        until = NEVER
        for place in ctx.shuffled(len(state.masks)):
            if not ctx.free & state.masks[place]:
                continue
            op, state = state._ask(place, ctx)
            if type(op) is not Pending:
                return op, state
            until = min(until, op.until)
        return Pending(until), state

    def update(self, ctx: Context, event: Op) -> Generator:
        place = self.groups.get(ctx.bit_of(event.process))
        if place is None:
            return self
        key, gen = self.current[place]
        if event.key != key:  # a late event of the previous key
            return self
        updated = gen.update(ctx.only(self.masks[place]), event)
        return self if updated is gen else self._with(place, key, updated)

    def spare_key(self) -> "tuple[str, Keys]":
        """Return a new key that no group will use."""
        return f"k{self.begun}", msgspec.structs.replace(self, begun=self.begun + 1)

    def _divided(self, ctx: Context) -> "Keys":
        bits = bits_of(ctx.threads & CLIENTS_MASK)
        groups = divide_threads(len(bits), self.threads_per_key)
        size = self.threads_per_key
        masks = tuple(
            functools.reduce(int.__or__, bits[size * group : size * (group + 1)])
            for group in range(groups)
        )
        of_threads = {bit: place // size for place, bit in enumerate(bits)}
        state = msgspec.structs.replace(
            self, masks=masks, groups=of_threads, current=(("", generator(None)),) * groups
        )
        for place in range(groups):
            state = state._next_key(place, ctx)
        return state

    def _next_key(self, place: int, ctx: Context) -> "Keys":
        key = f"k{self.begun}"
        # With jitter, so that the groups do not all change keys at the same moment.
        ops = max(1, round(self.ops_per_key * ctx.rng.uniform(0.9, 1.0)))
        state = self._with(place, key, limit(ops, self.make(key)))
        return msgspec.structs.replace(state, begun=self.begun + 1)

    def _with(self, place: int, key: str, gen: Generator) -> "Keys":
        current = list(self.current)
        current[place] = key, gen
        return msgspec.structs.replace(self, current=tuple(current))

    def _ask(self, place: int, ctx: Context) -> "tuple[Op | Pending, Keys]":
        state = self
        view = ctx.only(self.masks[place])
        for _ in range(EMPTY_ROUNDS_MAX):
            key, gen = state.current[place]
            step = gen.op(view)
            if step is not None:
                op = step[0]
                if type(op) is not Pending:
                    op = msgspec.structs.replace(op, key=key)
                return op, state._with(place, key, step[1])
            state = state._next_key(place, ctx)
        raise RuntimeError(
            f"{self.make!r} produced no operation for {EMPTY_ROUNDS_MAX} keys in a row"
        )


def independent_keys(
    make: Callable[[str], Source], *, threads_per_key: int, ops_per_key: int
) -> Generator:
    """`make(key)` for the keys k0, k1, ... without end, with `threads_per_key` client threads on
    each.

    Each key gets 90 to 100 % of `ops_per_key` ops, tagged with the key. The generators need not set
    the key, and get only the events of their own key. Raises ValueError at the first call if
    `threads_per_key` does not divide the number of client threads; call `divide_threads` to check
    earlier.
    """
    return Keys(make, threads_per_key, ops_per_key)
