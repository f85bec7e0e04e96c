"""Finds the containers of a user's cluster, and checks that faults can be injected into them."""

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import msgspec

from labrys.control.environments.docker import compose
from labrys.control.errors import UsageError

if TYPE_CHECKING:  # every test reads this module, and few need Docker
    import docker
    from docker.models.containers import Container

SERVICE: Final = "com.docker.compose.service"
_FOLDER: Final = "com.docker.compose.project.working_dir"
"""Labels that compose gives its containers."""
ATTACHED: Final = "labrys.attached"
"""The label of a sidecar (see `containers`) with the id of the container that it belongs to."""


class Cluster(msgspec.Struct, frozen=True):
    """A user's cluster, as the spec describes it."""

    services: tuple[str, ...]
    """The container of each node, by its name or that of its service."""
    folder: Path | None = None
    """Where its compose file is, if it has one."""
    model: compose.Model | None = None
    """The compose file, if the cluster is to be started for the run."""


def attachable(client: "docker.DockerClient", cluster: Cluster) -> "list[Container]":
    """Return the running containers of these services, in order, which labrys may use.

    Raises UsageError for containers in which faults cannot be injected.
    """
    from labrys.control.environments.docker import engine

    containers = find(client, cluster)
    common_network(dict(zip(cluster.services, containers, strict=True)))
    for service, container in zip(cluster.services, containers, strict=True):
        users = client.containers.list(
            filters={"label": f"{ATTACHED}={container.id}"}, ignore_removed=True
        )
        if users:
            raise UsageError(
                f"{service}: another run uses it ({users[0].labels.get(engine.RUN)}); wait for its "
                "end, or run labrys heal if it is dead"
            )
    return containers


def running(client: "docker.DockerClient", folder: Path | None) -> "list[Container]":
    """Return the containers that somebody else has started, with compose files in `folder`."""
    from labrys.control.environments.docker import engine

    label = [] if folder is None else [f"{_FOLDER}={folder}"]
    found = client.containers.list(filters={"label": label}, ignore_removed=True)
    return [c for c in found if engine.LABEL not in c.labels]


def find(client: "docker.DockerClient", cluster: Cluster) -> "list[Container]":
    """Return the running container of each service. Raises UsageError for none, or several."""
    there = running(client, cluster.folder)
    found = []
    for service in cluster.services:
        fitting = [c for c in there if service in (c.name, c.labels.get(SERVICE))]
        if len(fitting) != 1:
            names = ", ".join(sorted(str(c.name) for c in fitting or there)) or "none"
            what = "has several containers" if fitting else "is no running container or service"
            raise UsageError(f"--services: {service} {what}; name one of these: {names}")
        found += fitting
    return found


def common_network(containers: "Mapping[str, Container]") -> str:
    """Return the network that connects these containers, by the name of their service.

    Raises UsageError if faults cannot be injected into one of them.
    """
    for service, container in containers.items():
        reason = _obstacle(container.attrs)
        if reason is not None:
            raise UsageError(f"{service} (container {container.name}) {reason}")
    networks = [container.attrs["NetworkSettings"]["Networks"] for container in containers.values()]
    common: list[str] = sorted(set(networks[0]).intersection(*networks))
    names = ", ".join(containers)
    if not common:
        raise UsageError(f"{names}: have no network in common, so they cannot be one cluster")
    if len(common) > 1 and len(containers) > 1:
        raise UsageError(
            f"{names}: have the networks {' and '.join(common)} in common, and a partition of one "
            "would not separate them; connect them by only one"
        )
    for service, network in zip(containers, networks, strict=True):
        if network[common[0]]["GlobalIPv6Address"]:
            raise UsageError(
                f"{service}: has an IPv6 address, which partitions do not cover; remove "
                f"`enable_ipv6` from the network {common[0]}"
            )
    return common[0]


def _obstacle(attrs: Mapping[str, Any]) -> str | None:
    """Return why faults in a container cannot be kept to it, or None."""
    host, state = attrs["HostConfig"], attrs["State"]
    return obstacle(
        privileged=host["Privileged"], network_mode=host["NetworkMode"], pid=host["PidMode"]
    ) or ("is paused; continue it first" if state["Paused"] else None)


def obstacle(*, privileged: bool, network_mode: str, pid: str) -> str | None:
    """Return why faults in a container with these settings could not be kept to it, or None."""
    if privileged:
        return "is privileged: it can change this whole machine; remove `privileged`"
    if network_mode in ("host", "none") or network_mode.startswith(("container:", "service:")):
        return (
            f"has no network of its own (network_mode: {network_mode}), in which labrys could "
            "cut it off; connect it by a network of Docker"
        )
    if pid == "host":
        return "shares the processes of this machine; remove `pid: host`"
    return None
