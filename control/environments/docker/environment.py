"""Nodes as containers, through the Docker SDK.

A container is a machine: it stays up with an init process, and faults kill the database process
inside. Each run has its own internal network (the host can reach the nodes, the nodes can reach
only each other), with fixed addresses in the order of the nodes. Containers get only NET_ADMIN, for
their own iptables, unless a fault needs more.

Scripts run in one long-lived process per node, which reads them from the socket of a single exec
(see `shell`). An exec for each script would cost 56 ms, and five at once 190 ms.

`destroy` finds containers by their labels, not by the state of this object. So it also finds what a
failed or interrupted `provision` left.
"""

import os
import socket
import struct
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from ipaddress import ip_interface
from pathlib import Path
from secrets import token_hex
from typing import Any, Final

import docker
import requests
from docker.errors import APIError, DockerException, NotFound
from docker.models.containers import Container
from docker.models.networks import Network
from docker.types import IPAMConfig, IPAMPool, Mount

from labrys.checkers.text import counted
from labrys.control.environments import ownership
from labrys.control.environments.archives import pack, unpack_file, unpacking_scripts
from labrys.control.environments.base import Output, check, on_nodes, output
from labrys.control.environments.docker import engine, engines
from labrys.control.environments.docker.containers.images import images_of, mounted_in
from labrys.control.environments.docker.containers.log_options import READABLE
from labrys.control.environments.docker.node_image import ensure_image
from labrys.control.environments.freeze_gate import Gate
from labrys.control.environments.shell import BOOT, Link, Shell, program
from labrys.control.errors import ClusterError, InternalError, MachineError, UsageError

_HOME: Final = "/var/lib/labrys"
_LOGS: Final = "/var/log/labrys"
_SUBNETS: Final = tuple(f"10.214.{number}" for number in range(256))
_GATEWAY: Final = 254
UNREACHED: Final = (
    "the Docker engine responds, but its containers cannot be reached from here. If labrys runs in "
    "a container, start that container on the same engine, and mount the engine's socket: docker "
    "run -v /var/run/docker.sock:/var/run/docker.sock"
)
_CONTROLLER: Final = 253
"""Only needed if labrys runs in a container itself."""
_SEND_TIMEOUT_S: Final = 30.0
_SMALL_BYTES: Final = 1 << 20
_TCP_SYSCTLS: Final = {"net.ipv4.tcp_rto_max_ms": "1000", "net.ipv4.tcp_retries2": "60"}
"""As in netns.NODE_SYSCTLS; set together or not at all."""
_ICMP_SYSCTLS: Final = {"net.ipv4.icmp_ratemask": "0"}
"""As in netns.NODE_SYSCTLS."""

_CAPABILITIES: Final = {"fuse": "SYS_ADMIN", "ptrace": "SYS_PTRACE"}
"""By what faults need of a node; see `Environment.require`."""
_CGROUP: Final = "/sys/fs/cgroup"
_STOP_ALL: Final = """
for round in 1 2 3; do for file in /proc/[0-9]*/stat; do
    { read -r stat <"$file"; } 2>/dev/null || continue
    set -- ${stat%% *} ${stat##*) }
    case $1:$2 in 1:* | $$:* | $PPID:* | *:[TZX]) continue ;; esac
    if kill -s STOP $1 2>/dev/null; then echo $1; fi
done; done
"""
"""Stops and prints all processes but the first and labrys's shell. Later rounds get new ones."""
_FROZEN_WITHIN_S: Final = 5.0
_PERIOD_US: Final = 20_000
"""Short, because a process that needs little CPU on average may still need more than its share for
a moment, and is then throttled."""
_QUOTA_MIN_US: Final = 1_000
"""The smallest quota that the kernel accepts."""
_MEMORY_ALL: Final = 1 << 50
"""Means no limit: once there was a limit, the engine does not accept -1."""


def probe() -> str | None:
    """Return None if nodes can run in containers and clients reach them, otherwise why not."""
    try:
        with closing(engine.connect()) as client:
            if engines.will_be_near():
                return None
            network, subnet = _make_network(client, _name(), engine.labels(Path("probe")))
            is_reached = is_near(f"{subnet}.1") or join(network, f"{subnet}.{_CONTROLLER}")
            engine.remove([], [network])
    except MachineError as error:
        return str(error)
    except (DockerException, requests.RequestException) as error:
        return f"the engine cannot create a network: {error}"
    if is_reached:
        return None
    if engines.is_remote(url := engine.endpoint()["base_url"]):
        return (
            f"the Docker engine at {url} is on another machine, so clients cannot reach its "
            "containers; run labrys on that machine, or choose a local engine with `docker context "
            "use` or DOCKER_HOST"
        )
    return UNREACHED


class ContainerNodes:
    """Containers of the node image, one for each node, in which scripts run."""

    def __init__(self, nodes: tuple[str, ...], run_dir: Path, say: Callable[[str], None]) -> None:
        """`run_dir` is the run directory, which the labels name; `say` gets progress lines."""
        self._nodes = nodes
        self.run_dir = run_dir.resolve()
        self._say = say
        self._client: docker.DockerClient | None = None
        self.containers: dict[str, Container] = {}
        self._shells: dict[str, Shell] = {}
        self._gate = Gate()
        self._stopped: dict[str, set[str]] = {}
        """By node that is frozen by signals: the ids of the processes that were stopped."""
        self._mounts: dict[str, list[Mount]] = {}
        """By node: volumes for its container."""

    @property
    def nodes(self) -> tuple[str, ...]:
        """The node names."""
        return self._nodes

    def home(self, node: str) -> str:
        """Return the home of `node`, on a volume: fsync behaves differently on overlay file
        systems."""
        return _HOME

    def log_dir(self, node: str) -> str:
        """Return the log folder in the container."""
        return _LOGS

    def python(self, node: str) -> str:
        """Return the only Python of the image."""
        return "python3"

    def run(self, node: str, script: str, *, timeout_s: float = 10.0) -> Output:
        """Run `script` with /bin/sh in the container of `node`. Takes about 2 ms.

        Scripts for the same node run one after the other, from whatever thread.
        """
        shell = self._shells.get(node)
        if shell is None:
            raise ClusterError(f"{node}: has no container; was it provisioned?")
        with self._gate.passed(node):
            return output(node, script, timeout_s, shell.run(script, timeout_s))

    def new_lines(self, node: str, path: str) -> list[tuple[float, int]]:
        """See `Shell`."""
        with self._gate.passed(node):
            return self._shells[node].new_lines(path) if node in self._shells else []

    def upload(self, node: str, files: Mapping[str, bytes]) -> None:
        """Upload files to the container, by path below `home(node)`."""
        try:
            with self._gate.passed(node):
                self.containers[node].put_archive(_HOME, pack(files))
        except (DockerException, requests.RequestException) as error:
            raise ClusterError(f"{node}: upload failed: {error}") from error

    def collect_logs(self, node: str, into: Path) -> None:
        """Copy the files of `log_dir(node)` to `into`; a removed container has none."""
        container = self.containers.get(node)
        if container is not None:
            collect(container, into)

    def destroy(self) -> None:
        """Remove containers, their volumes and the network of this run. Idempotent."""
        for shell in self._shells.values():
            shell.close()
        self._shells.clear()
        self.containers.clear()
        try:
            with closing(self.engine()) as client:
                made = engine.labelled(client, f"{engine.RUN}={self.run_dir}")
                for message in engine.remove(*made).values():
                    self._say(f"docker: {message}")
                engine.remove_volumes(client, str(self.run_dir))
        except (MachineError, DockerException, requests.RequestException) as error:
            raise MachineError(f"docker: clean-up failed, run labrys heal: {error}") from error
        finally:
            self._client = None

    def _contents(self) -> tuple[dict[str, str], list[Path]]:
        """Return the digests of the images under test, and what their containers have mounted of
        this machine; as far as the engine says."""
        with suppress(MachineError, DockerException, requests.RequestException):
            containers = self._under_test()
            return images_of(containers), mounted_in(containers)
        return {}, []

    def _under_test(self) -> list[Container]:
        return engine.labelled(self.engine(), f"{engine.RUN}={self.run_dir}")[0]

    @contextmanager
    def _asked(self, node: str, what: str) -> Iterator[Container]:
        """Yield the container of `node`, and turn errors of the engine into ClusterError."""
        container = self.containers.get(node)
        if container is None:
            raise ClusterError(f"{node}: has no container; was it provisioned?")
        try:
            yield container
        except (DockerException, requests.RequestException) as error:
            raise ClusterError(f"{node}: {what} failed: {error}") from error

    def engine(self) -> docker.DockerClient:
        if self._client is None:
            self._client = engine.connect()
        return self._client

    def _create(
        self, node: str, image: str, name: str, host: Mapping[str, Any], **more: Any
    ) -> Container:
        """Create and start a container for `node`; `host` are options of its host config."""
        api = self.engine().api
        made = api.create_container(
            image,
            command=["sleep", "infinity"],
            name=name,
            volumes=[_HOME],
            host_config=api.create_host_config(
                init=True,
                tmpfs={"/run": "exec,mode=755"},
                mounts=self._mounts.get(node),
                log_config=READABLE,
                **host,
            ),
            use_config_proxy=False,  # Their network reaches no proxy.
            **{"labels": engine.labels(self.run_dir, node), **more},
        )
        api.start(made["Id"])
        return self.engine().containers.get(made["Id"])

    def _prepare(self, node: str) -> None:
        container = self.containers[node]
        self._shells[node] = Shell(node, lambda: _Exec(node, container))
        check(node, "creating its folders", self.run(node, f"mkdir -p {_HOME} {_LOGS}"))


class DockerEnvironment(ContainerNodes):
    """Nodes in containers on one internal network."""

    def __init__(self, nodes: tuple[str, ...], run_dir: Path, say: Callable[[str], None]) -> None:
        if len(nodes) >= _CONTROLLER:
            raise UsageError(
                f"docker: {len(nodes)} nodes are too many; at most {_CONTROLLER - 1} are possible"
            )
        super().__init__(nodes, run_dir, say)
        self._needs: frozenset[str] = frozenset()
        self._subnet: str | None = None

    @property
    def name(self) -> str:
        """The name of this environment."""
        return "docker"

    def require(self, needs: frozenset[str]) -> None:
        """Give containers that faults need more than NET_ADMIN the capabilities for it."""
        self._needs = needs

    def upload(self, node: str, files: Mapping[str, bytes]) -> None:
        """See `ContainerNodes`. The engine cannot see a faulty disk, so the node copies to it.

        Small files go through the node's shell, which is ten times as fast as the engine.
        """
        if files and sum(map(len, files.values())) <= _SMALL_BYTES:
            for script in unpacking_scripts(files, _HOME):
                check(node, "uploading files", self.run(node, script, timeout_s=_SEND_TIMEOUT_S))
            return
        if "fuse" not in self._needs or not files:
            super().upload(node, files)
            return
        staged = f"upload-{token_hex(4)}"
        super().upload(node, {f"{staged}/{path}": content for path, content in files.items()})
        script = f"cd {_HOME} && cp -R --remove-destination {staged}/. . && rm -r {staged}"
        check(node, "uploading files", self.run(node, script, timeout_s=_SEND_TIMEOUT_S))

    def provision(self) -> None:
        """Create network and containers, and first the image if it is missing.

        Raises MachineError if the engine cannot be reached or refuses.
        """
        image = ensure_image(self._say)
        started = time.monotonic()
        client = self.engine()
        prefix = _name()
        try:
            # In a thread, which Ctrl-C does not interrupt: the engine completes an interrupted
            # request too, and the network would appear after `destroy` has looked for it.
            network, self._subnet = on_nodes(
                (prefix,), lambda name: _make_network(client, name, engine.labels(self.run_dir))
            )[prefix]
            if not is_near(f"{self._subnet}.1"):
                join(network, f"{self._subnet}.{_CONTROLLER}")
            on_nodes(self._nodes, lambda node: self._start(node, image, prefix, network))
        except (DockerException, requests.RequestException) as error:
            raise MachineError(f"docker: the engine refused: {error}") from error
        on_nodes(self._nodes, self._prepare)
        took = time.monotonic() - started
        self._say(f"docker: {counted(len(self._nodes), 'node')} up in {took:.1f} s")

    def address(self, node: str) -> str:
        """Return the IP address of `node`; known after the network was created."""
        if self._subnet is None:
            raise InternalError(
                "docker: a node's address was requested before provision() was called"
            )
        return f"{self._subnet}.{self._nodes.index(node) + 1}"

    def link_to(self, node: str, argv: Sequence[str]) -> Link:
        return _Exec(node, self.containers[node], argv)

    def freeze(self, node: str) -> int:
        """Pause the container; return the number of its processes, or 1 if it was paused."""
        self._gate.close(node)
        try:
            with self._asked(node, "freezing it") as container:
                # Podman lists only the processes of a running container.
                was_paused = _is_paused(container)
                count = 1 if was_paused else len(container.top()["Processes"])
                try:
                    if not was_paused:
                        _pause(container, 0 if "fuse" in self._needs else _FROZEN_WITHIN_S)
                except APIError as error:
                    if "fuse" not in self._needs or "freez" not in str(error):
                        raise
                    # The kernel cannot freeze a process that waits for a faulty disk.
                    stopped = self._stopped.setdefault(node, set())
                    stopped.update(self._run_frozen(node, _STOP_ALL).split())
                    return len(stopped)
                if not _is_paused(container):
                    raise ClusterError(f"{node}: the engine could not pause its container")
                return count
        except ClusterError:
            self._gate.open(node)  # it is not paused
            raise

    def thaw(self, node: str) -> bool:
        """Unpause the container; return whether it was paused."""
        if node not in self.containers:
            return False
        with self._asked(node, "thawing it") as container:
            was_paused = _is_paused(container)
            if was_paused:
                container.unpause()
        if stopped := self._stopped.pop(node, None):
            self._run_frozen(node, f"kill -s CONT {' '.join(stopped)} 2>/dev/null || true")
        self._gate.open(node)
        return was_paused or bool(stopped)

    def _run_frozen(self, node: str, script: str) -> str:
        ended = self._shells[node].run(script, _FROZEN_WITHIN_S)
        return check(
            node, "signalling its processes", output(node, script, _FROZEN_WITHIN_S, ended)
        )

    def limit_cpu(self, node: str, share: float | None) -> int:
        """Limit the container to this share of one core; return how often it was throttled."""
        period_us, quota_us = _quota(share)
        with self._asked(node, "limiting its CPU") as container:
            # Counted without a limit: with little CPU the script would take long.
            if share is None:
                container.update(cpu_period=period_us, cpu_quota=quota_us)
            waited = self._counter(node, "nr_throttled", "cpu/cpu.stat", "cpu.stat")
            if share is not None:
                container.update(cpu_period=period_us, cpu_quota=quota_us)
        return waited

    def limit_memory(self, node: str, room_bytes: int | None) -> int:
        """Limit the memory of the container; return how many of its processes were killed so far.

        The limit includes swap: otherwise memory would be swapped out, and no process killed.
        """
        with self._asked(node, "limiting its memory") as container:
            if room_bytes is None:
                container.update(mem_limit=_MEMORY_ALL, memswap_limit=_MEMORY_ALL)
            killed = self._counter(node, "oom_kill", "memory/memory.oom_control", "memory.events")
            if room_bytes is not None:
                script = f"cd {_CGROUP}; cat memory/memory.usage_in_bytes || cat memory.current"
                used = self.run(node, f"({script}) 2>/dev/null")
                limit = int(check(node, "reading its memory", used)) + room_bytes
                container.update(mem_limit=limit, memswap_limit=limit)
        return killed

    def _counter(self, node: str, name: str, *files: str) -> int:
        """Return a line of the first of these files in the container's cgroup: version 1, version
        2."""
        script = f"cd {_CGROUP} && sed -n 's/^{name} //p' {' '.join(files)} 2>/dev/null | tail -n 1"
        said = self.run(node, script).out.strip()
        return int(said) if said.isdecimal() else 0

    def _apparmor(self) -> bool:
        options = engines.info().get("SecurityOptions") or ()
        return any("apparmor" in option for option in options)

    def _start(self, node: str, image: str, prefix: str, network: Network) -> None:
        api = self.engine().api
        may_mount = "fuse" in self._needs
        more = [_CAPABILITIES[need] for need in sorted(self._needs)]
        tunable = Path("/proc/sys/net/ipv4/tcp_rto_max_ms").exists()
        # The SDK needs them by network name; its type stubs are wrong.
        endpoints: Any = {
            network.name: api.create_endpoint_config(
                ipv4_address=self.address(node), aliases=[node]
            )
        }
        host = {
            "cap_add": ["NET_ADMIN", *more],
            "devices": ["/dev/fuse:/dev/fuse:rwm"] if may_mount else [],
            # The profile for containers forbids mounting, whatever the capabilities.
            "security_opt": ["apparmor=unconfined"] if may_mount and self._apparmor() else [],
            "network_mode": network.name,
            "sysctls": _ICMP_SYSCTLS | (_TCP_SYSCTLS if tunable else {}),
        }
        self.containers[node] = self._create(
            node,
            image,
            f"{prefix}-{node}",
            host,
            hostname=node,
            networking_config=api.create_networking_config(endpoints),
        )


class _Exec:
    """The link to a process that the engine started in a container: a socket with framed output."""

    def __init__(self, node: str, container: Container, argv: Sequence[str] = ()) -> None:
        """By default it serves scripts. Raises ClusterError if the engine does not start it."""
        assert container.client is not None, "made by a client"
        api = container.client.api
        try:
            made = api.exec_create(container.id, [*(argv or ("python3", "-c", BOOT))], stdin=True)
            stream: Any = api.exec_start(made["Id"], socket=True)
        except (DockerException, requests.RequestException) as error:
            raise ClusterError(
                f"{node}: the engine cannot start a process in its container: {error}"
            ) from error
        self._stream = stream  # the SDK's wrapper of the socket; both have to be closed
        self._socket: socket.socket = getattr(stream, "_sock", stream)
        self._received, self._out = bytearray(), bytearray()
        try:
            self.send(b"" if argv else program())
        except OSError:
            self.close()
            raise

    def send(self, data: bytes) -> None:
        """Send all of `data`."""
        self._socket.settimeout(_SEND_TIMEOUT_S)
        self._socket.sendall(data)

    def line(self, deadline: float) -> bytes:
        """Read one line of standard output; standard error is added to the exception.

        The engine frames both on one connection: a byte for the stream (1 out, 2 err), three zeros,
        and the length as four bytes, big-endian.
        """
        out, err = self._out, bytearray()
        while not out.endswith(b"\n"):
            while len(self._received) < 8 or len(self._received) < 8 + self._frame_bytes():
                self._socket.settimeout(max(0.001, deadline - time.monotonic()))
                chunk = self._socket.recv(65536)
                if not chunk:
                    raise EOFError(
                        err.decode(errors="replace").strip()[-500:] or "the process has ended"
                    )
                self._received += chunk
            end = 8 + self._frame_bytes()
            (out if self._received[0] == 1 else err).extend(self._received[8:end])
            del self._received[:end]
        self._out = bytearray()
        return bytes(out)

    def is_alive(self) -> bool:
        """Whether the socket is open, as far as known; only reading shows it."""
        return True

    def close(self) -> None:
        """Close the socket, which ends the process."""
        # The response first: since Python 3.13 its destructor complains about a closed socket.
        response = getattr(self._stream, "_response", None)
        for open_thing in filter(None, (response, self._socket, self._stream)):
            with suppress(OSError):
                open_thing.close()

    def _frame_bytes(self) -> int:
        length: int = struct.unpack_from(">I", self._received, 4)[0]
        return length


def _pause(container: Container, within_s: float) -> None:
    """Pause a container, without its CPU limit meanwhile.

    The kernel cannot freeze a throttled process, and the engine soon gives up.
    """
    limits = container.attrs["HostConfig"]
    quota_us = limits.get("CpuQuota") or -1
    deadline = time.monotonic() + within_s
    if quota_us > 0:
        container.update(cpu_quota=-1)
    try:
        while True:
            try:
                return container.pause()
            except APIError as error:
                if "freeze" not in str(error) or time.monotonic() > deadline:
                    raise
                time.sleep(0.05)
    finally:
        if quota_us > 0:
            container.update(cpu_period=limits["CpuPeriod"], cpu_quota=quota_us)


def _quota(share: float | None) -> tuple[int, int]:
    """Return period and quota in microseconds for a share of a core; None: no limit."""
    if share is None:
        return _PERIOD_US, -1
    period_us = max(_PERIOD_US, round(_QUOTA_MIN_US / share))
    return period_us, round(share * period_us)


def _is_paused(container: Container) -> bool:
    container.reload()
    return bool(container.attrs["State"]["Paused"])


def collect(container: Container, into: Path) -> None:
    """Copy the log files of a container, running or not, to `into`; no files are no error."""
    with tempfile.TemporaryFile() as archive:
        try:
            archive.writelines(container.get_archive(_LOGS, chunk_size=1 << 18)[0])
        except NotFound:
            return
        except (DockerException, requests.RequestException) as error:
            raise ClusterError(f"{container.name}: cannot copy its logs: {error}") from error
        unpack_file(str(container.name), archive, into)


def _name() -> str:
    return f"labrys-{token_hex(4)}"


def is_near(address: str, prefix: int = 24) -> bool:
    """Whether packets to `address` leave from its own network, so that containers there answer."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as own:
        try:
            own.connect((address, 9))  # this sends nothing
        except OSError:
            return False
        source = own.getsockname()[0]
    return ip_interface(f"{source}/{prefix}").network == ip_interface(f"{address}/{prefix}").network


def join(network: Network, address: str | None = None) -> bool:
    """Connect the container that this process runs in to a network, if it is one of the engine.

    `engine.remove` disconnects it again.
    """
    if (own := ownership.own_container()) is None:
        return False
    try:
        network.connect(own, ipv4_address=address)
    except APIError:
        return False
    return True


def _make_network(
    client: docker.DockerClient, name: str, labels: Mapping[str, str]
) -> tuple[Network, str]:
    """Create an internal network and return it with the first three numbers of its addresses.

    Two runs may do this at the same moment, so it does not look for a free subnet: the engine
    refuses one that overlaps, and then the next one is tried.
    """
    first = os.getpid() % len(_SUBNETS)
    for subnet in (*_SUBNETS[first:], *_SUBNETS[:first]):
        pool = IPAMPool(subnet=f"{subnet}.0/24", gateway=f"{subnet}.{_GATEWAY}")
        try:
            network = client.networks.create(
                name,
                driver="bridge",
                internal=True,
                ipam=IPAMConfig(pool_configs=[pool]),
                labels=dict(labels),
            )
        except APIError as error:
            if "overlap" not in str(error):
                raise
        else:
            return network, subnet
    raise MachineError(
        "docker: no subnet in 10.214.0.0/16 is free; run labrys heal to remove old networks"
    )
