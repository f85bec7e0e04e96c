"""The simulated environments whose nodes are containers: of a compose file, or of one image."""

import hashlib
from abc import abstractmethod
from collections.abc import Callable, Mapping, Sequence
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Any

from labrys.checkers.logs.marks import SET_UP
from labrys.control.environments.backends import COMPOSE, DOCKER
from labrys.control.environments.docker.containers.compose import service_of_entry
from labrys.control.environments.supervisor import Launch, Origin
from labrys.control.sim.base_environment import LOG
from labrys.control.sim.containers.container import ContainerMachine
from labrys.control.sim.containers.layer import places_of
from labrys.control.sim.containers.start_up import StartUp, logged
from labrys.control.sim.kernel.tcp import CLIENTS
from labrys.control.sim.native.guest import NativeGuest
from labrys.control.sim.programs.environment import OwnEnvironment
from labrys.control.sim.programs.guest_choice import Guests
from labrys.control.sim.simulator import World
from labrys.control.spec.compose import docker_options
from labrys.control.spec.compose.mounts import Volume
from labrys.control.spec.compose.project import Project
from labrys.control.spec.compose.service import Service
from labrys.control.spec.compose.systems import VOLUMES


class ContainersEnvironment(OwnEnvironment):
    """What both have in common. They are the `Surroundings` of their containers."""

    _machine_class = ContainerMachine
    _origin: Origin

    def __init__(
        self,
        addresses: Mapping[str, str] | None,
        world: World,
        nodes: tuple[str, ...],
        started_at: datetime,
        system_folder: Path,
        guests: Guests,
        say: Callable[[str], None],
    ) -> None:
        super().__init__(
            world, nodes, started_at, system_folder, guests, self._launch, addresses=addresses
        )
        assert isinstance(guests.native, NativeGuest), "containers need the native kernel"
        self._native = guests.native
        self._say = say
        self.supervisor.origin = self._origin
        self.gateway = self.clients.host
        every = {**self.machines, **self._others}
        self._containers = {n: m for n, m in every.items() if isinstance(m, ContainerMachine)}
        for machine in self._containers.values():
            machine.is_node = machine.name in nodes
            machine.on_exit = partial(self._tell_of_exit, machine)

    @abstractmethod
    def _launch(self, machine: Any, launch: Launch) -> None:
        """Start the container of a node, unless it is running."""

    @abstractmethod
    def addresses_of(self, asker: str, name: str) -> Sequence[str]:
        """See `Surroundings`."""

    @abstractmethod
    def name_at(self, asker: str, address: str) -> str | None:
        """See `Surroundings`."""

    def shares_volumes(self, machine: str) -> bool:
        return False

    def shares_network(self, machine: str) -> bool:
        return False

    def checksum_of_services(self) -> str:
        """Return what differs if a container had other settings or other mounted files."""
        found = hashlib.sha256()
        for service in self._services():
            found.update(repr((service.argv, service.environ, service.ids)).encode())
            for mount in service.mounts:  # without the paths of this machine
                content = [getattr(mount, name, None) for name in ("tree", "file", "options")]
                found.update(repr((mount.target, content)).encode())
        return found.hexdigest()[:16]

    def _contents(self) -> tuple[dict[str, str], list[Path]]:
        """Return the digests of the images, as the real environments do."""
        return {self._name_in_record(each): each.image.digest for each in self._services()}, []

    def _name_in_record(self, service: Service) -> str:
        return service.image.name

    def _services(self) -> list[Service]:
        return [each.service for each in self._containers.values() if each.is_created]

    def _tell_of_exit(self, machine: ContainerMachine) -> None:
        if machine.exit_code or machine.is_node:
            machine.on_exit = lambda: None
            told = (
                f"{machine.service.entry}: its container ended with exit code {machine.exit_code}"
            )
            for line in f"{told}{logged(machine)}".split("\n"):
                self._say(line)


class ComposeEnvironment(ContainersEnvironment):
    """The containers of a compose file. The first start of any node starts all of them."""

    _origin = Origin.GIVEN
    name_for_clients = COMPOSE.env

    def __init__(self, project: Project, ports: Mapping[str, int], *args: Any) -> None:
        """`ports` has the port for clients of each node for which the spec names one."""
        self._project, members = project, project.members
        addresses = {name: member.address for name, member in members.items()}
        super().__init__({**addresses, CLIENTS: project.gateway}, *args)
        self.client_ports = dict(ports)
        self._start_up = StartUp(self.world, project, self._containers, self._say)
        self._has_begun = self._is_up = False
        self.tcp.apart = {
            (one, other)
            for one in members
            for other in members
            if members[one].names.keys().isdisjoint(members[other].names) and one != other
        }
        self._rng = self.world.stream("name server")

    def provision(self) -> None:
        """Create the volumes and the files of all containers. Raises MachineError."""
        project, places = self._project, dict[str, Path]()
        for node in self.nodes:
            keys = [each.key for each in project.disks_of(node)]
            places |= places_of(keys, self._containers[node].volumes)
        mounts = (mount for each in project.members.values() for mount in each.service.mounts)
        others = [
            each.key for each in mounts if isinstance(each, Volume) and each.key not in places
        ]
        places |= places_of(others, self.zygote.root / VOLUMES)
        for name, member in project.members.items():
            self._containers[name].create(member.service, places, self, self._native)

    def _launch(self, machine: Any, launch: Launch) -> None:
        if self._is_up:
            machine.start_container()
        elif not self._has_begun:
            self._has_begun = True
            for node in self.nodes:
                self.supervisor.note_during(node, SET_UP, goes_on=True)
            self._start_up.run()
            self._is_up = True

    def addresses_of(self, asker: str, name: str) -> Sequence[str]:
        """See `Surroundings`. As in Docker, only running containers count, in a random order."""
        name = self._project.members[asker].links.get(name, name).lower()
        found = [
            address for address, names in self._neighbours(asker) if name in map(str.lower, names)
        ]
        self._rng.shuffle(found)
        return found

    def name_at(self, asker: str, address: str) -> str | None:
        """See `Surroundings`. It is the name of the container, followed by that of the network."""
        found = (names for at, names in self._neighbours(asker) if at == address)
        return next((_full_name(names) for names in found), None)

    def _neighbours(self, asker: str) -> list[tuple[str, list[str]]]:
        """Return the address and the names of each running container that a machine can find."""
        networks, found = self._project.members[asker].names, []
        for name, member in self._project.members.items():
            names = [each for network in networks for each in member.names.get(network, ())]
            if names and self._containers[name].process is not None:
                found.append((member.address, names))
        return found

    def _name_in_record(self, service: Service) -> str:
        return service_of_entry(service.entry)

    def shares_volumes(self, machine: str) -> bool:
        mounts = self._project.members[machine].service.mounts
        return any(len(self._project.users_of(m)) > 1 for m in mounts if isinstance(m, Volume))

    def shares_network(self, machine: str) -> bool:
        return self._containers[machine].host in self.tcp.sharing

    def collect_logs(self, node: str, into: Path) -> None:
        """See `OwnEnvironment`. The logs of the other services come with that of the first node."""
        super().collect_logs(node, into)
        if node == self.nodes[0]:
            for name, machine in self._others.items():
                (folder := into.parent.with_name("services") / name).mkdir(
                    parents=True, exist_ok=True
                )
                self._write_log(machine, folder / LOG)
            self._start_up.assert_no_late_job()


def _full_name(names: Sequence[str]) -> str:
    """Return CONTAINER.NETWORK among the names that `one_each` gives, after that of the service."""
    container = names[1] if len(names) > 1 else names[0]
    return next((name for name in names if name.startswith(f"{container}.")), container)


class ImageEnvironment(ContainersEnvironment):
    """The containers of a system with an `image`, which are created at their first start."""

    _origin = Origin.IMAGE
    name_for_clients = DOCKER.env

    def _launch(self, machine: Any, launch: Launch) -> None:
        if not machine.is_created:
            self._create(machine, launch)
        machine.start_container()

    def _create(self, machine: ContainerMachine, launch: Launch) -> None:
        """Its `data_dir` is a volume. So is its home, which has to outlast a kill as in Docker."""
        home, data_dir = machine.inside, launch.data_dir
        folders = [home, *([data_dir] if data_dir and data_dir != machine.data_dir else [])]
        service = docker_options.service_for(machine.name, launch.options, launch.argv, folders)
        volumes = [each for each in service.mounts if isinstance(each, Volume)]
        is_disk = {each.key: each.target != home or data_dir == home for each in volumes}
        places = dict(places_of([key for key in is_disk if is_disk[key]], machine.volumes))
        places |= {key: machine.temporary for key in is_disk if not is_disk[key]}
        machine.create(service, places, self, self._native)

    def addresses_of(self, asker: str, name: str) -> Sequence[str]:
        """See `Surroundings`. The nodes keep their names while their programs are down."""
        return [self.address(name)] if name in self.nodes else []

    def name_at(self, asker: str, address: str) -> str | None:
        return next((node for node in self.nodes if self.address(node) == address), None)
