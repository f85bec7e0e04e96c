"""The user's system, with nodes on simulated machines."""

from collections.abc import Callable
from pathlib import Path
from typing import Any, ClassVar

from labrys.control.sim.own.clients import MODULES, PROGRAM, RemoteClient
from labrys.control.sim.own.environment import OwnEnvironment
from labrys.control.sim.own.zygote import SYSTEM
from labrys.control.systems._asking import asking_methods
from labrys.control.systems.file_names import split
from labrys.control.systems.own_file import CAPABILITIES
from labrys.control.systems.process_system import Access, ProcessSystem
from labrys.control.systems.registry import find_system


def simulated_system(name: str) -> type[ProcessSystem]:
    """Return the system `FILE.py` or `FILE.py:CLASS` as a class whose nodes are simulated."""
    found = find_system(name)
    path, inside = split(name)
    source = f"{SYSTEM}/{Path(path).name}" + (f":{inside}" if inside else "")
    asking = asking_methods(ProcessSystem, *CAPABILITIES)
    remote = {name: _remote(name) for name in asking if hasattr(found, name)}
    facts = {"source": source, "file": Path(path)}
    return type(found.__name__, (_WithSimulatedClients, found), {**facts, **remote})


def _remote(name: str) -> Callable[..., Any]:
    def call(self: "_WithSimulatedClients", *args: Any, **more: Any) -> Any:
        if "give_up" in more:  # it cannot be sent, and waiting takes no real time
            more["give_up"] = bool
        return self.env.clients.call("call_system", name, *args, **more)

    return call


class _WithSimulatedClients(ProcessSystem):
    """A system whose clients run in a simulated program of their own."""

    env: OwnEnvironment
    source: ClassVar[str]
    """The name of the system for the clients' program."""
    file: ClassVar[Path]
    """The user's file, as labrys sees it."""

    def __init__(self, env: OwnEnvironment, **settings: Any) -> None:
        super().__init__(env, **settings)
        self._settings = settings

    def start_all(self) -> None:
        """Start all nodes, and at first the clients' program."""
        if self.env.clients.process is None:
            self._start_clients()
        super().start_all()

    def _start_clients(self) -> None:
        self.env.begin(MODULES, self.file)
        self.env.clients.system = self
        self.env.clients.start([PROGRAM], {})
        homes = {node: self.home(node) for node in self.nodes}
        hosts = self.env.clients.hosts
        self.env.clients.call("set_up", self.source, hosts, homes, self._settings)

    def client(self, node: str, access: Access) -> RemoteClient:
        """Return a client on the machine of the clients."""
        return RemoteClient(self.env.clients, node, access)
