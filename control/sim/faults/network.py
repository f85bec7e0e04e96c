"""The network fault that differs in the simulation: it waits for events in virtual time."""

from labrys.control.nemesis._timing.watches import Watch
from labrys.control.nemesis.network.answers import Answers
from labrys.control.sim.faults._shared import watches


class SimAnswers(Answers):
    """Drops the responses of the targets."""

    def _make_watches(self) -> dict[str, Watch]:
        return watches(self.env, self.system)
