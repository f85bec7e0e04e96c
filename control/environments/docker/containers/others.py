"""The containers of a compose file that are no nodes, and what is told when any container dies."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final

import requests
from docker.errors import APIError, ContainerError, DockerException
from docker.models.containers import Container

from labrys.control.environments.docker.containers import jobs
from labrys.control.environments.docker.containers.compose import service_of_entry
from labrys.control.environments.docker.containers.container import Program
from labrys.control.environments.docker.containers.discovery import entry_of
from labrys.control.environments.docker.containers.log_options import READABLE
from labrys.control.errors import ClusterError

_ALL_SOCKETS: Final = "cat /proc/net/tcp /proc/net/tcp6 || :"
_OWN_SOCKETS: Final = r"""
ls -l /proc/[0-9]*/fd | sed -n 's/.*socket:\[\(.*\)\]/ \1 /p' |
    grep -hFf - /proc/net/tcp /proc/net/tcp6 || :
"""
"""For a container in the network of another one, whose sockets are there too."""


class Deaths:
    """Tells of the first time that each container ends by itself."""

    def __init__(self, say: Callable[[str], None]) -> None:
        self._say = say
        self._told: dict[Program, object] = {}

    def look_at(self, program: Program, name: str) -> None:
        """Tell of a watched container, if there is something new. Raises nothing."""
        endings = program.lives.endings(0) if program.lives else None
        end = next((each.end for each in endings or () if each.end), None)
        mine = object()  # events arrive in several threads
        if end is not None and self._told.setdefault(program, mine) is mine:
            log = ""
            with suppress(DockerException, requests.RequestException):  # it is removed already
                log = jobs.logged(name, program.container)
            for line in f"{name}: its container ended with exit code {end.code}{log}".split("\n"):
                self._say(line)


class Others:
    """Those that run beside the nodes. No fault aims at them, and their logs are not judged."""

    def __init__(self, deaths: Deaths) -> None:
        self._deaths = deaths
        self._programs: dict[str, Program] = {}

    def watch(self, containers: Iterable[Container]) -> None:
        """Tell from now on if one of them dies. Raises ClusterError if one has failed."""
        for container in containers:
            name = entry_of(container)
            try:
                has_ended = jobs.has_ended(container)
            except ClusterError as error:
                head, _, log = str(error).partition("\n")
                hint = f"to test without it, use --without {service_of_entry(name)}"
                raise ClusterError(f"{head}; {hint}\n{log}") from error
            program = self._programs[name] = Program(name, container, was_killed=has_ended)
            if not has_ended:
                program.watch(partial(self._deaths.look_at, program, name))

    def save_logs(self, into: Path) -> None:
        """Write a folder for each, as for a node. Raises ClusterError."""
        for name, program in self._programs.items():
            program.save_log(into / name.replace(":", "-"))

    def unwatch(self) -> None:
        """Stop before they are removed."""
        for program in self._programs.values():
            program.unwatch()


def sockets_of(container: Container, image: str, labels: Mapping[str, str]) -> str:
    """Return its lines of /proc/net/tcp*, by a container of `image`: its own may lack `cat`."""
    assert container.client is not None, "made by a client"
    inside = f"container:{container.id}"
    is_lodger = container.attrs["HostConfig"]["NetworkMode"].startswith("container:")
    more: dict[str, Any] = {"pid_mode": inside, "cap_add": ["SYS_PTRACE"]} if is_lodger else {}
    with suppress(APIError, ContainerError):  # it has ended meanwhile
        found: bytes = container.client.containers.run(
            image,
            ["/bin/sh", "-c", _OWN_SOCKETS if is_lodger else _ALL_SOCKETS],
            network_mode=inside,
            labels={**labels},
            remove=True,
            log_config=READABLE,
            **more,
        )
        return found.decode()
    return ""


def assert_none_failed(containers: Sequence[Container]) -> None:
    """Raise ClusterError for a container that made compose give up, which does not say why."""
    for container in containers:
        if container.status == "exited":
            jobs.has_ended(container)
    for container in containers:
        name, health = entry_of(container), container.attrs["State"].get("Health") or {}
        if health.get("Status") == "unhealthy":
            said = "".join(check["Output"] for check in (health.get("Log") or ())[-1:]).strip()
            raise ClusterError(
                f"compose: the healthcheck of {name} fails: {said[-300:] or 'it prints nothing'}"
                + jobs.logged(name, container)
            )
