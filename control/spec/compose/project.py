"""The containers of a compose file, with their addresses, their names and their order."""

import itertools
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from ipaddress import IPv4Address, IPv4Network, ip_network
from pathlib import Path
from typing import Final

import msgspec

from labrys.control.environments.docker.containers import project as real_project
from labrys.control.environments.docker.containers.compose import Model, service_of_entry
from labrys.control.environments.docker.containers.discovery import ENTRY
from labrys.control.environments.docker.containers.isolation import SETTING
from labrys.control.environments.docker.containers.jobs import possible_jobs
from labrys.control.errors import UsageError
from labrys.control.spec.compose import contents
from labrys.control.spec.compose.mounts import (
    Folders,
    Overlay,
    Volume,
    bound_paths,
    hidden_folders,
    unescaped,
)
from labrys.control.spec.compose.service import Service, service_of
from labrys.control.spec.compose.supported import ignored, unsupported

INSTEAD: Final = "use --env docker to test real containers"
_USUAL_SUBNET: Final = IPv4Network("172.18.0.0/16")
_RESERVED: Final = ("clients", "system", "host", "imported", "sources", "locks", "volumes")
"""Names of files in the folder of a simulated run."""


class Need(msgspec.Struct, frozen=True):
    """An entry of `depends_on`."""

    machine: str
    condition: str
    is_required: bool


class Member(msgspec.Struct, frozen=True):
    """A container of a project."""

    service: Service
    address: str
    names: Mapping[str, Sequence[str]]
    """By each network that it is in: the names under which the others there find it."""
    links: Mapping[str, str]
    """Its own names for others, with their usual names."""
    needs: Sequence[Need]
    may_be_job: bool


class Project(msgspec.Struct, frozen=True):
    """All containers of a test."""

    members: Mapping[str, Member]
    """By the name of their machine, which for a node is its own name."""
    nodes: Sequence[str]
    gateway: str
    """The address of the clients."""
    ignored: Sequence[str] = ()
    """The settings that have no effect in the simulation."""

    def users_of(self, volume: Volume) -> list[str]:
        """Return the machines that mount a volume."""
        return [
            name
            for name, member in self.members.items()
            if any(isinstance(m, Volume) and m.key == volume.key for m in member.service.mounts)
        ]

    def disks_of(self, node: str) -> list[Volume]:
        """Return the volumes that faults of a node can hit: those that no other node has."""
        volumes = (m for m in self.members[node].service.mounts if isinstance(m, Volume))
        return [each for each in volumes if {*self.users_of(each)} & {*self.nodes} == {node}]

    def notes(self) -> Iterator[str]:
        """Yield a line for ignored settings, and for each place whose writes no fault can lose."""
        if self.ignored:
            yield f"the simulation ignores {', '.join(self.ignored)}"
        for node in self.nodes:
            for mount in self.members[node].service.mounts:
                if isinstance(mount, Volume) and mount not in self.disks_of(node):
                    yield (
                        f"nodes share {mount.key}, so disk faults and power failures do not affect "
                        "it"
                    )
                elif isinstance(mount, Overlay) and not mount.is_read_only:
                    yield (
                        f"{mount.source} is the project folder or is too large for a simulated "
                        "disk, so each container keeps its own changes to it, and faults never "
                        "lose those changes"
                    )


def project_of(model: Model, file: Path, nodes: Mapping[str, str]) -> Project:
    """Return the project of a model, whose images are built and exported if need be.

    `nodes` has the node of each entry that is one. Raises UsageError and MachineError.
    """
    _assert_supported(model, file, nodes)
    given = real_project.one_each(model, file.parent)["services"]
    entries = {key: service["labels"][ENTRY] for key, service in given.items()}
    machines = _machines(entries, nodes)
    owners = {key: _network_owner(given, key) for key in given}
    addresses, gateway = _addresses(model, {key: given[key] for key in sorted({*owners.values()})})
    jobs = possible_jobs(model, [*map(service_of_entry, nodes)])
    paths = (path for each in given.values() for path in bound_paths(each, only_writable=True))
    changed = {path for path in paths if not file.is_relative_to(path)}
    folders = Folders(changed, hidden_folders(given.values()))
    members = {}
    for key in sorted(given):
        entry, machine = entries[key], machines[key]
        image = _image(model, service_of_entry(entry), file.parent)
        try:
            service = service_of(entry, machine, given[key], image, model, folders)
        except UsageError as error:
            raise UsageError(f"{file}: service {entry} {error}") from error
        own_names = [service.hostname] if owners[key] == key else []
        networks = given[owners[key]].get("networks") or {}
        members[machine] = Member(
            service,
            addresses[owners[key]],
            {
                network: own_names and [*place["aliases"], *own_names]
                for network, place in networks.items()
            },
            {link.split(":")[-1]: link.split(":")[0] for link in given[key].get("links") or ()},
            [
                Need(machines[other], how.get("condition", ""), how.get("required", True))
                for other, how in given[key]["depends_on"].items()
            ],
            service_of_entry(entry) in jobs,
        )
    settings = {each for service in model["services"].values() for each in ignored(service)}
    return Project(members, [*nodes.values()], gateway, sorted(settings))


def _assert_supported(model: Model, file: Path, nodes: Collection[str]) -> None:
    if shared := [name for names in (model.get(SETTING) or {}).values() for name in names]:
        raise UsageError(f"{file}: {SETTING}: the simulation cannot share {shared[0]}; {INSTEAD}")
    for name, service in model["services"].items():
        if lacking := ", ".join(unsupported(service, model)):
            is_node = name in map(service_of_entry, nodes)
            raise UsageError(
                f"{file}: service {name}: the simulation does not support {lacking}; remove that"
                + ("" if is_node else f", leave the service out with --without {name}")
                + f", or {INSTEAD}"
            )


def _image(model: Model, name: str, folder: Path) -> contents.Image:
    """Return the image of a service, which may be one that another service builds."""
    services = model["services"]
    wanted = services[name].get("image")
    alike = [
        name,
        *(other for other in services if wanted and services[other].get("image") == wanted),
    ]
    for builder in alike:
        if "build" in services[builder]:
            build, secrets = services[builder]["build"], model.get("secrets") or {}
            return contents.image(contents.built(builder, build, folder, secrets))
    return contents.image(unescaped(wanted), may_pull=services[name].get("pull_policy") != "never")


def _machines(entries: Mapping[str, str], nodes: Mapping[str, str]) -> dict[str, str]:
    found: dict[str, str] = {}
    for key in sorted(entries):
        name = re.sub(r"\W", "-", entries[key])
        while name in (*_RESERVED, *nodes.values(), *found.values()):
            name += "-service"
        found[key] = nodes.get(entries[key], name)
    return found


def _network_owner(services: Model, key: str) -> str:
    for _ in services:
        key = dict(real_project.borrowed_from(services[key])).get("network_mode", key)
    return key


def _addresses(model: Model, services: Model) -> tuple[dict[str, str], str]:
    """Return one address for each service, whatever networks it is in, and that of the clients."""
    found, subnets = dict[str, str](), {}
    for key, service in services.items():
        places = service.get("networks") or {}
        subnets[key] = next(filter(None, (_subnet(model, each) for each in places)), _USUAL_SUBNET)
        for place in places.values():
            if "ipv4_address" in place:
                found[key] = place["ipv4_address"]
    gateway = str(next(iter(subnets.values()))[1])
    for key, subnet in subnets.items():
        free = (str(IPv4Address(at)) for at in itertools.count(int(subnet[2])))
        found.setdefault(key, next(at for at in free if at not in (gateway, *found.values())))
    return found, gateway


def _subnet(model: Model, network: str) -> IPv4Network | None:
    ipam = ((model.get("networks") or {}).get(network) or {}).get("ipam") or {}
    given = (each["subnet"] for each in ipam.get("config") or () if "subnet" in each)
    subnets = (ip_network(each, strict=False) for each in given)
    return next((each for each in subnets if isinstance(each, IPv4Network)), None)
