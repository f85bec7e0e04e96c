"""Lost responses in the simulation, where they wait for events in virtual time."""

from labrys.control.nemesis.faults.answers import Answers
from labrys.control.sim.faults.at_events import InVirtualTime


class SimAnswers(Answers, InVirtualTime):
    """Drops the responses of the targets."""
