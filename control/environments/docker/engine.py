"""The Docker engine: connects to it, and labels what labrys creates.

Everything that labrys creates there has labels: `labrys`, the run directory, and the labrys process
that owns it (see `ownership`).
"""

import contextlib
import functools
import os
import shutil
import socket
import sys
import time
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

import docker
import requests
from docker.context import ContextAPI
from docker.context.config import get_current_context_name
from docker.errors import APIError, DockerException, NotFound
from docker.models.containers import Container
from docker.models.networks import Network
from docker.utils import kwargs_from_env

from labrys.control.environments import ownership
from labrys.control.environments.base import on_nodes
from labrys.control.errors import MachineError

LABEL = "labrys"
RUN = "labrys.run"
NODE = "labrys.node"
DATABASE = "labrys.database"
"""The node of a container that runs only the database, from an image of the user's."""

_CONTROLLER = "labrys.controller"
_GONE_WITHIN_S = 20.0
_CHOOSE = "choose an engine with `docker context use` or DOCKER_HOST"
_MISCOUNTED = (
    "the engine refuses to remove the empty network {}, because it still counts active endpoints "
    "in it; restart Docker, then run labrys heal"
)

_api_versions: dict[str, str] = {}
"""By the address of the engine. Podman takes long to tell its version."""


def connect() -> docker.DockerClient:
    """Return a client of an engine that answered; raise MachineError with the fix otherwise."""
    where = endpoint()
    host = where["base_url"]
    # First without the SDK: it wraps errors in so many layers that a missing engine looks like a
    # missing permission, and it leaves its sockets open.
    if host.startswith("unix://"):
        with socket.socket(socket.AF_UNIX) as knock:
            try:
                knock.connect(host.removeprefix("unix://"))
            except OSError as error:
                raise MachineError(f"no Docker engine at {host}: {_mend(error)}") from error
    try:
        client = docker.DockerClient(timeout=60, version=_api_versions.get(host), **where)
        client.ping()
    except (DockerException, requests.RequestException) as error:
        raise MachineError(f"no Docker engine at {host}: {error}; {_CHOOSE}") from error
    _api_versions[host] = client.api.api_version
    return client


def obstacle() -> str | None:
    """Return None if an engine answers, otherwise why not and how to fix it."""
    try:
        connect().close()
    except MachineError as error:
        return str(error)
    return None


def endpoint() -> dict[str, Any]:
    """Return where the `docker` command finds its engine, as arguments for the SDK.

    That is DOCKER_HOST, or else the current context. Raises MachineError if there is no such
    context.
    """
    if os.environ.get("DOCKER_HOST"):
        return dict(kwargs_from_env())
    name = os.environ.get("DOCKER_CONTEXT") or get_current_context_name() or "default"
    try:
        context = ContextAPI.get_context(name)
    except Exception as error:  # the SDK has no narrower one for a damaged file
        raise MachineError(f"cannot read the Docker context {name}: {error}") from error
    if context is None:
        raise MachineError(f"there is no Docker context {name}; {_CHOOSE}")
    if name == "default" and (own := _users_own_socket(context.Host or "")):
        return {"base_url": f"unix://{own}"}
    return {"base_url": context.Host, "tls": context.TLSConfig}


def _users_own_socket(usual: str) -> Path | None:
    """Return the socket of a rootless engine, if the machine has no usual one."""
    folder = os.environ.get("XDG_RUNTIME_DIR")
    if not folder or os.path.exists(usual.removeprefix("unix://")):
        return None
    sockets = (Path(folder, "docker.sock"), Path(folder, "podman", "podman.sock"))
    return next(filter(os.path.exists, sockets), None)


def labels(run_dir: Path, node: str | None = None) -> dict[str, str]:
    """Return the labels for what this process creates for a run (and one of its nodes)."""
    found = {LABEL: "1", RUN: str(run_dir), **ownership.marks()}
    if controller := _controller():
        found[_CONTROLLER] = controller
    return found | ({NODE: node} if node else {})


@functools.cache
def _controller() -> str | None:
    """Return the id of the container that labrys runs in, if this engine has started it."""
    if own := ownership.own_container():
        with (
            contextlib.suppress(MachineError, DockerException, requests.RequestException),
            contextlib.closing(connect()) as client,
        ):
            return str(client.api.inspect_container(own)["Id"])
    return None


def is_controller_gone(client: docker.DockerClient, found: Mapping[str, str]) -> bool:
    """Whether the owner of these labels ran in a container that has ended since."""
    if _CONTROLLER not in found:
        return False
    try:
        return not client.api.inspect_container(found[_CONTROLLER])["State"]["Running"]
    except NotFound:
        return True


def labelled(client: docker.DockerClient, label: str) -> tuple[list[Container], list[Network]]:
    """Return all containers and networks with a label (`name` or `name=value`)."""
    return (
        client.containers.list(all=True, filters={"label": label}, ignore_removed=True),
        client.networks.list(filters={"label": label}),
    )


def names(containers: Iterable[Container], networks: Iterable[Network]) -> list[str]:
    """Return the names of containers and networks, for messages."""
    return [str(c.name) for c in containers] + [str(network.name) for network in networks]


def remove(containers: Iterable[Container], networks: Iterable[Network]) -> dict[str, str]:
    """Remove containers, in parallel, and then networks; missing ones are no error.

    Returns a message, by name, for each network that stays although it is empty; see `_empty`.
    """
    networks = list(networks)
    for network in networks:
        _empty(network)
    by_id = {container.id or "": container for container in containers}
    on_nodes(by_id, lambda key: _remove_container(by_id[key]))
    stuck = [str(network.name) for network in networks if not _remove_network(network)]
    return {name: _MISCOUNTED.format(name) for name in stuck}


def remove_volumes(client: docker.DockerClient, run: str) -> None:
    """Remove the named volumes of a run, whose containers are gone; others end with theirs."""
    for volume in client.volumes.list(filters={"label": f"{RUN}={run}"}):
        with contextlib.suppress(NotFound):
            volume.remove()


def _empty(network: Network) -> None:
    """Disconnect the containers of a network one by one, including the one that labrys runs in.

    When several leave at the same moment, a busy Docker engine can lose count of them. Until it is
    restarted, it then refuses to remove the network.
    """
    with contextlib.suppress(NotFound):
        network.reload()
        for container in network.attrs["Containers"]:
            # It may have ended meanwhile. If it stays, the removal of the network fails.
            with contextlib.suppress(APIError):
                network.disconnect(container, force=True)


def _remove_network(network: Network) -> bool:
    """Remove a network; return False if the engine counts endpoints that it does not have."""
    with contextlib.suppress(NotFound):
        try:
            network.remove()
        except APIError as error:
            network.reload()
            if network.attrs["Containers"] or "active endpoints" not in str(error):
                raise
            return False
    return True


def _remove_container(container: Container) -> None:
    """Remove a container with its volumes and wait until the engine has forgotten it."""
    deadline = time.monotonic() + _GONE_WITHIN_S
    while True:
        try:
            container.remove(force=True, v=True)
        except NotFound:
            return
        except APIError as error:
            # 409: another process, perhaps `labrys heal`, is removing it at this moment. 500: two
            # removals met, and the engine failed on files that the other one deleted.
            if error.status_code not in (409, 500) or time.monotonic() > deadline:
                raise MachineError(f"cannot remove {container.name}: {error}") from error
            time.sleep(0.1)


def _mend(error: OSError) -> str:
    """Return why the engine's socket cannot be used, and how to fix it."""
    if isinstance(error, PermissionError):
        return (
            "permission denied. Join the docker group (sudo usermod -aG docker $USER, then log in "
            "again), or use sudo"
        )
    if isinstance(error, FileNotFoundError | ConnectionRefusedError) and sys.platform != "linux":
        return f"it is not running. Start Docker Desktop or Colima, or {_CHOOSE}"
    if isinstance(error, FileNotFoundError) and shutil.which("podman"):
        return (
            f"no such socket. For Podman, run `systemctl --user start podman.socket`, or {_CHOOSE}"
        )
    if isinstance(error, FileNotFoundError):
        return f"no such socket. Install and start Docker (apt-get install docker.io), or {_CHOOSE}"
    if isinstance(error, ConnectionRefusedError):
        return "the daemon is not running. Start it (systemctl start docker)"
    return error.strerror or str(error)
