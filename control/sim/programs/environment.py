"""The simulated environment for programs of the user."""

import hashlib
import shlex
import shutil
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import ExitStack
from datetime import datetime
from functools import cached_property
from pathlib import Path
from typing import Any, ClassVar, Final

from labrys.checkers.logs.marks import NO_CONTACT, TOO_EARLY
from labrys.control.environments.base import Output, output
from labrys.control.environments.node_variables import for_node
from labrys.control.environments.scripts import run_script
from labrys.control.environments.supervisor import Launch, Origin
from labrys.control.environments.view.folders import Folders, gathered
from labrys.control.environments.view.view import View, with_remark
from labrys.control.errors import ClusterError
from labrys.control.nemesis.events.events import REQUEST
from labrys.control.nemesis.events.watches import Watch
from labrys.control.sim.base_environment import BaseEnvironment, nodes_by_host
from labrys.control.sim.kernel.tcp import CLIENTS, OwnNetwork
from labrys.control.sim.network import BaseNetwork
from labrys.control.sim.programs import scripts
from labrys.control.sim.programs.clients import PROGRAM, ClientMachine
from labrys.control.sim.programs.guest_choice import Guests
from labrys.control.sim.programs.imports import imported_by
from labrys.control.sim.programs.machine import OwnMachine
from labrys.control.sim.programs.variables import asked_for, named_by, packages_that_read_variables
from labrys.control.sim.programs.watches import watches
from labrys.control.sim.programs.zygote import PLACE, SYSTEM, lent_zygote, one_core
from labrys.control.sim.request_watch import SimRequestWatch
from labrys.control.sim.simulator import World
from labrys.control.sim.supervisor import SimSupervisor
from labrys.control.systems.base import KeepsData, System
from labrys.control.systems.clients.command_client import first_command
from labrys.control.systems.install import packages
from labrys.control.systems.install.checksums import file_hash
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.user_code.fault_limits import needs_installed_program

_ONLY_FILES: Final = (
    "with --env sim, a script can use its node's files, but not the network or the node's processes"
)


class OwnEnvironment(BaseEnvironment[OwnMachine]):
    """Simulated machines that run programs of the user."""

    _machine_class: ClassVar[type[OwnMachine]] = OwnMachine
    name_for_clients = BaseEnvironment.name
    """The environment that the system believes to be in when it talks to the nodes."""

    def __init__(
        self,
        world: World,
        nodes: tuple[str, ...],
        started_at: datetime,
        system_folder: Path,
        guests: Guests | None = None,
        _start: Callable[[OwnMachine, Launch], None] | None = None,
        net: BaseNetwork | None = None,
        addresses: Mapping[str, str] | None = None,
    ) -> None:
        """`system_folder` has the user's file. Raises MachineError if this machine lacks
        something.

        Nodes whose messages labrys carries have their own way to `_start`, and their own `net`
        for faults to act on. `addresses` has those of the nodes, of the clients, and of other
        machines, at which no fault aims.
        """
        usual = {node: host for host, node in nodes_by_host(nodes).items()} | {
            CLIENTS: "10.0.0.254"
        }
        hosts = {**(addresses or usual)}
        others = [name for name in hosts if name not in usual]
        # Where machines share an address, the network knows it by the name of a node among them.
        self.tcp = network = OwnNetwork(world, {hosts[name]: name for name in (*others, *usual)})
        network.outsiders = frozenset({CLIENTS, *others})
        self.client_ports: dict[str, int] = {}
        """By node: the port for clients, if it is not that of the system."""
        self.checksum = ""
        """Of all files on the nodes when they start."""
        self.client_checksum = ""
        """Of the files that a `client_command` names."""
        self._contacts_before = -1
        self._was_ignored = False
        """Whether the clients did without the nodes during the whole main phase."""
        self.client_log: Path | None = None
        self.left = ExitStack()
        """What `destroy` has to remove."""
        self.left.enter_context(one_core())
        self.zygote = zygote = self.left.enter_context(lent_zygote())
        self._system_folder = system_folder.absolute()
        self.folders: list[Callable[[], Folders]] = [lambda: Folders((self._system_folder,))]
        """Each system adds what it needs of the view."""
        super().__init__(
            world,
            nodes,
            started_at,
            net or network,
            lambda node: self._machine_class(world, network, node, hosts, zygote),
        )
        self.clients = ClientMachine(world, network, CLIENTS, hosts, zygote)
        self._others = {
            name: self._machine_class(world, network, name, hosts, zygote) for name in others
        }
        network.connect([*self._others.values(), *self.machines.values(), self.clients])
        for machine in self.all_machines():
            machine.view = lambda: self.view
        self.guests = guests or Guests()
        self.supervisor = SimSupervisor(self, _start or self.guests.start)

    @cached_property
    def view(self) -> View:
        """The files that scripts and programs see. Raises MachineError."""
        zygote, aliases = self.zygote, {SYSTEM: self._system_folder}
        view = View(zygote.keeper, gathered(self.folders), {PLACE: zygote.root}, aliases)
        self.left.callback(zygote.keeper.leave)
        return view

    def begin(self, modules: Sequence[str], system_file: Path | None = None) -> None:
        """Let programs start, once they are installed. What they and the clients import, and
        `modules`, is imported before."""
        homes = [machine.home for machine in self.machines.values()]
        self.checksum = _checksum(homes)
        files = [path for home in homes for path in home.rglob("*.py")]
        files += [] if system_file is None else [system_file, Path(PROGRAM)]
        later = packages_that_read_variables(system_file) if system_file else set()
        imported = {name for name in imported_by(files) if name.partition(".")[0] not in later}
        self.zygote.begin({*modules, *imported})

    def start_clients(self, system: ProcessSystem) -> None:
        """Start the program of the clients. Raises MachineError."""
        if not system._has_client_command():
            self.guests.start_clients(self.clients, PROGRAM)
            return
        command, files = first_command(system), system._labrys_client_files()
        self.guests.start_with_children(self.clients, PROGRAM, command, named_by(command, files))
        self.client_log = system._labrys_client_log
        self.client_checksum = " ".join(map(file_hash, files))

    def _variables(self, name: str | None) -> dict[str, str]:
        """Answer the clients' program when it reads `os.environ`."""
        return asked_for(name)

    def _package_cache(self) -> str:
        """Answer it when it asks for a package."""
        return str(packages.cache().absolute())

    def begin_set_up(self) -> None:
        if self.guests.native is not None:
            self.guests.native.withhold_delays()

    def begin_main_phase(self) -> None:
        if self.guests.native is not None:
            self.guests.native.begin_delays()
        self._contacts_before = self.clients.contacts()

    def end_main_phase(self) -> None:
        self._was_ignored = self.clients.contacts() == self._contacts_before

    def all_machines(self) -> list[OwnMachine]:
        return [*self.machines.values(), *self._others.values(), self.clients]

    def home(self, node: str) -> str:
        return f"{PLACE}/{node}"

    def log_dir(self, node: str) -> str:
        """See `Environment`: it lies outside the home, so that no fault reaches it."""
        return f"{PLACE}/{self.machines[node].logs.name}"

    def python(self, node: str) -> str:
        """See `Environment`: the interpreter that runs labrys."""
        return sys.executable

    def run(self, node: str, script: str, *, timeout_s: float = 10.0) -> Output:
        """Run a script in real time, in the home of the node.

        It cannot reach a simulated program, and must not look for one on the real network. So only
        scripts of `install` have that network, unless they name the address of a node.
        """
        names_node = any(host in script for host in self._hosts.values())
        has_network = not (self.checksum or names_node or scripts.are_all_offline.is_set())
        before = scripts.command_before(self.view, has_network=has_network)
        ended = run_script(self._at_home(node, script), timeout_s, before, for_node(script))
        limits = "" if has_network else f" ({_ONLY_FILES})"
        done = output(node, script, timeout_s, ended)
        return with_remark(done, lambda said: self.view.remark_on(said) or limits)

    def _at_home(self, node: str, script: str) -> str:
        """Let a script start in the node's home, even if an earlier script has removed it."""
        home = shlex.quote(self.home(node))
        return f"[ -d {home} ] || mkdir {home}; cd {home} || exit; {script}"

    def _serve_fault(self, method: str, /, *args: Any, **more: Any) -> Any:
        """Carry out `run`, `upload` or `pid` for a user's fault. Raises ClusterError."""
        if self.supervisor.origin is not Origin.INSTALLED:
            raise ClusterError(needs_installed_program(method))
        if method == "pid":
            raise ClusterError(
                "it calls pid(), but simulated processes are not real ones; use --env netns or "
                "docker"
            )
        return getattr(self, method)(*args, **more)

    def flush_files(self, node: str) -> None:
        """Make the files of a node durable."""
        self.machines[node].files.flush_all()

    def watches(self, system: System) -> dict[str, Watch]:
        """Return a watch for each event of the programs, and for requests."""
        of_programs = watches(self.world, self.machines, has_data=isinstance(system, KeepsData))
        return of_programs | {REQUEST: SimRequestWatch(self.world, system)}

    def upload(self, node: str, files: Mapping[str, bytes]) -> None:
        """See `Environment`. Raises ClusterError for a path that leads out of the run's files."""
        machine = self.machines[node]
        for name, content in files.items():
            if (path := machine.followed(machine.home / name)) is None:
                raise ClusterError(
                    f"{node}: cannot upload {name}: it links to a file outside the run; remove "
                    "the link first"
                )
            machine.files.upload({str(path): content})
            path.chmod(0o755)  # as in every environment, since it may be a program

    def collect_logs(self, node: str, into: Path) -> None:
        """Write the output of the program, and copy the files of `log_dir`."""
        if node == self.nodes[0] and self.guests.native is not None:
            for line in self.guests.native.notes_of(self.clients):
                self.machines[node].write_text(line)
        if node == self.nodes[0] and self.client_log is not None:
            self._write_log(self.clients, self.client_log)
        if habit := next(self.machines[node].unflushed.habits(), None):
            self.machines[node].write_text(f"{TOO_EARLY} {habit}")
        if node == self.nodes[0] and self._was_ignored:
            self.machines[node].write_text(NO_CONTACT)
        _copy_logs(self.machines[node], into)
        super().collect_logs(node, into)

    def destroy(self) -> None:
        """End the simulation, and remove all files."""
        for machine in self.all_machines():
            machine.kill()
        self.left.close()
        super().destroy()
        if self.guests.native is not None:
            self.guests.native.end()


def _copy_logs(machine: OwnMachine, into: Path) -> None:
    """Copy the files of `log_dir`, and the files of the run that it has links to."""
    into.mkdir(parents=True, exist_ok=True)
    for path in machine.logs.rglob("*"):
        if (real := machine.followed(path)) is not None and real.is_file():
            copy = into / path.relative_to(machine.logs)
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(real, copy)


def _checksum(folders: Iterable[Path]) -> str:
    found = hashlib.sha256()
    for folder in folders:
        for path in sorted(each for each in folder.rglob("*") if each.is_file()):
            found.update(f"{path.relative_to(folder)}\n".encode())
            with path.open("rb", buffering=0) as file:
                hashlib.file_digest(file, lambda: found)
    return found.hexdigest()[:16]
