"""Nodes whose database runs from an image of its own, in the network of the node.

Each node is a container as in `docker`, in which scripts run. The container of the database has no
network of its own, so it finds the same address and the same iptables rules after every start.
"""

import json
import shlex
import shutil
import subprocess
import threading
from collections.abc import Callable, Sequence
from pathlib import Path
from secrets import token_hex
from typing import Final

from docker.models.containers import Container
from docker.types import DriverConfig, Mount
from docker.utils.config import load_general_config

from labrys.control.environments.archives import pack
from labrys.control.environments.base import check
from labrys.control.environments.docker import engine
from labrys.control.environments.docker.containers import graft, run_mounts
from labrys.control.environments.docker.containers.container import Program, Programs, variables
from labrys.control.environments.docker.containers.copies import Copies
from labrys.control.environments.docker.containers.discovery import obstacle
from labrys.control.environments.docker.containers.log_options import keeping_all
from labrys.control.environments.docker.containers.supervisor import (
    LOG_VOLUME,
    ContainerSupervisor,
    put_assertions_aside,
)
from labrys.control.environments.docker.environment import ContainerNodes, DockerEnvironment
from labrys.control.environments.docker.node_image import Say
from labrys.control.environments.process import State
from labrys.control.environments.supervisor import Launch, Origin
from labrys.control.errors import MachineError, UsageError

_OF_LOGGING: Final = ("--log-driver", "--log-opt")
_GATE: Final = "/labrys-gate"
_GRAFT: Final = "/var/lib/labrys/graft.py"


class ImagesEnvironment(Programs, DockerEnvironment):
    """Nodes with a container beside each, which `start_first` makes."""

    def __init__(
        self,
        nodes: tuple[str, ...],
        run_dir: Path,
        say: Say,
        build_gate: Callable[[], bytes] = bytes,
    ) -> None:
        """See `ContainerNodes`; `build_gate` returns the program that `graft` needs."""
        super().__init__(nodes, run_dir, say)
        self.programs: dict[str, Program] = {}
        self._build_gate = build_gate
        self._copies: Copies | None = None
        self._copies_lock = threading.Lock()
        self.supervisor = ContainerSupervisor(Origin.IMAGE, self, self.programs, self._launch)
        labels, driver = engine.labels(self.run_dir), DriverConfig("local", LOG_VOLUME)
        self._volumes = {node: f"labrys-{token_hex(4)}-{node}" for node in nodes}
        self._mounts = {
            node: [Mount(self.log_dir(node), volume, labels=labels, driver_config=driver)]
            for node, volume in self._volumes.items()
        }

    def require(self, needs: frozenset[str]) -> None:
        """See `DockerEnvironment`; a disk is placed from outside, which needs `ptrace`."""
        super().require(needs | ({"ptrace"} if "fuse" in needs else set()))

    def start_first(
        self, node: str, options: Sequence[str], command: Sequence[str], data_dir: str | None
    ) -> None:
        """Start the database, unless it is running; create its container the first time.

        `options` and `command`, an image with its arguments, are the words of `docker run`. Raises
        UsageError if Docker refuses them, or if faults could not be kept to such a container.
        """
        if node not in self.programs:
            self.programs[node] = Program(node, self._made(node, options, command))
            self.programs[node].watch()
            self.programs[node].follow()
        was_dead = self.state(node) is State.DEAD
        if was_dead:
            put_assertions_aside(self, node)
        self.start(node)
        if was_dead and "fuse" in self._needs and data_dir is not None:
            script = f"python3 {_GRAFT} {_GATE} {shlex.quote(data_dir)}"
            check(node, "placing its disk", self.run(node, script, timeout_s=30))

    def collect_logs(self, node: str, into: Path) -> None:
        """Write the output and the assertions of the database to `into`."""
        super().collect_logs(node, into)
        ContainerNodes.collect_logs(self, node, into)

    def destroy(self) -> None:
        self._unwatch()
        super().destroy()

    def _launch(self, node: str, launch: Launch) -> None:
        options = [f"--env={name}={value}" for name, value in variables(launch.environ).items()]
        self.start_first(node, [*options, *launch.options], launch.argv, launch.data_dir)

    def _made(self, node: str, options: Sequence[str], command: Sequence[str]) -> Container:
        options = _with_whole_log(options, self.containers[node])
        options = [*_without_proxies(), *run_mounts.with_copies(options, self._copies_for(node))]
        options.append(f"--volume={self._volumes[node]}:{self.log_dir(node)}")
        container = self._created(node, [*options, *command])
        if "fuse" not in self._needs:
            return container
        if container.attrs["HostConfig"]["RestartPolicy"]["Name"] not in ("", "no"):
            raise UsageError(
                f"{node}: the `disk` and `power` faults need a mount that is lost when Docker "
                "restarts the container; remove --restart from docker_options"
            )
        # The same again, but the gate comes before the program of the image.
        words = ["--stop", container.attrs["Path"], *container.attrs["Args"]]
        container.remove(v=True)
        container = self._created(node, [*options, "--entrypoint", _GATE, command[0], *words])
        container.put_archive("/", pack({_GATE.lstrip("/"): self._build_gate()}))
        self.upload(node, {Path(_GRAFT).name: Path(graft.__file__).read_bytes()})
        return container

    def _created(self, node: str, words: Sequence[str]) -> Container:
        machine = self.containers[node]
        network = f"container:{machine.id}"
        # Some faults look into the processes of the database.
        processes = network if "ptrace" in self._needs else ""
        labels = {**engine.labels(self.run_dir), engine.DATABASE: node}
        marks = [word for name, value in labels.items() for word in ("--label", f"{name}={value}")]
        place = ("--name", f"{machine.name}-database", "--network", network, "--pid", processes)
        done = _docker("create", *marks, *place, *words)
        if done.returncode != 0:
            raise UsageError(f"{node}: docker create {' '.join(words)}: {done.stderr.strip()}")
        container = self.engine().containers.get(done.stdout.split()[-1])
        host = container.attrs["HostConfig"]
        is_elsewhere = host["NetworkMode"] != network
        reason = obstacle(
            privileged=host["Privileged"],
            network_mode=host["NetworkMode"] if is_elsewhere else "",
            pid=host["PidMode"],
        )
        if reason is not None or is_elsewhere:
            raise UsageError(f"{node}: {reason or 'has another network than its node'}")
        run_mounts.assert_writes_only_copies(node, container.attrs["Mounts"], self._is_of_run)
        return container

    def _copies_for(self, node: str) -> Copies:
        """Return the copies of the run, which all nodes share."""
        with self._copies_lock:
            if self._copies is None:
                image, labels = self.containers[node].attrs["Image"], engine.labels(self.run_dir)
                self._copies = Copies(self.engine(), image, self.run_dir, labels, self._say)
            return self._copies

    def _is_of_run(self, volume: str) -> bool:
        """Whether only containers of this run use a volume."""
        users = self.engine().api.containers(all=True, filters={"volume": volume})
        return all(each["Labels"].get(engine.RUN) == str(self.run_dir) for each in users)


def pull(image: str, say: Say) -> None:
    """Pull an image, unless it is there. Raises MachineError."""
    if _docker("image", "inspect", image).returncode != 0:
        say(f"image: pulling {image}")
        done = _docker("pull", "-q", image)
        if done.returncode != 0:
            raise MachineError(f"image {image}: cannot pull it: {done.stderr.strip()}")


def ports(image: str) -> list[int]:
    """Return the ports that an image exposes; none if it is not on this machine."""
    if shutil.which("docker") is None:
        return []
    found = _docker("image", "inspect", "-f", "{{json .Config.ExposedPorts}}", image).stdout
    return sorted(int(port.partition("/")[0]) for port in json.loads(found.strip() or "null") or ())


def _without_proxies() -> list[str]:
    """Return options that undo the proxies of Docker's configuration, which no node can reach."""
    if not load_general_config().get("proxies"):
        return []
    names = [f"{scheme}_proxy" for scheme in ("http", "https", "ftp", "all")]
    return [f"--env={name}=" for name in (*names, *map(str.upper, names))]


def _with_whole_log(options: Sequence[str], machine: Container) -> list[str]:
    """Replace the options about logging, with which the engine could drop lines."""
    kept, words = [], iter(options)
    for word in words:
        if word in _OF_LOGGING:
            next(words, None)
        elif word.partition("=")[0] not in _OF_LOGGING:
            kept.append(word)
    own = (f"--log-opt={name}={value}" for name, value in keeping_all(machine).items())
    return [*kept, "--log-driver=json-file", *own]


def _docker(*words: str) -> "subprocess.CompletedProcess[str]":
    if shutil.which("docker") is None:
        raise MachineError("the docker command is missing; install it: apt-get install docker-cli")
    return subprocess.run(
        ["docker", *words], stdin=subprocess.DEVNULL, capture_output=True, text=True
    )
