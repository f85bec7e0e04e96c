"""What the faults of the simulation share: they need nothing of this machine, and see events."""

from typing import Protocol, runtime_checkable

from labrys.control.environments.base import Environment
from labrys.control.nemesis._timing.events import ACK, LOG
from labrys.control.nemesis._timing.watches import AckWatch, LogWatch, Watch
from labrys.control.systems.base import KeepsData, System


@runtime_checkable
class _RunsPrograms(Protocol):
    """An environment for programs that were not written for the simulation."""

    def _watches(self, *, has_data: bool) -> dict[str, Watch]:
        """Return what waits for their events, by event."""


def watches(env: Environment, system: System) -> dict[str, Watch]:
    """Return a watch for each event that can be seen on these nodes."""
    if isinstance(env, _RunsPrograms):
        return env._watches(has_data=isinstance(system, KeepsData))
    return {ACK: AckWatch(system), LOG: LogWatch(env, system)}


class AlwaysAvailable:
    """The first base of a simulated fault whose real form needs something of this machine."""

    @classmethod
    def obstacle(cls, environment: str) -> str | None:
        """The simulation always supports this fault."""
        return None
