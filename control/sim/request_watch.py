"""Lets a fault wait for a request in virtual time."""

from labrys.checkers.op import Op
from labrys.control.nemesis.events.watches import RequestWatch
from labrys.control.sim.simulator import SECOND_NS, Signal, World
from labrys.control.systems.base import System


class SimRequestWatch(RequestWatch):
    """Waits in virtual time."""

    def __init__(self, world: World, system: System) -> None:
        super().__init__(system)
        self._world = world
        self._news = Signal()

    def _time_of(self, op: Op) -> float:
        return op.time / SECOND_NS  # A branch sees the events of its lead-in only later.

    def _wake(self) -> None:
        self._world.set(self._news)

    def _await_request(self, within_s: float) -> None:
        self._news = Signal()
        self._world.wait(self._news, within_s * SECOND_NS)
