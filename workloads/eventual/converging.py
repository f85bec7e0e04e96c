"""Final reads for eventual consistency: every key at every node, until the nodes have converged.

The reads go in rounds, each over a batch of keys. The nodes agree on a key when all answer the same
and have what is owed. When a key is done, the next one takes its place. So a store that has not
converged is asked for few keys, at growing intervals. When the limit has passed, the keys that are
left are read again, and the first round without agreement counts.

One agreement may be luck, as with a cache that serves only some of the reads. So the nodes have to
agree in many rounds in a row if a run has few keys, and on each key on which they have differed.
A run with many keys costs one read for each key and node, which is as large a sample.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final, NamedTuple

import msgspec
from msgspec.structs import replace

from labrys.checkers.eventual.final_reads import Round
from labrys.checkers.op import Op, OpType
from labrys.workloads.eventual.owed import Owed
from labrys.workloads.generator import NEVER, PENDING, Generator, Pending, Step
from labrys.workloads.generator.context import Context, mask_of

_BATCH: Final = 32
_AGREEMENTS_MAX: Final = 20
_SAMPLE: Final = 60
"""The agreements that are needed for all keys together."""
_PAUSE_MIN_NS: Final = 100_000_000
_PAUSE_MAX_NS: Final = 2_000_000_000
_TRIES_MAX: Final = 5
"""How often a last read is tried."""
_SILENT_NS: Final = 10_000_000_000
_SILENT_READS: Final = 10
"""A node that fails for so long and so often in a row is spared the rest of the last reads."""


class _Key(NamedTuple):
    """A key that is being read."""

    owed: Owed | None
    """None if the first answers count, whatever they are."""
    needed: int
    """In how many rounds in a row the places have to agree."""
    agreed: int = 0
    answers: Mapping[int, Any] = {}
    """By place. They are kept until all places have answered."""
    tries: int = 0


class ConvergingReads(Generator, frozen=True):
    """The reads. They go to places: the nodes given to `at`, or else the client threads."""

    keys: tuple[tuple[str | None, Owed | None], ...]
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
    """Whether the answers count. If that is set from the start, no read comes before the limit."""
    ends: int = NEVER
    due: int = 0
    pause_ns: int = 0

    def at(self, nodes: Sequence[str]) -> "ConvergingReads":
        """Return the reads for these nodes. Each op names its node, and has to be sent there."""
        return replace(self, nodes=tuple(nodes))

    def op(self, ctx: Context) -> Step | None:
        state = self if self.ends != NEVER else replace(self, ends=ctx.time + self.limit_ns)
        if self.ends == NEVER and self.is_last:
            state = replace(state._next_round(ctx), due=state.ends)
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
        owed = None if key.owed is None else key.owed.after(event)
        key = key._replace(owed=owed, answers={**key.answers, place: event.value})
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
        after = ((name, self._after_round(key, ctx)) for name, key in self.batch.items())
        batch = {name: key for name, key in after if key is not None}
        state = self._paused(batch, ctx)
        if not self.is_last and state.due >= self.ends:
            batch = {name: key._replace(answers={}) for name, key in batch.items()}
            state = replace(state, is_last=True, due=self.ends, failing={})
        new = self.keys[self.taken : self.taken + _BATCH - len(batch)]
        for name, owed in new:
            batch[name] = _Key(owed, min(max(_SAMPLE // len(self.keys), 1), _AGREEMENTS_MAX))
        names = [*batch]
        ctx.rng.shuffle(names)  # otherwise every fourth read may always be that of the same key
        todo = {
            place: tuple(name for name in names if state._needs(batch[name], place, ctx))
            for place in self._places(ctx)
        }
        return replace(state, taken=self.taken + len(new), batch=batch, todo=todo)

    def _after_round(self, key: _Key, ctx: Context) -> _Key | None:
        """Return a key as it goes into the next round, or None if it is done."""
        places = self._places(ctx)
        if any(self._needs(key, place, ctx) for place in places):
            tries = key.tries + self.is_last
            return key._replace(tries=tries) if tries < _TRIES_MAX else None
        if key.owed is None or len(key.answers) < len(places):
            return None
        states = {key.owed.state(value) for value in key.answers.values()}
        if len(states) > 1 or None in states:
            return None if self.is_last else _Key(key.owed, _AGREEMENTS_MAX)
        return _Key(key.owed, key.needed, key.agreed + 1) if key.agreed + 1 < key.needed else None

    def _paused(self, batch: Mapping[str | None, _Key], ctx: Context) -> "ConvergingReads":
        """Set the time of the next round, in which the keys of `batch` are left."""
        gains = [key.agreed - self.batch[name].agreed for name, key in batch.items()]
        if self.is_last:
            return replace(self, due=ctx.time + (_PAUSE_MIN_NS if 0 in gains else 0))
        if not batch or len(batch) < len(self.batch):
            return replace(self, due=ctx.time, pause_ns=0)
        if min(gains) >= 0 and max(gains) > 0:
            return replace(self, due=ctx.time)
        pause_ns = min(max(2 * self.pause_ns, _PAUSE_MIN_NS), _PAUSE_MAX_NS)
        return replace(self, due=ctx.time + pause_ns, pause_ns=pause_ns)

    def _needs(self, key: _Key, place: int, ctx: Context) -> bool:
        """Whether a place is to be asked for a key that is not done."""
        return place not in key.answers and not self._is_silent(place, ctx)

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


def quiet_reads(quiet_s: float) -> ConvergingReads:
    """Return one read at each node, of an object without a key, after `quiet_s` without any."""
    return ConvergingReads(((None, None),), round(quiet_s * 1e9), is_last=True)
