"""Sends the operations of the final phase, within a time limit that progress extends."""

from collections.abc import Callable, Collection
from typing import Final

from labrys.checkers.history import History, Operation
from labrys.checkers.op import Op, OpType
from labrys.checkers.promises.promise import Kind
from labrys.control.clients.interpreter import Interpreter, Summary
from labrys.control.clients.router import Router
from labrys.control.run.final.unrecorded import Aside, recording
from labrys.control.scenario.scenario import Scenario
from labrys.workloads import generator
from labrys.workloads.generator import Generator, Pending, Source, Step
from labrys.workloads.generator.context import Context
from labrys.workloads.keyed_workload import FINAL_RETRY_S

_SHARE_OF_RUN: Final = 0.1
"""After a long run the reads may take this part of its time, because they read all its keys."""
_AFTER_NEWS_SHARE: Final = 0.5
"""After a success that shows something new, at least this part of the time limit is left."""
_FRUITLESS_RESTARTS_MAX: Final = 3
"""A restart of a node extends the time limit, but only this often in a row without a success."""


def reading_limit_s(scenario: Scenario, usual_s: float) -> float:
    """Return the time limit of the final reads."""
    return max(usual_s, scenario.system.healthy_within_s, scenario.spec.time_limit * _SHARE_OF_RUN)


class FinalCalls:
    """The clients of the final reads, at the nodes that can be asked."""

    def __init__(
        self,
        scenario: Scenario,
        interpreter: Interpreter,
        aside: Aside,
        clock_ns: Callable[[], int],
        within_s: float,
        without: Collection[str],
        router: Router | None,
    ) -> None:
        """The time limit is `within_s`, or longer if the system or the run's length needs it."""
        self._promise = promise = scenario.declared.promise
        self._nodes = scenario.client_nodes
        self._interpreter = interpreter
        self._aside = aside
        self._clock_ns = clock_ns
        self._without = without
        self._router = router
        self._limit_s = reading_limit_s(scenario, within_s)
        if promise is not None and promise.of_kind(Kind.EVENTUALLY):
            self._limit_s += scenario.options.eventually_within_s
        self._renewed_ns = clock_ns()
        self._restarts = aside.restarts()
        self._fruitless_restarts = 0
        self._news: set[int] = set()
        self._news_max = 0

    def renew(self) -> None:
        """Start the time limit again."""
        self._renewed_ns = self._clock_ns()

    def left_s(self) -> float:
        """Return how much of the time limit is left."""
        left_s = (self._renewed_ns - self._clock_ns()) / 1e9 + self._limit_s
        may_extend = left_s <= 0 and self._fruitless_restarts < _FRUITLESS_RESTARTS_MAX
        if not may_extend or (restarts := self._aside.restarts()) == self._restarts:
            return left_s
        self._restarts = restarts
        self._fruitless_restarts += 1
        self.renew()
        return self._limit_s

    def play(self, source: Source, at: Collection[str] | None = None) -> Summary:
        """Send these operations and record them, with a new time limit."""
        return self._play(self._interpreter, source, at)

    def play_unrecorded(self, source: Source, at: Collection[str] | None = None) -> list[Operation]:
        """Send these operations outside the history, and return them."""
        ops: list[Op] = []
        self._play(self._aside.interpreter(recording(ops)), source, at)
        return [*History(ops).operations]

    def _play(
        self, interpreter: Interpreter, source: Source, at: Collection[str] | None
    ) -> Summary:
        self.renew()
        least_ns = self._clock_ns() + FINAL_RETRY_S * 1e9

        def deadline_ns() -> int:
            return round(max(self._clock_ns() + self.left_s() * 1e9, least_ns))

        limited = _Until(generator.clients(source), deadline_ns, self._see)
        if at is not None:
            return interpreter.run(limited, without={*self._nodes} - {*at})
        return interpreter.run(limited, without=self._without, router=self._router)

    def _see(self, op: Op) -> None:
        if op.type is OpType.OK:
            self._fruitless_restarts = 0
        promise = self._promise
        if promise is not None and op.type is not OpType.INVOKE and promise.is_answer(op):
            self._renewed_ns = op.time
        elif op.type is OpType.OK and self._is_news(op):
            least_ns = round(op.time - (1 - _AFTER_NEWS_SHARE) * self._limit_s * 1e9)
            self._renewed_ns = max(self._renewed_ns, least_ns)

    def _is_news(self, op: Op) -> bool:
        """Whether a success is the first on its key, or has taken a new value from a queue.

        A run can have only as much news as it had events, so that no store keeps it going forever.
        """
        self._news_max = self._news_max or op.index
        news = hash((op.key, repr(op.value)) if op.key is None or op.f == "dequeue" else op.key)
        if news in self._news or len(self._news) >= self._news_max:
            return False
        self._news.add(news)
        return True


class _Until(Generator, frozen=True):
    """The ops of `child`, until a deadline that `see` may move."""

    child: Generator
    deadline_ns: Callable[[], int]
    see: Callable[[Op], None]

    def op(self, ctx: Context) -> Step | None:
        deadline_ns = self.deadline_ns()
        if ctx.time >= deadline_ns or (step := self.child.op(ctx)) is None:
            return None
        op, child = step
        if type(op) is Pending and op.until > deadline_ns:
            op = Pending(deadline_ns)
        return op, _Until(child, self.deadline_ns, self.see)

    def update(self, ctx: Context, event: Op) -> Generator:
        self.see(event)
        return _Until(self.child.update(ctx, event), self.deadline_ns, self.see)
