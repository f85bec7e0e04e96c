"""Resets in the simulation, where they wait for events in virtual time."""

from labrys.control.nemesis._timing.watches import Watch
from labrys.control.nemesis.network.reset import Reset
from labrys.control.sim.faults._shared import watches


class SimReset(Reset):
    """Aborts the connections of the targets."""

    def _make_watches(self) -> dict[str, Watch]:
        return watches(self.env, self.system)
