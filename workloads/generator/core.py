"""Generators: immutable values that decide the next op, its process and its time.

One generator controls a run. The scheduler (the interpreter for real runs, `simulate` for virtual
ones) calls `op(context)` whenever an op may be possible, and gets one of

- `(op, next)`: begin this op now, and continue with the generator `next`;
- `(Pending(until), next)`: nothing now; ask `next` again when an op has begun or ended, or at the
  time `until`, whichever comes first;
- `None`: exhausted, for ever.

The scheduler always uses the returned step: an op that is not due is pending, so no generator has
to handle ops that were offered and dropped. After the beginning and the end of each op, the
scheduler calls `update(context, event)` and continues with the result. Everything is immutable;
state (counters, values seen, time of the next op) is in the next generator. Randomness comes only
from `context.rng`. So a simulated run depends only on the generator and the seed.

A generator can also be given as (`Source`): an `Op` from `template` (once), a list or tuple (one
after the other), a function `context -> Source | None` (called again whenever its last result is
exhausted, until it returns None), or None (nothing). Durations are in seconds, times in nanoseconds
since the run began. Nothing here recurses per event: the depth of the stack is the nesting of the
generators, however long the run is.
"""

from collections.abc import Callable, Sequence
from typing import Final, final

import msgspec

from labrys.checkers.history import CHECKPOINT, PHASE
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.workloads.generator.context import (
    Context,
)

NEVER: Final = 2**63 - 1
"""A time that is never reached. Only another op can end a wait until `NEVER`."""

SLACK_NS: Final = 10_000_000
"""How far a rate-limited generator may fall behind and still catch up.

A smaller value would let scheduler jitter lower the rate. A larger one would cause a burst after
all threads were busy.
"""

EMPTY_ROUNDS_MAX: Final = 1_000
"""How many times in a row a function, repeat or filter may yield nothing before it is an error."""

MARKS: Final = frozenset({PHASE, CHECKPOINT, "log"})
"""The `f` values of ops that are recorded in the history but not executed."""

UNASSIGNED: Final = ""
"""The process of a template, which means that any free process may run it."""


@final
class Pending(msgspec.Struct, frozen=True):
    """Means that no op is ready yet. `until` is the latest time at which to ask again.

    Test for it with `type(op) is Pending`, which is much faster than `isinstance`.
    """

    until: int = NEVER


PENDING: Final = Pending()
"""Means that no op is ready until another op begins or ends."""


class Generator(msgspec.Struct, frozen=True):
    """The base class of generators. A generator is immutable, so its methods return a successor."""

    def op(self, ctx: Context) -> "Step | None":
        """Return the next op (or `Pending`) and the next generator, or None when exhausted."""
        raise NotImplementedError

    def update(self, ctx: Context, event: Op) -> "Generator":
        """Return the generator that follows `event`, which is an invocation or a completion.

        `ctx` holds the process numbers that applied during the op, even if it ended in `info`.
        """
        return self


Step = tuple[Op | Pending, Generator]
"""What `Generator.op` returns: an op or `Pending`, and the next generator."""
Source = (
    Generator | Op | Sequence["Source"] | Callable[[Context], "Source | None"] | None
)  # recursive, so that a list of lists or a function that returns a list works
"""Anything that can be used as a generator.

This is a `Generator`, an op from `template` (run once), a list or tuple of sources (run in order),
None (no ops), or a function that takes the context and returns a source. The function is called
again whenever its last result is exhausted, until it returns None.
"""


def generator(source: Source) -> Generator:
    """Convert a `Source` to a generator. Raises TypeError for any other value."""
    if isinstance(source, Generator):
        return source
    if isinstance(source, Op):
        return _One(source)
    if source is None:
        return DONE
    if isinstance(source, list | tuple):
        return _Chain(tuple([generator(each) for each in source]))
    if callable(source):
        return _Function(source)
    raise TypeError(
        f"not a generator: {source!r}. Use an Op from template(), a list, a function of the "
        "context, or a combinator (not an iterator: reading it would change it)"
    )


def template(f: str, value: object = None, *, key: str | None = None) -> Op:
    """Return an op that any free process may run. Used as a generator, it runs once."""
    return Op(type=OpType.INVOKE, process=UNASSIGNED, f=f, key=key, value=value)


def mark(f: str, value: object) -> Op:
    """Return a note for the history, such as `mark("phase", "main")` or `mark("log", "text")`."""
    if f not in MARKS:
        raise ValueError(f"a mark is one of {', '.join(sorted(MARKS))}, not {f!r}")
    return Op(type=OpType.INFO, process=NEMESIS, f=f, value=value)


def assign(ctx: Context, op: Op) -> Op | Pending:
    """Assign `op` to a free process, or to the one it names. Return `Pending` if none is free."""
    process = op.process
    if process == UNASSIGNED:
        chosen = ctx.free_process()
        if chosen is None:
            return PENDING
        process = chosen
    elif op.f not in MARKS and not ctx.free & ctx.bit_of(process):
        return PENDING
    kind = OpType.INFO if process == NEMESIS else OpType.INVOKE
    return msgspec.structs.replace(op, type=kind, process=process, time=ctx.time)


# --- How the scheduler uses a generator
# --------------------------------------------------------------


def begin(gen: Generator, ctx: Context, op: Op) -> tuple[Generator, Context]:
    """Return the generator and the context after `op` has begun at `op.time`."""
    after = ctx.at(op.time) if op.f in MARKS else ctx.busy(op.time, op.process)
    return gen.update(after, op), after


def end(gen: Generator, ctx: Context, completion: Op) -> tuple[Generator, Context]:
    """Return the generator and the context after an op has ended with `completion`.

    The generator sees the completion with the old process numbers, so that it can identify the op.
    If the outcome is unknown, the process is replaced afterwards.
    """
    process = completion.process
    after = ctx.freed(completion.time, process)
    gen = gen.update(after, completion)
    if completion.type is OpType.INFO and isinstance(process, int):
        after = after.retired(process)
    return gen, after


# --- Plain values as generators -------------------------------------------------------------------


class _Done(Generator, frozen=True):
    def op(self, ctx: Context) -> Step | None:
        return None


DONE: Final[Generator] = _Done()
"""The exhausted generator."""


class _One(Generator, frozen=True):
    what: Op

    def op(self, ctx: Context) -> Step | None:
        op = assign(ctx, self.what)
        return op, (self if type(op) is Pending else DONE)


class _Chain(Generator, frozen=True):
    """One after the other. `current` is the state of the one at `place`; later ones have not begun
    and get no events."""

    children: tuple[Generator, ...]
    place: int = 0
    current: Generator | None = None

    def op(self, ctx: Context) -> Step | None:
        current = self.current
        for place in range(self.place, len(self.children)):
            step = (self.children[place] if current is None else current).op(ctx)
            if step is not None:
                return step[0], _Chain(self.children, place, step[1])
            current = None
        return None

    def update(self, ctx: Context, event: Op) -> Generator:
        if self.current is None:
            return self
        current = self.current.update(ctx, event)
        return self if current is self.current else _Chain(self.children, self.place, current)


class _Function(Generator, frozen=True):
    function: Callable[[Context], Source | None]
    current: Generator | None = None

    def op(self, ctx: Context) -> Step | None:
        current = self.current
        for _ in range(EMPTY_ROUNDS_MAX):
            if current is None:
                made = self.function(ctx)
                if made is None:
                    return None
                current = generator(made)
            step = current.op(ctx)
            if step is not None:
                return step[0], _Function(self.function, step[1])
            current = None
        raise RuntimeError(
            f"{self.function!r} returned {EMPTY_ROUNDS_MAX} empty generators in a row"
        )

    def update(self, ctx: Context, event: Op) -> Generator:
        if self.current is None:
            return self
        current = self.current.update(ctx, event)
        return self if current is self.current else _Function(self.function, current)
