"""The user's system, with nodes on simulated machines."""

import inspect
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any, ClassVar, Final

from labrys.control.environments.supervisor import Origin
from labrys.control.sim.programs.clients import MODULES, RemoteClient
from labrys.control.sim.programs.environment import OwnEnvironment
from labrys.control.sim.programs.from_host import table_of
from labrys.control.sim.programs.remote_fault import RemoteFault
from labrys.control.sim.programs.zygote import SYSTEM
from labrys.control.systems.clients.asking import asking_methods
from labrys.control.systems.process_system import Access, ProcessSystem
from labrys.control.systems.registry import find_system
from labrys.control.systems.roles.stack import Stack, as_written, parts_of
from labrys.control.systems.user_code import hanging
from labrys.control.systems.user_code.file_names import is_file, split
from labrys.control.systems.user_code.own_file import CAPABILITIES

_PAUSE_MAX_S: Final = 0.5


def simulated_system(name: str, _found: type[ProcessSystem] | None = None) -> type[ProcessSystem]:
    """Return a built-in system, `FILE.py` or `FILE.py:CLASS` as a class with simulated nodes."""
    found = _found or find_system(name)
    path, inside = split(name)
    source = f"{SYSTEM}/{Path(path).name}" + (f":{inside}" if inside else "")
    facts = _asking_remotely(found, "call_system")
    # These classes come before the user's, so their names are mangled and hide none of its own.
    facts["_Simulated__is_built_in"] = not is_file(name)
    facts["_WithSimulatedClients__source"] = source if is_file(name) else name
    facts["_WithSimulatedClients__file"] = system_file(name)
    facts["_has_client_command"] = found._has_client_command
    if issubclass(found, Stack):
        facts["classes"] = {role: _simulated_role(found, role) for role in found.classes}
    return type(found.__name__, (_WithSimulatedClients, found), facts)


def _simulated_role(stack: type[Stack], role: str) -> type[ProcessSystem]:
    own = stack.classes[role]
    facts = {"_Simulated__is_built_in": isinstance(stack.roles[role].system, str)}
    return type(own.__name__, (_Simulated, own), facts | _asking_remotely(own, "_call_role", role))


def _asking_remotely(system: type[ProcessSystem], *callee: str) -> dict[str, Any]:
    """Return the methods that talk to nodes, as calls of a function of the clients' program."""
    asking = asking_methods(system, Stack, ProcessSystem, *CAPABILITIES)
    return {name: _remote(*callee, name) for name in asking if hasattr(system, name)}


def system_file(name: str) -> Path:
    """Return the file that defines a system."""
    return Path(split(name)[0] if is_file(name) else inspect.getfile(find_system(name)))


def _remote(function: str, *first: str) -> Callable[..., Any]:
    def call(self: "_Simulated", *args: Any, **more: Any) -> Any:
        if "give_up" in more:  # it cannot be sent, and waiting takes no real time
            more["give_up"] = bool
        if self.damaged:
            self.env.clients.call("_set_damaged", sorted(self.damaged))
        if (method := first[-1]) not in hanging.METHODS:
            return self.env.clients.call(function, *first, *args, **more)
        within_s = hanging.limit_s(method, self.healthy_within_s)
        late = hanging.hanging(method, within_s)
        return self.env.clients.call_within(within_s, function, (*first, *args), more, late)

    return call


class _Simulated(ProcessSystem):
    """A system, or one of its roles, on simulated machines."""

    env: OwnEnvironment
    __is_built_in: ClassVar[bool]

    def _end_set_up(self) -> None:
        super()._end_set_up()
        if self.__is_built_in:
            # As on real nodes. Consul and PySyncObj do not flush their first files, and every test
            # with a power failure would find only that.
            for node in self.nodes:
                self.env.flush_files(node)

    def _labrys_pause_s(self, waited_s: float) -> float:
        """Ask less often as the wait grows: here waiting is free, and asking is not."""
        return max(super()._labrys_pause_s(waited_s), min(waited_s / 5, _PAUSE_MAX_S))


class _WithSimulatedClients(_Simulated):
    """A system whose clients run in a simulated program of their own."""

    __source: ClassVar[str]
    """The name of the system for the clients' program."""
    __file: ClassVar[Path]
    """The user's file, as labrys sees it."""

    def __init__(self, env: OwnEnvironment, **settings: Any) -> None:
        super().__init__(env, **settings)
        self.__settings = settings

    def start_all(self) -> None:
        """Start all nodes, and at first the clients' program."""
        if self.env.clients.process is None:
            self.__start_clients()
        super().start_all()

    def __start_clients(self) -> None:
        built_in = () if is_file(self.__source) else (find_system(self.__source).__module__,)
        for part in parts_of(self) if self.env.supervisor.origin is Origin.INSTALLED else ():
            if command := part.start_command(part.nodes[0]):  # once, not for each node
                self.env.guests.assert_can_start(command)
        self.env.begin_set_up()
        self.env.begin((*MODULES, *built_in), self.__file)
        self.env.clients.system = self
        self.env.start_clients(as_written(self))
        homes = {node: self.home(node) for node in self.nodes}
        hosts = self.env.clients.hosts
        place = self.env.name_for_clients, self.env.client_ports, table_of(os.environ)
        self.env.clients.call("set_up", self.__source, hosts, homes, self.__settings, *place)

    def _end_set_up(self) -> None:
        super()._end_set_up()
        self.env.begin_main_phase()

    def _fault_in_clients(self, kind: str) -> RemoteFault:
        return RemoteFault(self.env.clients, kind)

    def client(self, node: str, access: Access) -> RemoteClient:
        """Return a client on the machine of the clients."""
        client = RemoteClient(self.env.clients, node, access)
        if self._has_client_command():  # what a `Messenger` has besides methods
            vars(client).update(node=node, nodes=as_written(self).nodes)
        return client
