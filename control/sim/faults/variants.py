"""The faults whose mechanism is different in the simulation.

All other kinds act through the environment or the system, so the same class serves both.
"""

from typing import Final

from labrys.control.sim.faults.age import SimAge
from labrys.control.sim.faults.clock import SimClock
from labrys.control.sim.faults.disk import SimDiskFault, SimPower
from labrys.control.sim.faults.process import SimOom, SimStorm

VARIANTS: Final = (SimAge, SimClock, SimDiskFault, SimOom, SimPower, SimStorm)
