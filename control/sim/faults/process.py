"""Process and resource faults in the simulation, each a subclass of the real one."""

from collections.abc import Mapping
from typing import Any, Final

from labrys.control.environments.base import Environment
from labrys.control.nemesis.down import DownNodes
from labrys.control.nemesis.events.events import ACK, FILE, STALL, TIME
from labrys.control.nemesis.events.watches import Watch
from labrys.control.nemesis.faults.freeze import Freeze
from labrys.control.nemesis.faults.kill import Kill
from labrys.control.nemesis.faults.oom import Oom, OomOptions
from labrys.control.nemesis.faults.pause import Pause
from labrys.control.nemesis.faults.restart_storm import RestartStorm, Storm
from labrys.control.nemesis.faults.slow_cpu import SlowCpu
from labrys.control.nemesis.helper import Helper
from labrys.control.sim.base_environment import simulated
from labrys.control.sim.faults.shared import AlwaysAvailable, watches
from labrys.control.sim.simulator import SECOND_NS, Signal, World
from labrys.control.systems.base import System

MECHANISM: Final = "the process ends; only raftkv also loses its unflushed writes"


class SimKill(Kill):
    """Kills the process. Only raftkv loses unflushed writes; other programs need `power`."""

    mechanism = MECHANISM
    _mix = (TIME, FILE, FILE, FILE, ACK, STALL)

    def _make_watches(self) -> dict[str, Watch]:
        return watches(self.env, self.system)

    def _has_disks(self) -> bool:
        return False


class SimPause(Pause):
    """Stops the process."""

    mechanism = "the process does not run"
    cure_word = "continuing it"

    def _make_watches(self) -> dict[str, Watch]:
        return watches(self.env, self.system)


class SimFreeze(AlwaysAvailable, Freeze):
    """Stops the machine: nothing runs, and no command works on it."""

    mechanism = "the machine does not run"
    cure_word = "continuing it"


class SimSlowCpu(SlowCpu):
    """Makes computing take time, with a quota."""

    mechanism = "a simulated CPU quota"
    cure_word = "removing the quota"


class _SimStorm(Storm):
    def __init__(
        self, world: World, system: System, node: str, up_s: float, seed: str, down: DownNodes
    ) -> None:
        super().__init__(system, node, up_s, seed, down)
        self._world = world
        self._stop, self._ended = Signal(), Signal()

    def begin(self) -> None:
        self._world.spawn(self._run)

    def stop(self) -> None:
        self._world.set(self._stop)

    def has_ended(self, timeout_s: float) -> bool:
        return self._world.wait(self._ended, timeout_s * SECOND_NS)

    def _run(self) -> None:
        self.run(lambda seconds: self._world.wait(self._stop, seconds * SECOND_NS))
        self._world.set(self._ended)


class SimStorm(RestartStorm):
    """Kills and restarts processes many times."""

    mechanism = f"{MECHANISM}, many times"

    def make(self, node: str, up_s: float, seed: str) -> Storm:
        """See `RestartStorm`."""
        return _SimStorm(simulated(self.env).world, self.system, node, up_s, seed, self.down)


class _SimHog(Helper):
    """Uses up the memory of a simulated machine once it has a limit."""

    def install(self, node: str) -> None:
        """Nothing to install."""

    def start(self, node: str, *words: str) -> None:
        """Start to wait for a limit."""
        simulated(self._env).awake(node).hog_mib = 0

    def stop(self, node: str) -> Mapping[str, Any]:
        """Stop it; return how much memory it took."""
        machine = simulated(self._env).awake(node)
        taken_mib, machine.hog_mib = machine.hog_mib, None
        return {} if taken_mib is None else {"hog_mib": taken_mib}


class SimOom(AlwaysAvailable, Oom):
    """Kills the process when the machine is out of memory."""

    mechanism = "a process that exhausts the node's memory"

    def __init__(self, env: Environment, system: System, options: OomOptions) -> None:
        super().__init__(env, system, options)
        self._hog = _SimHog(env, "hog", "")
