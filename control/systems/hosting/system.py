"""The class of a system whose marked client runs inside the nodes."""

import json
from collections.abc import Mapping, Sequence
from functools import cache
from typing import Any, ClassVar, Final

from labrys.control.environments.backends import backend_of
from labrys.control.errors import UsageError
from labrys.control.systems.clients.promises import clients_of
from labrys.control.systems.hosting.eligible import can_host
from labrys.control.systems.hosting.proxy import Proxy
from labrys.control.systems.process_system import Access, ProcessSystem
from labrys.control.systems.roles.role import roles_of
from labrys.control.systems.roles.serving import serving_role
from labrys.control.systems.roles.stack import classes_of
from labrys.control.systems.user_code.own_fault import Fault, name_of
from labrys.workloads.promises.marks import marks_of

_PROGRAM: Final = f"{__package__}.node"
_PROCESSES_MAX: Final = 16
_ADMIN_TIMEOUT_S: Final = 2.0


class Hosted(ProcessSystem):
    """Comes before the user's class, so its own names are mangled or begin with `_hosted`."""

    _hosted_name: ClassVar[str]
    """The value of `--system`."""
    _hosted_processes: ClassVar[int]
    """The number of processes on each node. The first listens on `port`, the next on `port + 1`."""
    _hosted_methods: ClassVar[Sequence[str]]
    """The names of the client's marked methods."""

    def command(self, node: str) -> Sequence[str]:
        """Return the command of `node.py`."""
        env = getattr(self.env, "_whole", self.env)  # With roles, it has the nodes of all.
        parts: Mapping[str, ProcessSystem] = getattr(self.env, "_parts", {})
        settings = {
            "system": self._hosted_name,
            "node": node,
            "env": env.name,
            "hosts": {each: env.address(each) for each in env.nodes},
            "homes": {each: env.home(each) for each in env.nodes},
            "seed": self.seed,
            "bug": self.bug,
            "options": {
                (name if part is self else f"{role}.{name}"): value
                for role, part in (parts or {"": self}).items()
                for name, value in part.options.items()
                if value is not None
            },
        }
        return [self.python(node), "-m", _PROGRAM, json.dumps(settings)]

    def client(self, node: str, access: Access) -> Any:
        """Return a proxy for a client inside the node. The processes there take turns."""
        if backend_of(self.env.name).uses_given_containers:
            return super().client(node, access)
        number = next(self._labrys_client_numbers)
        return self._hosted_proxy(node, number, access.timeout_s, self._hosted_methods)

    def _hosted_client(self, node: str, access: Access) -> Any:
        """Return the user's client. Call it inside the node."""
        return super().client(node, access)

    def _hosted_proxy(
        self, node: str, number: int, timeout_s: float, methods: Sequence[str] = ()
    ) -> Proxy:
        def place() -> tuple[str, int]:
            host, port = self.endpoint(node)
            return host, port + number % self._hosted_processes

        return Proxy(place, timeout_s, methods)


class KillProcess(Fault):
    """Kills one of the processes of a node in the middle of a call; the others keep running."""

    system: Hosted

    def __init__(self, system: ProcessSystem) -> None:
        super().__init__(system)
        self._turn = 0
        self._victims: dict[str, tuple[int, int]] = {}
        """By node: the number of the process, and its pid."""

    def apply(self, node: str) -> None:
        """Tell the next process to die during one of its next calls."""
        self._turn += 1
        seed = f"{self.system.seed}/{self._turn}"
        self._victims[node] = self._turn, self._doom(node, self._turn, seed)

    def evidence(self, node: str) -> Any:
        """Spare the process if it still lives, and otherwise say that it was replaced."""
        if node not in self._victims:
            return None
        number, pid = self._victims.pop(node)
        return None if self._doom(node, number, None) == pid else "a process was killed"

    def undo(self, node: str) -> None:
        """Do nothing: the node replaces the process at once."""

    def _doom(self, node: str, number: int, seed: str | None) -> int:
        hosting = node if node in self.system.nodes else self.system.nodes[0]
        proxy = self.system._hosted_proxy(hosting, number, _ADMIN_TIMEOUT_S)
        try:
            return proxy.doom(seed)
        finally:
            proxy.disconnect()


@cache
def with_hosting(system: type[ProcessSystem], name: str) -> type[ProcessSystem]:
    """Return the class, or a subclass that hosts its client. Raises UsageError."""
    roles = roles_of(system)
    role = roles[serving_role(system)] if roles else None
    is_given = role and (role.system or role.command or role.image or role.port or role.health_path)
    if is_given or not can_host(system):
        return system
    processes = getattr(system, "processes", 1)
    if type(processes) is not int or not 1 <= processes <= _PROCESSES_MAX:
        raise UsageError(
            f"{system.__name__}: processes must be a whole number from 1 to {_PROCESSES_MAX}, not "
            f"{processes!r:.100}"
        )
    facts = {"_hosted_name": name, "_hosted_processes": processes, "__module__": system.__module__}
    facts["_hosted_methods"] = sorted({it for each in clients_of(system) for it in marks_of(each)})
    return type(system.__name__, (Hosted, system), facts)


def host_of(system: type[ProcessSystem]) -> type[Hosted] | None:
    """Return the class of the nodes in which the client runs, if it runs in any."""
    serving = next(iter(classes_of(system).values()), system)
    return serving if issubclass(serving, Hosted) else None


def faults_of_host(system: type[ProcessSystem]) -> dict[str, type[Fault]]:
    """Return the faults that a system gets because its nodes have several processes."""
    host = host_of(system)
    return {name_of(KillProcess): KillProcess} if host and host._hosted_processes > 1 else {}
