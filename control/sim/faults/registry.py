"""The faults of the simulation: the same plans, schedules and evidence as in real environments.

Faults that wait for no event and only use the environment's `Net`, the system's API (leadership,
membership) or real files (corrupt) are the same classes. The others are subclasses.
"""

from collections.abc import Mapping
from typing import Final

from labrys.control.nemesis.faults.corrupt import Corrupt
from labrys.control.nemesis.faults.flap import Flap
from labrys.control.nemesis.faults.fragment import Fragment
from labrys.control.nemesis.faults.leadership import Leadership
from labrys.control.nemesis.faults.membership import Membership
from labrys.control.nemesis.faults.silence import Silence
from labrys.control.nemesis.faults.upgrade import Upgrade
from labrys.control.nemesis.package import FaultPackage
from labrys.control.sim.faults.at_events import (
    SimBandwidth,
    SimDelay,
    SimLoss,
    SimPartition,
    SimReset,
)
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
from labrys.control.sim.faults.routine import SimAge, SimRestart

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
