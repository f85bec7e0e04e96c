"""The workers of a simulated run: greenlets instead of threads."""

from collections import deque
from collections.abc import Sequence

from labrys.checkers.op import Op
from labrys.control.clients.worker import Answer, CarryOut
from labrys.control.sim.simulator import SECOND_NS, Signal, World


class GreenletWorker:
    """Runs one op at a time, each in a greenlet."""

    def __init__(self, world: World, carry_out: CarryOut, crew: "GreenletCrew") -> None:
        self._world = world
        self._carry_out = carry_out
        self._crew = crew
        self._has_to_end = False
        self.is_alive = True
        self._is_busy = False

    def give(self, op: Op) -> None:
        """Start an op."""
        self._is_busy = True
        self._world.spawn(lambda: self._work(op))

    def end(self) -> None:
        """Complete the op, if it ever ends."""
        self._has_to_end = True
        if not self._is_busy:
            self._close()

    def give_up(self) -> None:
        """The same: a simulated client is not closed from outside."""
        self.end()

    def _work(self, op: Op) -> None:
        self._crew.put((self, self._carry_out(op)))
        self._is_busy = False
        if self._has_to_end:
            self._close()

    def _close(self) -> None:
        self.is_alive = False
        self._carry_out.close()


class GreenletCrew:
    """Implements `labrys.control.clients.worker.Crew`."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._answers: deque[Answer] = deque()
        self._news = Signal()

    def worker(self, name: str, carry_out: CarryOut) -> GreenletWorker:
        return GreenletWorker(self._world, carry_out, self)

    def put(self, answer: Answer) -> None:
        """Record that an op is complete."""
        self._answers.append(answer)
        self._world.set(self._news)

    def take(self) -> Answer | None:
        return self._answers.popleft() if self._answers else None

    def wait(self, seconds: float) -> Answer | None:
        if not self._answers:
            self._news = Signal()
            self._world.wait(self._news, round(seconds * SECOND_NS))
        return self.take()

    def dismiss(self, workers: Sequence[object], seconds: float) -> None:
        """See `Crew`: nothing to wait for."""
