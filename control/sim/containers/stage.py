"""The backend of a run whose nodes are simulated containers; see `run.stage`."""

from pathlib import Path

from labrys.control.errors import MachineError
from labrys.control.scenario.scenario import Scenario
from labrys.control.sim.containers import requirements
from labrys.control.sim.containers.environment import (
    ComposeEnvironment,
    ContainersEnvironment,
    ImageEnvironment,
)
from labrys.control.sim.programs.stage import OwnStage


class ContainersStage(OwnStage):
    """Simulated containers."""

    own_env: ContainersEnvironment

    def _environment(self, scenario: Scenario, system_folder: Path) -> ContainersEnvironment:
        if (reason := requirements.obstacle()) is not None:
            raise MachineError(f"--env sim: containers cannot be simulated here: {reason}")
        spec, project = scenario.spec, scenario.project
        args = self.world, spec.node_names, self.started_at, system_folder, self.guests, self._say
        if project is None:
            return ImageEnvironment(None, *args)
        return ComposeEnvironment(
            project, dict(zip(spec.node_names, spec.ports, strict=False)), *args
        )

    def versions(self) -> dict[str, str]:
        return super().versions() | {
            "settings and mounted files of the containers": self.own_env.checksum_of_services()
        }
