"""Restart storms and out-of-memory kills in the simulation, which has no threads or helpers."""

from collections.abc import Mapping
from typing import Any

from labrys.control.environments.base import Environment
from labrys.control.nemesis.down import DownNodes
from labrys.control.nemesis.faults.oom import Oom, OomOptions
from labrys.control.nemesis.faults.restart_storm import RestartStorm, Storm
from labrys.control.nemesis.helper import Helper
from labrys.control.sim.base_environment import simulated
from labrys.control.sim.simulator import SECOND_NS, Signal, World
from labrys.control.systems.base import System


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

    def make(self, node: str, up_s: float, seed: str) -> Storm:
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


class SimOom(Oom):
    """Kills the process when the machine is out of memory."""

    def __init__(self, env: Environment, system: System, options: OomOptions) -> None:
        super().__init__(env, system, options)
        self._hog = _SimHog(env, "hog", "")
