"""The user's system, with nodes on simulated machines."""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, ClassVar

from labrys.checkers.run.logs import ENDED, STARTED
from labrys.control.environments.process import State
from labrys.control.errors import UsageError
from labrys.control.sim.own.clients import MODULES, PROGRAM, RemoteClient
from labrys.control.sim.own.environment import OwnEnvironment
from labrys.control.sim.own.zygote import SYSTEM
from labrys.control.sim.simulator import SECOND_NS
from labrys.control.systems._asking import asking_methods
from labrys.control.systems.base import KeepsData
from labrys.control.systems.file_names import split
from labrys.control.systems.own_file import CAPABILITIES
from labrys.control.systems.process_system import TOLD_LINES, Access, ProcessSystem
from labrys.control.systems.registry import find_system


def simulated_system(name: str) -> type[ProcessSystem]:
    """Return the system `FILE.py` or `FILE.py:CLASS` as a class whose nodes are simulated."""
    found = find_system(name)
    path, inside = split(name)
    source = f"{SYSTEM}/{Path(path).name}" + (f":{inside}" if inside else "")
    asking = asking_methods(ProcessSystem, *CAPABILITIES)
    remote = {name: _remote(name) for name in asking if hasattr(found, name)}
    facts = {"source": source, "file": Path(path)}
    return type(found.__name__, (_OnSimulatedMachines, found), {**facts, **remote})


def _remote(name: str) -> Callable[..., Any]:
    def call(self: "_OnSimulatedMachines", *args: Any, **more: Any) -> Any:
        if "give_up" in more:  # it cannot be sent, and waiting takes no real time
            more["give_up"] = bool
        return self.env.clients.call("call_system", name, *args, **more)

    return call


class _OnSimulatedMachines(ProcessSystem):
    """What differs from real nodes."""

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

    def start(self, node: str) -> None:
        """Start the Python program on `node`."""
        words = self.start_command(node)
        environ = dict(self.environ.get(node, {}))
        if words[:1] == ["env"]:
            del words[0]
        while words and "=" in words[0]:
            name, _, environ[name] = words.pop(0).partition("=")
        self._assert_is_python(words)
        self.env.awake(node)
        machine = self.env.machines[node]
        if isinstance(self, KeepsData):
            machine.data_dir = self.data_dir(node)
        machine.start(words[1:], environ)
        self._starts[node] += 1

    def _assert_is_python(self, words: Sequence[str]) -> None:
        if not words or words[0] not in (self.python(""), "python3", "python"):
            program = Path(words[0]).name if words else "nothing"
            raise UsageError(
                f"--env sim: the start command begins with {program}; only Python programs can be "
                "simulated, started with self.python(node); test others with --env netns or docker"
            )

    def kill(self, node: str) -> None:
        """See `ProcessSystem`, as for all methods below."""
        self.env.awake(node).kill()

    def pause(self, node: str) -> None:
        self.env.awake(node).pause()

    def resume(self, node: str) -> None:
        self.env.awake(node).resume()

    def state(self, node: str) -> State:
        return self.env.machines[node].state

    def log_tail(self, node: str, lines: int) -> tuple[str, ...]:
        return self._own_lines(node, 0)[-lines:]

    def log_end(self, node: str) -> int:
        return len(self.env.machines[node].log)

    def log_since(self, node: str, end: int) -> tuple[str, ...]:
        return self._own_lines(node, end)[:TOLD_LINES]

    def _own_lines(self, node: str, start: int) -> tuple[str, ...]:
        lines = (text for _, text in self.env.machines[node].log[start:])
        return tuple(line for line in lines if line not in (STARTED, ENDED))

    def _note_end(self, node: str) -> None:
        """Nothing to do: the machine notes it."""

    def monotonic_s(self) -> float:
        return self.env.world.now_ns / SECOND_NS

    def sleep(self, seconds: float) -> None:
        self.env.world.sleep(seconds)
