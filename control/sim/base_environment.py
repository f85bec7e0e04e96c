"""The simulated environment: machines in memory, with a network between them."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, Final, Generic, TypeVar

from labrys.control.environments.base import Environment, Output
from labrys.control.errors import ClusterError
from labrys.control.nemesis.events import events
from labrys.control.nemesis.events.watches import AckWatch, LogWatch, Watch
from labrys.control.sim.base_machine import BaseMachine
from labrys.control.sim.clock import EPOCH_MS
from labrys.control.sim.network import BaseNetwork
from labrys.control.sim.request_watch import SimRequestWatch
from labrys.control.sim.simulator import World
from labrys.control.systems.base import System

LOG: Final = "log"
"""The name of a node's log file."""
_MachineT = TypeVar("_MachineT", bound=BaseMachine[Any])


def nodes_by_host(nodes: Iterable[str]) -> dict[str, str]:
    """Return the names of nodes by their simulated addresses."""
    return {f"10.0.0.{place}": node for place, node in enumerate(nodes, start=1)}


class BaseEnvironment(ABC, Generic[_MachineT]):
    """Simulated nodes, whatever they run. Implements `Environment`."""

    name = "sim"

    def __init__(
        self,
        world: World,
        nodes: tuple[str, ...],
        started_at: datetime,
        network: BaseNetwork,
        make_machine: Callable[[str], _MachineT],
    ) -> None:
        self.world = world
        self.nodes = nodes
        self.network = network
        self.machines = {node: make_machine(node) for node in nodes}
        self.started_at = started_at
        self._hosts = {node: host for host, node in network.nodes.items()}

    def watches(self, system: System) -> dict[str, Watch]:
        """Return a watch for each event that can be seen on these nodes."""
        requests = SimRequestWatch(self.world, system)
        return {
            events.ACK: AckWatch(system),
            events.LOG: LogWatch(self, system),
            events.REQUEST: requests,
        }

    def all_machines(self) -> list[_MachineT]:
        """Return the machines of the nodes, and any others."""
        return [*self.machines.values()]

    def awake(self, node: str) -> _MachineT:
        """Return the machine of a node; raises ClusterError if it is frozen."""
        machine = self.machines[node]
        if machine.is_frozen:
            raise ClusterError(f"{node}: frozen; nothing can be done on it until it is thawed")
        return machine

    def require(self, needs: frozenset[str]) -> None:
        """See `Environment`: a simulated machine supports every fault."""

    def provision(self) -> None:
        """Nothing to do: machines in memory need no start."""

    def address(self, node: str) -> str:
        return self._hosts[node]

    @abstractmethod
    def home(self, node: str) -> str:
        """See `Environment`."""

    @abstractmethod
    def log_dir(self, node: str) -> str:
        """See `Environment`."""

    @abstractmethod
    def python(self, node: str) -> str:
        """See `Environment`."""

    @abstractmethod
    def run(self, node: str, script: str, *, timeout_s: float = 10.0) -> Output:
        """See `Environment`."""

    @abstractmethod
    def upload(self, node: str, files: Mapping[str, bytes]) -> None:
        """See `Environment`."""

    def freeze(self, node: str) -> int:
        return self.machines[node].freeze()

    def thaw(self, node: str) -> bool:
        return self.machines[node].thaw()

    def limit_cpu(self, node: str, share: float | None) -> int:
        return self.awake(node).limit_cpu(share)

    def limit_memory(self, node: str, room_bytes: int | None) -> int:
        return self.awake(node).limit_memory(room_bytes)

    def collect_logs(self, node: str, into: Path) -> None:
        """Write the log, with the wall clock times of this run."""
        self._write_log(self.machines[node], into / LOG)

    def _write_log(self, machine: BaseMachine[Any], path: Path) -> None:
        with path.open("w") as file:
            file.writelines(f"{line}\n" for line in self.log_lines(machine))

    def log_lines(self, machine: BaseMachine[Any]) -> Iterator[str]:
        for at_ms, text in machine.log:
            yield self.line_start(at_ms - EPOCH_MS) + text

    def line_start(self, elapsed_ms: int) -> str:
        """Return the timestamp with which a stored line of this moment begins."""
        at = self.started_at + timedelta(milliseconds=elapsed_ms)
        return f"{at.isoformat(timespec='milliseconds').replace('+00:00', 'Z')} "

    def destroy(self) -> None:
        """End the simulation."""
        self.world.end()


def simulated(env: Environment) -> BaseEnvironment[BaseMachine[Any]]:
    """Return `env`, which must be simulated; for the nodes of a role, that of all."""
    env = getattr(env, "_whole", env)
    assert isinstance(env, BaseEnvironment), f"{env} is not simulated"
    return env
