"""A main phase that has paused before its first fault, and that other runs can continue.

Its nodes and clients stay as they are. The generator and the history of such a run are new, so they
have to catch up with what has happened.
"""

import random
from collections.abc import Callable
from typing import NamedTuple

from labrys.checkers.op import Op
from labrys.control.clients.interpreter import POLL_NS, Interpreter, Summary
from labrys.control.clients.router import Router
from labrys.workloads.generator import Generator, Step
from labrys.workloads.generator.context import Context


class _Call(NamedTuple):
    context: Context
    event: Op | None
    """None if the generator was asked for an operation."""


class _Noting(Generator, frozen=True):
    child: Generator
    calls: list[_Call]

    def op(self, ctx: Context) -> Step | None:
        self.calls.append(_Call(ctx, None))
        step = self.child.op(ctx)
        return step and (step[0], _Noting(step[1], self.calls))

    def update(self, ctx: Context, event: Op) -> Generator:
        self.calls.append(_Call(ctx, event))
        return _Noting(self.child.update(ctx, event), self.calls)


class Paused:
    """One such main phase. Each fork of its process can continue it once."""

    def __init__(self) -> None:
        self.ops: list[Op] = []
        """The history so far."""
        self.lines: list[str] = []
        """What the run has said so far."""
        self.say: Callable[[str], None] = self.lines.append
        """Where its clients report their errors."""
        self._calls: list[_Call] = []

    def play(
        self, interpreter: Interpreter, source: Generator, router: Router | None, until_ns: int
    ) -> None:
        """Play a generator for as long as no step from `until_ns` on can have any effect."""
        self.interpreter, self.router = interpreter, router
        self._rng: random.Random = interpreter.context.rng
        self._first_state = self._rng.getstate()
        # A step that is due before the next poll would shorten the interpreter's sleep.
        interpreter.run_until(_Noting(source, self._calls), router, until_ns - POLL_NS)

    def resume(self, source: Generator, like: Interpreter, see: Callable[[Op], None]) -> Summary:
        """Play the rest of another generator, with the history and the nemesis of `like`.

        `see` gets each earlier event just before the generator does.
        """
        self._rng.setstate(self._first_state)
        for context, event in self._calls:
            if event is not None:
                see(event)
                source = source.update(context, event)
            else:
                step = source.op(context)
                assert step is not None, "it has the same lead-in"
                source = step[1]
        return self.interpreter.resume(source, like)
