"""The backend of a run whose nodes are simulated programs of the user; see `run.stage`."""

from collections import Counter
from collections.abc import Callable
from pathlib import Path

from labrys.control.nemesis.nemesis import build_packages
from labrys.control.sim.base_stage import BaseStage
from labrys.control.sim.faults.registry import SIM_FAULTS
from labrys.control.sim.own.environment import OwnEnvironment
from labrys.control.sim.own.system import simulated_system
from labrys.control.spec.spec import Spec
from labrys.control.systems.file_names import split
from labrys.reaching import REACHED


class OwnStage(BaseStage):
    """Simulated Python programs."""

    def __init__(self, spec: Spec, say: Callable[[str], None]) -> None:
        """Create and enter it in the same greenlet."""
        super().__init__(spec, say)
        folder = Path(split(spec.system)[0]).parent
        self.env = self._env = OwnEnvironment(self.world, spec.node_names, self.started_at, folder)
        self.system = simulated_system(spec.system)(
            self.env, seed=self.world.seed, bug=spec.bug, options=spec.system_options
        )
        self.packages = build_packages(spec.fault_options, self.env, self.system, SIM_FAULTS)

    def probes(self) -> dict[str, int]:
        """See `Stage`: the states that the program named with `labrys.reached`."""
        logs = (machine.log for machine in self._env.machines.values())
        found = (REACHED.search(line) for log in logs for _, line in log)
        return dict(Counter(state[1] for state in found if state is not None))

    def versions(self) -> dict[str, str]:
        """See `Stage`."""
        return {"files of the program": self._env.checksum}
