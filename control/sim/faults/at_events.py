"""Network faults that differ in the simulation only by waiting for events in virtual time."""

from labrys.control.nemesis.events.waiting import WaitingFault
from labrys.control.nemesis.events.watches import Watch
from labrys.control.nemesis.faults.bandwidth import Bandwidth
from labrys.control.nemesis.faults.delay import Delay
from labrys.control.nemesis.faults.loss import Loss
from labrys.control.nemesis.faults.partition import Partition
from labrys.control.nemesis.faults.reset import Reset
from labrys.control.sim.faults.shared import watches


class InVirtualTime(WaitingFault):
    """Lets a fault see the events of the simulation."""

    def _make_watches(self) -> dict[str, Watch]:
        return watches(self.env, self.system)


class SimPartition(Partition, InVirtualTime):
    """Cuts the network between nodes."""


class SimReset(Reset, InVirtualTime):
    """Aborts the connections of the targets."""


class SimLoss(Loss, InVirtualTime):
    """Drops packets at random."""


class SimDelay(Delay, InVirtualTime):
    """Delays what peers send to the targets."""


class SimBandwidth(Bandwidth, InVirtualTime):
    """Limits the bandwidth of the targets."""
