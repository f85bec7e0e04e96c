"""Ops that must succeed once, and go on to another thread if they do not."""

from collections.abc import Sequence
from typing import Final

import msgspec

from labrys.checkers.op import Op, OpType
from labrys.workloads.generator.context import Context, mask_of
from labrys.workloads.generator.core import NEVER, PENDING, Generator, Pending, Step, assign

PATIENCE_NS: Final = 2_000_000_000
"""After failing for so long a thread leaves its op to a thread that had successes."""


class _Runner(msgspec.Struct, frozen=True):
    """What one thread still has to do, in this order."""

    ops: tuple[Op, ...]
    has_succeeded: bool = False
    due: int = 0
    failing_since: int = NEVER
    done: int = 0
    """How many of `ops` have succeeded. Removing each would copy all the keys of a long run."""


class _Relay(Generator, frozen=True):
    runners: tuple[_Runner, ...]
    by_all: tuple[Op, ...]
    pause_ns: int

    def op(self, ctx: Context) -> Step | None:
        left = [
            thread for thread, runner in enumerate(self.runners) if runner.done < len(runner.ops)
        ]
        free = [thread for thread in left if ctx.free & mask_of([thread])]
        due = [thread for thread in free if self.runners[thread].due <= ctx.time]
        if due:
            thread = ctx.rng.choice(due)
            runner = self.runners[thread]
            return assign(ctx.only(mask_of([thread])), runner.ops[runner.done]), self
        if free:
            return Pending(min(self.runners[thread].due for thread in free)), self
        return (PENDING, self) if left else None

    def update(self, ctx: Context, event: Op) -> Generator:
        thread = ctx.thread_of(event.process)
        if event.type is OpType.INVOKE or not isinstance(thread, int):
            return self
        runners = list(self.runners)
        before = runners[thread]
        if event.type is OpType.OK:
            runners[thread] = _Runner(before.ops, has_succeeded=True, done=before.done + 1)
        else:
            since = min(before.failing_since, event.time)
            due = event.time + self.pause_ns
            runners[thread] = _Runner(before.ops[before.done :], before.has_succeeded, due, since)
            if event.time - since >= PATIENCE_NS:
                self._hand_on(thread, runners)
        return _Relay(tuple(runners), self.by_all, self.pause_ns)

    def _hand_on(self, thread: int, runners: list[_Runner]) -> None:
        """Give the op that fails to others, and with it all ops if nothing has succeeded here."""
        count = len(runners)
        others = [(thread + step) % count for step in range(1, count)]
        others = [other for other in others if runners[other].has_succeeded]
        giver = runners[thread]
        if not others:  # it may be this op that fails, and not the node: the next one has a turn
            runners[thread] = msgspec.structs.replace(giver, ops=(*giver.ops[1:], giver.ops[0]))
            return
        kept = 1 if giver.has_succeeded else len(giver.ops)
        runners[thread] = msgspec.structs.replace(giver, ops=giver.ops[kept:], failing_since=NEVER)
        handed_on = [op for op in giver.ops[:kept] if op not in self.by_all]
        for place, op in enumerate(handed_on):
            other = others[place % len(others)]
            taker = runners[other]
            runners[other] = msgspec.structs.replace(taker, ops=(*taker.ops, op))


def relay(ops: Sequence[Op], threads: int, *, by_all: int = 0, pause_s: float = 0.1) -> Generator:
    """Divide `ops` among the client threads, and retry each op after a pause until it succeeds.

    Every thread runs the first `by_all` ops itself. After two seconds of failures, a thread passes
    the failing op to threads that have had a success, so that another node can serve it. A thread
    that has never succeeded passes on its other ops too. If no thread can take them, it tries its
    ops in turn.
    """
    runners = [
        _Runner(tuple(ops[:by_all]) + tuple(ops[by_all:][(thread - by_all) % threads :: threads]))
        for thread in range(threads)
    ]
    return _Relay(tuple(runners), tuple(ops[:by_all]), round(pause_s * 1e9))
