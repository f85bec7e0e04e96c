"""Final reads for eventual consistency: every key at every node, until the nodes have converged.

The reads go in rounds, each over a batch of keys. A key is done when all nodes answer the same and
have what is owed; the next one takes its place. So a store that has converged costs one read for
each key and node, and one that has not is asked for few keys, at growing intervals. When the limit
has passed, all keys that are left are read one last time, and these answers count.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final, NamedTuple

import msgspec
from msgspec.structs import replace

from labrys.checkers.counting._eventual.final_reads import Round
from labrys.checkers.op import Op, OpType
from labrys.workloads._eventual.owed import Owed
from labrys.workloads.generator import NEVER, PENDING, Generator, Pending, Step
from labrys.workloads.generator.context import Context, mask_of

_BATCH: Final = 32
_PAUSE_MIN_NS: Final = 100_000_000
_PAUSE_MAX_NS: Final = 2_000_000_000
_TRIES_MAX: Final = 5
"""How often a last read is tried."""
_SILENT_NS: Final = 10_000_000_000
_SILENT_READS: Final = 10
"""A node that fails for so long and so often in a row is spared the rest of the last reads."""


class _Key(NamedTuple):
    """A key that is being read."""

    owed: Owed
    answers: Mapping[int, Any]
    """The latest one of each place."""
    tries: int = 0


class ConvergingReads(Generator, frozen=True):
    """The reads. They go to places: the nodes given to `at`, or else the client threads."""

    keys: tuple[tuple[str | None, Owed], ...]
    """None is an object without a key."""
    limit_ns: int
    nodes: tuple[str, ...] = ()
    taken: int = 0
    """How many of the keys have been in a batch."""
    batch: Mapping[str | None, _Key] = {}
    todo: Mapping[int, tuple[str | None, ...]] = {}
    """The keys that each place still has to be asked for in this round."""
    asked: Mapping[int, int] = {}
    """The place of each thread that is reading."""
    failing: Mapping[int, tuple[int, int]] = {}
    """Since when and how often the reads at a place have failed."""
    is_last: bool = False
    ends: int = NEVER
    due: int = 0
    pause_ns: int = 0

    def at(self, nodes: Sequence[str]) -> "ConvergingReads":
        """Return the reads for these nodes. Each op names its node, and has to be sent there."""
        return replace(self, nodes=tuple(nodes))

    def op(self, ctx: Context) -> Step | None:
        state = self if self.ends != NEVER else replace(self, ends=ctx.time + self.limit_ns)
        if not state.is_last and ctx.time >= state.ends:
            state = replace(state, todo={})
        while not state.asked and not any(state.todo.values()):
            state = state._next_round(ctx)
            if not state.batch:
                return None
        if ctx.time < state.due:
            return Pending(state.due), state
        return state._read(ctx)

    def update(self, ctx: Context, event: Op) -> Generator:
        thread = ctx.thread_of(event.process)
        if event.type is OpType.INVOKE or not isinstance(thread, int) or thread not in self.asked:
            return self
        place = self.asked[thread]
        state = replace(self, asked={one: at for one, at in self.asked.items() if one != thread})
        if event.type is not OpType.OK:
            since, count = self.failing.get(place, (event.time, 0))
            state = replace(state, failing={**self.failing, place: (since, count + 1)})
            if state._is_silent(place, ctx):
                return replace(state, todo={**self.todo, place: ()})
            return state
        key = self.batch[event.key]
        key = _Key(key.owed.after(event), {**key.answers, place: event.value}, key.tries)
        failing = {one: how for one, how in self.failing.items() if one != place}
        return replace(state, batch={**self.batch, event.key: key}, failing=failing)

    def _read(self, ctx: Context) -> Step:
        """Begin a read. A thread stays with its usual node, unless there are too few of them."""
        places = len(self._places(ctx))
        for thread in range(ctx.clients):
            if not ctx.free & mask_of([thread]):
                continue
            for place in range(thread % places, places, ctx.clients):
                if keys := self.todo.get(place):
                    read = Op(
                        type=OpType.INVOKE,
                        process=ctx.process_of(mask_of([thread])),
                        f="read",
                        time=ctx.time,
                        key=keys[0],
                        value=msgspec.to_builtins(Round(self.nodes, self.is_last)),
                        node=self.nodes[place] if self.nodes else None,
                    )
                    todo, asked = {**self.todo, place: keys[1:]}, {**self.asked, thread: place}
                    return read, replace(self, todo=todo, asked=asked)
        return PENDING, self

    def _next_round(self, ctx: Context) -> "ConvergingReads":
        batch = {name: key for name, key in self.batch.items() if not self._is_done(key, ctx)}
        is_stuck = bool(batch) and (self.is_last or len(batch) == len(self.batch))
        pause_ns = min(max(2 * self.pause_ns, _PAUSE_MIN_NS), _PAUSE_MAX_NS) if is_stuck else 0
        state = replace(self, due=ctx.time + pause_ns, pause_ns=pause_ns)
        if self.is_last:
            batch = {name: key._replace(tries=key.tries + 1) for name, key in batch.items()}
            state = replace(state, due=ctx.time + min(pause_ns, _PAUSE_MIN_NS))
        elif state.due >= self.ends:
            batch = {name: _Key(key.owed, {}) for name, key in batch.items()}
            state = replace(state, is_last=True, due=self.ends, failing={})
        new = self.keys[self.taken : self.taken + _BATCH - len(batch)]
        batch |= {name: _Key(owed, {}) for name, owed in new}
        todo = {
            place: tuple(name for name, key in batch.items() if state._needs(key, place, ctx))
            for place in self._places(ctx)
        }
        return replace(state, taken=self.taken + len(new), batch=batch, todo=todo)

    def _is_done(self, key: _Key, ctx: Context) -> bool:
        places = self._places(ctx)
        if self.is_last:
            is_needed = any(self._needs(key, place, ctx) for place in places)
            return not is_needed or key.tries + 1 >= _TRIES_MAX
        states = {key.owed.state(value) for value in key.answers.values()}
        return len(key.answers) == len(places) and len(states) == 1 and None not in states

    def _needs(self, key: _Key, place: int, ctx: Context) -> bool:
        """Whether a place is to be asked for a key that is not done."""
        return not self.is_last or not (place in key.answers or self._is_silent(place, ctx))

    def _is_silent(self, place: int, ctx: Context) -> bool:
        since, count = self.failing.get(place, (ctx.time, 0))
        return self.is_last and count >= _SILENT_READS and ctx.time - since >= _SILENT_NS

    def _places(self, ctx: Context) -> range:
        return range(len(self.nodes) or ctx.clients)


def converging_reads(nothing: Owed, recorded: Iterable[Op], limit_s: float) -> ConvergingReads:
    """Return the reads of all keys in `recorded`, repeated for at most `limit_s`."""
    owed: dict[str, Owed] = {}
    for op in recorded:
        if op.is_client and op.key is not None:
            owed[op.key] = owed.get(op.key, nothing).after(op)
    return ConvergingReads(tuple(reversed(owed.items())), round(limit_s * 1e9))
