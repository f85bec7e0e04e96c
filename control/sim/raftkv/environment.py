"""The simulated environment for raftkv."""

from collections.abc import Mapping
from datetime import datetime

from labrys.control.environments.base import Output
from labrys.control.environments.supervisor import Launch
from labrys.control.errors import InternalError
from labrys.control.sim.base_environment import BaseEnvironment, nodes_by_host
from labrys.control.sim.raftkv.invariants.watch import InvariantWatch
from labrys.control.sim.raftkv.machine import Machine
from labrys.control.sim.raftkv.network import Network
from labrys.control.sim.simulator import World
from labrys.control.sim.supervisor import SimSupervisor
from labrys.node import cli


class SimEnvironment(BaseEnvironment[Machine]):
    """Simulated machines that run the engine of raftkv."""

    def __init__(
        self, world: World, nodes: tuple[str, ...], started_at: datetime, watch: InvariantWatch
    ) -> None:
        network = Network(world, nodes_by_host(nodes))
        super().__init__(
            world, nodes, started_at, network, lambda node: Machine(world, network, node, watch)
        )
        self.by_host = {host: self.machines[node] for host, node in network.nodes.items()}
        self.supervisor = SimSupervisor(self, _start_engine)

    def home(self, node: str) -> str:
        return "/labrys"

    def log_dir(self, node: str) -> str:
        return "/labrys/log"

    def python(self, node: str) -> str:
        return "python3"

    def run(self, node: str, script: str, *, timeout_s: float = 10.0) -> Output:
        """Only the node itself runs on a simulated machine."""
        raise InternalError(
            f"{node}: a simulated machine cannot run scripts: {script.strip()[:200]!r}"
        )

    def upload(self, node: str, files: Mapping[str, bytes]) -> None:
        """Nothing to do: the node runs in this process."""


def _start_engine(machine: Machine, launch: Launch) -> None:
    flags = launch.argv[launch.argv.index(cli.__name__) + 1 :]
    machine.start(cli.parse(flags))
