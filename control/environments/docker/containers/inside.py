"""Looks into the container of a database, whose image need not have a shell."""

import tarfile
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import PurePosixPath
from typing import Any

from labrys.control.environments.docker import engine
from labrys.control.environments.docker.containers.container import Program, Programs
from labrys.control.environments.docker.containers.log_options import READABLE
from labrys.control.environments.docker.environment import ContainerNodes
from labrys.control.errors import ClusterError


class NoFolderError(ClusterError):
    """A container lacks a folder, or does not exist yet."""


def run_among(env: object, node: str, argv: Sequence[str], timeout_s: float) -> str:
    """Return the output of a command of the node image that sees the processes of the database.

    Raises ClusterError.
    """
    assert isinstance(env, ContainerNodes), f"{env} has no containers"
    program = _program(env, node)
    with program.asked("looking into"), ExitStack() as left:
        helper = env.engine().containers.create(
            env.containers[node].attrs["Image"],
            [*argv],
            pid_mode=f"container:{program.container.id}",
            network_mode="none",
            cap_add=["SYS_PTRACE"],
            log_config=READABLE,
            labels=engine.labels(env.run_dir),
        )
        left.callback(helper.remove, v=True, force=True)
        helper.start()
        code = helper.wait(timeout=timeout_s)["StatusCode"]
        said = helper.logs().decode(errors="replace")
        if code == 0:
            return said
        raise ClusterError(f"{node}: cannot inspect its container: {said.strip()[-300:]}")
    raise ClusterError(f"{node}: its container has exited")


@contextmanager
def archive_of(env: object, node: str, folder: str, timeout_s: float) -> Iterator[tarfile.TarFile]:
    """Yield a folder of the database as a stream. Raises ClusterError.

    It is not paused for that: it or its peers might exit over it, and their logs are judged.
    """
    program = _program(env, node)
    with program.asked("copying the files of"), ExitStack() as left:
        api: Any = program.container.client.api  # type: ignore[union-attr]  # made by a client
        # Not `get_archive`: its stream cannot be closed before the end, and has no time limit.
        url = api._url("/containers/{0}/archive", program.container.id)
        answer = api._get(url, params={"path": f"{folder}/."}, stream=True, timeout=timeout_s)
        left.enter_context(answer)
        if answer.status_code == 404:
            raise NoFolderError(f"{folder}: No such file or directory")
        answer.raise_for_status()
        answer.raw.decode_content = True
        yield left.enter_context(tarfile.open(fileobj=answer.raw, mode="r|"))


def is_bind_mounted(env: object, node: str, folder: PurePosixPath) -> bool:
    """Whether a folder of the database, or a file in it, comes from this machine."""
    mounts = _program(env, node).container.attrs["Mounts"]
    targets = (PurePosixPath(each["Destination"]) for each in mounts if each["Type"] == "bind")
    return any(folder.is_relative_to(target) or target.parent == folder for target in targets)


def _program(env: object, node: str) -> Program:
    assert isinstance(env, Programs), f"{env} has no containers"
    if node not in env.programs:
        raise NoFolderError(f"{node}: its container was never created")
    return env.programs[node]
