"""What the faults of the simulation share: they need nothing of this machine, and see events."""

from typing import Protocol, runtime_checkable

from labrys.checkers.op import Op
from labrys.control.environments.base import Environment
from labrys.control.nemesis.events.events import ACK, LOG, REQUEST
from labrys.control.nemesis.events.watches import AckWatch, LogWatch, RequestWatch, Watch
from labrys.control.sim.base_environment import simulated
from labrys.control.sim.simulator import SECOND_NS, Signal, World
from labrys.control.systems.base import KeepsData, System


@runtime_checkable
class _RunsPrograms(Protocol):
    """An environment for programs that were not written for the simulation."""

    def _watches(self, *, has_data: bool) -> dict[str, Watch]:
        """Return what waits for their events, by event."""


def watches(env: Environment, system: System) -> dict[str, Watch]:
    """Return a watch for each event that can be seen on these nodes."""
    requests = {REQUEST: _SimRequestWatch(simulated(env).world, system)}
    if isinstance(env, _RunsPrograms):
        return env._watches(has_data=isinstance(system, KeepsData)) | requests
    return {ACK: AckWatch(system), LOG: LogWatch(env, system), **requests}


class _SimRequestWatch(RequestWatch):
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


class AlwaysAvailable:
    """The first base of a simulated fault whose real form needs something of this machine."""

    @classmethod
    def obstacle(cls, environment: str) -> str | None:
        """The simulation always supports this fault."""
        return None
