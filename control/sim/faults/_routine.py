"""Routine operation in the simulation: deployments, and the passing of time."""

from labrys.control.nemesis._routine.restart import Restart
from labrys.control.nemesis._timing.watches import Watch
from labrys.control.sim.faults._shared import watches


class SimRestart(Restart):
    """Stops the process gracefully."""

    def _make_watches(self) -> dict[str, Watch]:
        found = watches(self.env, self.system)
        return {event: watch for event, watch in found.items() if event in self._events}

    def _has_disks(self) -> bool:
        return False
