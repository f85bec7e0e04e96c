"""Nodes as processes in network namespaces, which needs neither root nor Docker.

Everything happens inside the namespaces of `namespaces.enter`, which must be called first. A node
is a network namespace with one address on a bridge. The controller has the last address of the
network on the same bridge, so clients reach every node, whatever the nodes' iptables rules drop
between them. All nodes share the PID namespace of the controller, and one private view of this
machine's files. Two kinds of folders are the same inside and outside that view: a node's home, on
the private tmpfs /run, and its log folder, from which labrys copies the masked logs.
"""

import contextlib
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path

from labrys.checkers.text import counted
from labrys.control.environments import namespaces
from labrys.control.environments.base import Output, check, on_nodes, output
from labrys.control.environments.freeze_gate import Gate
from labrys.control.environments.namespaces import enter
from labrys.control.environments.node_variables import for_node
from labrys.control.environments.ownership import start_ticks
from labrys.control.environments.scripts import run_script, search_path
from labrys.control.environments.shell import Link
from labrys.control.environments.view import keeper
from labrys.control.environments.view.folders import Folders, gathered
from labrys.control.environments.view.view import KeeperThread, View, starting_here, with_remark
from labrys.control.errors import ClusterError, InternalError, MachineError, UsageError

__all__ = ["NetnsEnvironment", "enter", "probe"]

_NETWORK = "10.213.0"
_CONTROLLER = 254
_HOMES = Path("/run/labrys")
_BRIDGE = "br0"
_LINK = "veth"
_GROUP = 213  # of the links created here, so that they can be deleted together
_GONE_WITHIN_S = 5.0
_TRIED_WITHIN_S = 5.0
_SET_UP_WITHIN_S = 10.0

# TCP doubles its retransmission timeout while a cut lasts, and after a cut of 15 s a connection is
# silent for another 11 s. Newer kernels can limit the timeout to a second, and so the delay after a
# heal. With that limit alone a connection gives up early, hence more retries. IPv6 link-local
# addresses would bypass the IPv4 rules of a partition. After six ICMP errors Linux sends a peer
# only one a second, so most connections across a rejecting partition would time out instead.
NODE_SYSCTLS = """
cd /proc/sys/net
for disable in ipv6/conf/all/disable_ipv6 ipv6/conf/default/disable_ipv6; do
    if [ -e $disable ]; then echo 1 >$disable; fi
done
echo 0 >ipv4/icmp_ratemask
if [ -e ipv4/tcp_rto_max_ms ]; then
    echo 1000 >ipv4/tcp_rto_max_ms
    echo 60 >ipv4/tcp_retries2
fi
"""


def probe() -> str | None:
    """Return None if this machine can run nodes in network namespaces, otherwise why not and the
    fix.

    It tries, in a child process: private namespaces, a named network namespace and an iptables
    chain in it. This takes about 20 ms and leaves nothing behind.
    """
    return namespaces.attempt(_try_chain, timeout_s=2 * _TRIED_WITHIN_S)


class NetnsEnvironment:
    """Nodes in network namespaces on one bridge, with the addresses 10.213.0.1 and so on."""

    def __init__(self, nodes: tuple[str, ...], private: Path, say: Callable[[str], None]) -> None:
        """`private` is the folder for the run's unmasked files; `say` gets progress lines."""
        if len(nodes) >= _CONTROLLER:
            raise UsageError(
                f"netns: {len(nodes)} nodes are too many; at most {_CONTROLLER - 1} are possible"
            )
        self._nodes = nodes
        self._private = private.resolve()
        self._say = say
        self.folders: list[Callable[[], Folders]] = []
        """Each system adds what it needs of the view."""
        self.view: View
        self._keeper: KeeperThread | None = None
        self._gate = Gate()
        self._frozen: dict[str, dict[int, str | None]] = {}
        """By frozen node: when the stopped processes were started, by pid."""

    @property
    def name(self) -> str:
        """The name of this environment."""
        return "netns"

    @property
    def nodes(self) -> tuple[str, ...]:
        """The node names."""
        return self._nodes

    def require(self, needs: frozenset[str]) -> None:
        """Nothing to do: nodes can do everything that labrys can do in its namespaces."""

    def provision(self) -> None:
        """Create the bridge and one namespace per node. Takes about 50 ms for five.

        Raises InternalError outside of `enter` (it would change the host's network), MachineError
        if the kernel refuses.
        """
        if not namespaces.entered():
            raise InternalError("netns: provision() was called before enter()")
        started = time.monotonic()
        _share_homes()
        lines = [
            f"link add {_BRIDGE} group {_GROUP} type bridge",
            f"addr add {_NETWORK}.{_CONTROLLER}/24 dev {_BRIDGE}",
            f"link set {_BRIDGE} up",
        ]
        for number, node in enumerate(self._nodes, start=1):
            lines += [
                f"netns add {node}",
                f"link add {_LINK}{number} group {_GROUP} type veth peer name eth0 netns {node}",
                f"link set {_LINK}{number} master {_BRIDGE} up",
            ]
        _batch(lines)
        on_nodes(self._nodes, self._prepare)
        own = _HOMES, self._private / "nodes", Path("/proc/sys/net")
        self._keeper = KeeperThread()
        self.view = View(self._keeper, gathered(self.folders), {str(each): each for each in own})
        took_ms = (time.monotonic() - started) * 1000
        self._say(f"netns: {counted(len(self._nodes), 'node')} up in {took_ms:.0f} ms")

    def address(self, node: str) -> str:
        """Return the IP address of `node`."""
        return f"{_NETWORK}.{self._nodes.index(node) + 1}"

    def home(self, node: str) -> str:
        """Return the folder of `node` on the private tmpfs."""
        return f"{_HOMES}/{node}"

    def log_dir(self, node: str) -> str:
        """Return the log folder of `node`, inside the run's private folder."""
        return str(self._private / "nodes" / node)

    def python(self, node: str) -> str:
        """Return the interpreter that runs labrys: nodes share its file system."""
        return sys.executable

    def run(self, node: str, script: str, *, timeout_s: float = 10.0) -> Output:
        """Run `script` with /bin/sh in the namespace of `node`. Takes about 2 ms."""
        within, whole = self._within(node), starting_here(script, self.home(node))
        with self._gate.passed(node):
            ended = run_script(whole, timeout_s, within, for_node(script))
        return with_remark(output(node, script, timeout_s, ended), self.view.remark_on)

    def _within(self, node: str) -> tuple[str, ...]:
        """Return the command that runs another one on `node`."""
        return ("nsenter", f"--net=/run/netns/{node}", *self.view.nsenter_options)

    def upload(self, node: str, files: Mapping[str, bytes]) -> None:
        """Copy files to `node`, by path below `home(node)`."""

        def write() -> None:
            for path, content in files.items():
                target = Path(self.home(node), path)
                target.parent.mkdir(parents=True, exist_ok=True)
                target.write_bytes(content)
                target.chmod(0o755)  # as in every environment, since it may be a program

        self.view.call(write)  # A link in the home may lead anywhere.

    def link_to(self, node: str, argv: Sequence[str]) -> Link:
        return _Piped([*self._within(node), *argv])

    def freeze(self, node: str) -> int:
        """Stop every process in the namespace of `node`; return their number.

        Processes that were stopped before are left out, so that `thaw` does not continue them.
        """
        self._gate.close(node)
        ours = self._frozen.setdefault(node, {})
        inode = os.stat(f"/run/netns/{node}").st_ino
        deadline = time.monotonic() + _GONE_WITHIN_S
        # Repeatedly: a process that was not stopped yet may have started another.
        while awake := [pid for pid in _processes_in({inode}) if not _has_stopped(pid, ours)]:
            if time.monotonic() > deadline:
                raise ClusterError(f"{node}: cannot freeze it: processes {awake} are still running")
            for pid in awake:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGSTOP)
                    ours[pid] = start_ticks(pid)
            time.sleep(0.002)
        return len(ours)

    def thaw(self, node: str) -> bool:
        """Continue the processes that `freeze` stopped; return whether there were any."""
        ours = self._frozen.pop(node, {})
        for pid, started in ours.items():
            with contextlib.suppress(ProcessLookupError):
                if start_ticks(pid) == started:  # otherwise it is another process by now
                    os.kill(pid, signal.SIGCONT)
        self._gate.open(node)
        return bool(ours)

    def collect_logs(self, node: str, into: Path) -> None:
        """Copy the files of `log_dir(node)` to `into`, unless they are there already."""
        source = Path(self.log_dir(node))
        if source.is_dir() and into.resolve() != source:
            shutil.copytree(source, into, dirs_exist_ok=True)

    def destroy(self) -> None:
        """Kill the processes on the nodes and remove namespaces, bridge and homes. Idempotent."""
        if not namespaces.entered():
            return  # nothing was created
        made = [node for node in self._nodes if Path("/run/netns", node).exists()]
        _kill_all(made)
        for node in self._nodes:
            self.thaw(node)
        if self._keeper is not None:
            self._keeper.end()
            self._keeper = None
        # Deleting a namespace also deletes its end of a veth pair, but at a later time. Deleted as
        # a group, the links are gone on return and can be created again; one by one they would take
        # 25 ms each.
        lines = [f"netns del {node}" for node in made]
        links = [name for _, name in socket.if_nameindex()]
        if any(name == _BRIDGE or name.startswith(_LINK) for name in links):
            lines.insert(0, f"link del group {_GROUP}")  # an empty group would be an error
        _batch(lines)
        for node in self._nodes:
            for mounted in _mounts_below(self.home(node)):
                namespaces.unmount(mounted)
            shutil.rmtree(self.home(node), ignore_errors=True)

    def _prepare(self, node: str) -> None:
        Path(self.home(node)).mkdir(parents=True, exist_ok=True)
        Path(self.log_dir(node)).mkdir(parents=True, exist_ok=True)
        script = f"""{NODE_SYSCTLS}
ip -batch - <<END
link set lo up
addr add {self.address(node)}/24 dev eth0
link set eth0 up
END
"""
        ended = run_script(script, _SET_UP_WITHIN_S, ("nsenter", f"--net=/run/netns/{node}"))
        check(node, "setting up its network", output(node, script, _SET_UP_WITHIN_S, ended))


class _Piped:
    """The `Link` to a child process."""

    def __init__(self, argv: Sequence[str]) -> None:
        self._socket, theirs = socket.socketpair()
        self._errors = tempfile.TemporaryFile()  # noqa: SIM115 - closed by `close`
        with theirs:
            self._process = subprocess.Popen(
                argv,
                stdin=theirs.fileno(),
                stdout=theirs.fileno(),
                stderr=self._errors,
                env={**for_node(), "PATH": search_path()},
                start_new_session=True,  # Ctrl-C is for the run, which ends this process.
            )
        self._out = bytearray()

    def send(self, data: bytes) -> None:
        self._socket.sendall(data)

    def line(self, deadline: float) -> bytes:
        while not self._out.endswith(b"\n"):
            self._socket.settimeout(max(0.001, deadline - time.monotonic()))
            if not (chunk := self._socket.recv(65536)):
                self._errors.seek(0)
                said = self._errors.read().decode(errors="replace").strip()[-500:]
                raise EOFError(said or "the process has ended")
            self._out += chunk
        lines, self._out = self._out, bytearray()
        return bytes(lines)

    def is_alive(self) -> bool:
        return self._process.poll() is None

    def close(self) -> None:
        self._socket.close()
        self._errors.close()
        self._process.kill()
        self._process.wait()


def _share_homes() -> None:
    """Create the folder of the homes, in which labrys sees the disks that nodes mount."""
    if not _HOMES.exists():
        _HOMES.mkdir()
        keeper.mount(str(_HOMES), str(_HOMES), "", keeper.BIND)
        keeper.mount("", str(_HOMES), "", keeper.SHARED)


def _mounts_below(folder: str) -> list[str]:
    """Return the mount points below `folder`, the innermost first."""
    return [place for place in reversed(keeper.mounts()) if place.startswith(f"{folder}/")]


def _batch(lines: list[str]) -> None:
    """Run `ip` commands in one process; all of them, even if one fails."""
    done = subprocess.run(
        ["ip", "-force", "-batch", "-"],
        input="\n".join(lines),
        capture_output=True,
        text=True,
        env={**os.environ, "PATH": search_path()},
        check=False,
    )
    if done.returncode != 0:
        raise MachineError(f"netns: ip failed: {done.stderr.strip()[:1000]}")


def _kill_all(nodes: list[str]) -> None:
    """Kill every process in the network namespaces of `nodes` and wait until all are gone."""
    inodes = {os.stat(f"/run/netns/{node}").st_ino for node in nodes}
    deadline = time.monotonic() + _GONE_WITHIN_S
    while left := list(_processes_in(inodes)):
        if time.monotonic() > deadline:
            raise ClusterError(f"netns: processes {left} are still running after SIGKILL")
        for pid in left:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        time.sleep(0.002)


def _processes_in(inodes: set[int]) -> Iterator[int]:
    for entry in os.listdir("/proc"):
        if entry.isdecimal():
            # A process may end meanwhile, and a zombie has no namespaces any more.
            with contextlib.suppress(OSError):
                if os.stat(f"/proc/{entry}/ns/net").st_ino in inodes:
                    yield int(entry)


def _has_stopped(pid: int, signalled: Mapping[int, object]) -> bool:
    """Whether a process is stopped or has ended, or will stop as soon as its disk answers."""
    try:
        # proc(5): the name, field 2, may contain spaces and brackets; the state is field 3.
        state = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]
    except OSError:
        return True
    return state in "TZX" or (state == "D" and pid in signalled)


def _try_chain() -> None:
    """Create one node and a rule in it, or raise MachineError."""
    script = "ip netns add probe && nsenter --net=/run/netns/probe iptables -w -N LABRYS"
    done = run_script(script, _TRIED_WITHIN_S)
    if done.code != 0:
        said = done.err.strip()[:500]
        raise MachineError(
            f"iptables does not work inside network namespaces: {said}. If a kernel module is "
            "missing, run sudo modprobe nf_tables (or ip_tables). To try another iptables backend, "
            "run update-alternatives --config iptables"
        )
