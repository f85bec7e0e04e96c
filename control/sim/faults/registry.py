"""The faults of the simulation: the same plans, schedules and evidence as in real environments.

Each is a subclass of the real fault with other methods to apply, undo and observe it. Faults that
only use the system's API (leadership, membership) or real files (corrupt) are the same classes.
"""

from collections.abc import Mapping
from typing import Final

from labrys.control.nemesis.cluster.leadership import Leadership
from labrys.control.nemesis.cluster.membership import Membership
from labrys.control.nemesis.package import FaultPackage
from labrys.control.nemesis.storage.corrupt import Corrupt
from labrys.control.sim.faults.clock import SimClock
from labrys.control.sim.faults.disk import SimDiskFault, SimPower
from labrys.control.sim.faults.network import (
    SimBandwidth,
    SimDelay,
    SimFlap,
    SimLoss,
    SimPartition,
    SimReset,
)
from labrys.control.sim.faults.process import (
    SimFreeze,
    SimKill,
    SimOom,
    SimPause,
    SimSlowCpu,
    SimStorm,
)

SIM_FAULTS: Final[Mapping[str, type[FaultPackage]]] = {
    package.kind: package
    for package in (
        SimPartition,
        SimFlap,
        SimReset,
        SimLoss,
        SimDelay,
        SimBandwidth,
        SimKill,
        SimStorm,
        SimPause,
        SimSlowCpu,
        SimOom,
        SimFreeze,
        SimClock,
        SimDiskFault,
        SimPower,
        Corrupt,
        Leadership,
        Membership,
    )
}
"""By kind: the faults that can be simulated."""
