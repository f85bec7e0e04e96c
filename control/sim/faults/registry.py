"""The faults of the simulation: the same plans, schedules and evidence as in real environments.

Faults that wait for no event and only use the environment's `Net`, the system's API (leadership,
membership) or real files (corrupt) are the same classes. The others are subclasses.
"""

from collections.abc import Mapping
from typing import Final

from labrys.control.nemesis._connections.silence import Silence
from labrys.control.nemesis._sizes.fragment import Fragment
from labrys.control.nemesis.cluster.leadership import Leadership
from labrys.control.nemesis.cluster.membership import Membership
from labrys.control.nemesis.cluster.upgrade import Upgrade
from labrys.control.nemesis.network.flap import Flap
from labrys.control.nemesis.package import FaultPackage
from labrys.control.nemesis.storage.corrupt import Corrupt
from labrys.control.sim.faults._at_events import (
    SimBandwidth,
    SimDelay,
    SimLoss,
    SimPartition,
    SimReset,
)
from labrys.control.sim.faults._routine import SimAge, SimRestart
from labrys.control.sim.faults.clock import SimClock
from labrys.control.sim.faults.disk import SimDiskFault, SimPower
from labrys.control.sim.faults.network import SimAnswers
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
        Flap,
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
        SimAnswers,
        Upgrade,
        SimRestart,
        SimAge,
        Fragment,
        Silence,
    )
}
"""By kind: the faults that can be simulated."""
