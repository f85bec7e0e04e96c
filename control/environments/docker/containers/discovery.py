"""Finds the containers of a user's cluster, and checks that faults can be injected into them."""

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import msgspec

from labrys.control.environments.docker.containers import compose
from labrys.control.errors import UsageError

if TYPE_CHECKING:  # every test reads this module, and few need Docker
    import docker
    from docker.models.containers import Container

SERVICE: Final = "com.docker.compose.service"
_NUMBER: Final = "com.docker.compose.container-number"
_FOLDER: Final = "com.docker.compose.project.working_dir"
"""Labels that compose gives its containers."""
ENTRY: Final = "labrys.service"
"""The label with what `entry_of` returns."""
ATTACHED: Final = "labrys.attached"
"""The label of a sidecar (see `containers`) with the id of the container that it belongs to."""


class Cluster(msgspec.Struct, frozen=True):
    """A user's cluster, as the spec describes it."""

    services: tuple[str, ...]
    """The container of each node, by its name or that of its service; `app:2` is a replica."""
    folder: Path | None = None
    """Where its compose file is, if it has one."""
    model: compose.Model | None = None
    """The compose file, if the cluster is to be started for the run."""
    ports: tuple[int, ...] = ()
    """The port for clients of each node, unless all have that of their system."""
    stopped: tuple[str, ...] = ()
    """The services that a planned fault may stop."""


def attachable(client: "docker.DockerClient", cluster: Cluster) -> "list[Container]":
    """Return the running containers of these services, in order, which labrys may use.

    Raises UsageError for containers in which faults cannot be injected.
    """
    from labrys.control.environments.docker import engine

    containers = find(client, cluster)
    owners(dict(zip(cluster.services, containers, strict=True)))
    for service, container in zip(cluster.services, containers, strict=True):
        if service in cluster.stopped:
            assert_can_stop(service, container)
        users = client.containers.list(
            filters={"label": f"{ATTACHED}={container.id}"}, ignore_removed=True
        )
        if users:
            raise UsageError(
                f"{service}: another run is using it ({users[0].labels.get(engine.RUN)}); wait for "
                "that run to finish, or run labrys heal if it has died"
            )
    return containers


def assert_can_stop(name: str, container: "Container") -> None:
    """Raise UsageError if Docker would remove a container as soon as it stops."""
    if container.attrs.get("HostConfig", {}).get("AutoRemove"):
        raise UsageError(
            f"{name}: was started with --rm, so Docker would delete it if a fault stopped it; "
            "start it without --rm, or leave out kills and restarts"
        )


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
        fitting = [c for c in there if service in _names_of(c)]
        if len(fitting) != 1:
            names = ", ".join(sorted(str(c.name) for c in fitting or there)) or "none"
            what = "has several containers" if fitting else "is not a running container or service"
            raise UsageError(f"--services: {service} {what}; name one of these: {names}")
        found += fitting
    return found


def entry_of(container: "Container") -> str:
    """Return how a spec names a container that compose has made: `db`, or `app:2`."""
    return str(container.labels.get(ENTRY) or container.labels[SERVICE])


def _names_of(container: "Container") -> tuple[str | None, ...]:
    service = container.labels.get(SERVICE)
    return container.name, service, f"{service}:{container.labels.get(_NUMBER)}"


def owners(containers: "Mapping[str, Container]") -> "dict[str, Container]":
    """Return by service the container whose network it has: mostly its own.

    Raises UsageError if faults cannot be injected into one of them.
    """
    found: dict[str, Container] = {}
    for service, container in containers.items():
        owner = container
        while (mode := owner.attrs["HostConfig"]["NetworkMode"]).startswith("container:"):
            assert owner.client is not None, "made by a client"
            owner = owner.client.containers.get(mode.removeprefix("container:"))
        reason = _obstacle(container.attrs, mode)
        if reason is not None:
            raise UsageError(f"{service} (container {container.name}) {reason}")
        for network, place in owner.attrs["NetworkSettings"]["Networks"].items():
            if place["GlobalIPv6Address"]:
                raise UsageError(
                    f"{service}: has an IPv6 address, which partitions do not cover; remove "
                    f"`enable_ipv6` from the network {network}"
                )
        if other := next((name for name in found if found[name].name == owner.name), None):
            raise UsageError(
                f"{other}, {service}: both share the network of {owner.name}, so no fault could "
                "separate them; name only one of them in --services"
            )
        found[service] = owner
    return found


def _obstacle(attrs: Mapping[str, Any], network_mode: str) -> str | None:
    """Return why faults in a container cannot be kept to it or judged, or None."""
    host, state = attrs["HostConfig"], attrs["State"]
    if host["LogConfig"]["Type"] == "none":
        return "has logging disabled, so labrys cannot detect crashes; use another logging driver"
    return obstacle(
        privileged=host["Privileged"], network_mode=network_mode, pid=host["PidMode"]
    ) or ("is paused; unpause it first" if state["Paused"] else None)


def obstacle(*, privileged: bool, network_mode: str, pid: str) -> str | None:
    """Return why faults in a container with these settings could not be kept to it, or None."""
    if privileged:
        return "is privileged, so a fault in it could affect the host; remove `privileged`"
    if network_mode in ("host", "none") or network_mode.startswith(("container:", "service:")):
        return (
            f"has no network of its own (network_mode: {network_mode}), so labrys cannot partition "
            "it; connect it to a Docker network"
        )
    if pid == "host":
        return "shares the host's PID namespace; remove `pid: host`"
    return None
