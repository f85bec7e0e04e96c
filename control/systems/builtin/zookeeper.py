"""ZooKeeper: registers, and lists whose elements are sequential nodes below a key.

docs/databases.md has the findings.
"""

import re
import socket
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, ClassVar, Final

from labrys.control.environments.backends import backend_of
from labrys.control.environments.base import on_nodes
from labrys.control.systems.health import flush_files
from labrys.control.systems.install.as_installed import AsInstalled
from labrys.control.systems.limits import HasLimits
from labrys.control.systems.process_system import Access, Option
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError
from labrys.workloads.store import Consistency

if TYPE_CHECKING:
    from labrys.control.systems.builtin.zookeeper_client import ZooKeeperClient

_JARS: Final = (
    "zookeeper", "zookeeper-jute", "metrics-core", "snappy-java", "slf4j-api", "slf4j-simple",
    "commons-io", "netty*",
)  # fmt: skip
_LIMITS: Final = {
    "snapshot-entries": "-Dzookeeper.snapCount={}",
    "preallocate-kib": "-Dzookeeper.preAllocSize={}",
}
_HEALTH_TIMEOUT_S: Final = 2.0


class ZooKeeper(AsInstalled, HasLimits):
    """A ZooKeeper ensemble with one server on each node."""

    packages = ("zookeeper",)
    port = 2181
    _has_native_clients = True
    offers = frozenset({"get", "put", "cas", "append", "stale"})
    option_defaults: ClassVar[Mapping[str, Option]] = {
        "force-sync": True,
        "snapshot-entries": 0,
        "preallocate-kib": 0,
    }
    limits: ClassVar = {
        "snapshot-entries": (10, 30, 100),
        "preallocate-kib": (16, None),
    }
    _snapshot_logs = ("Snapshotting: ",)

    def install(self, node: str) -> None:
        """Write the configuration and the number of the server."""
        servers = [
            f"server.{number}={self.address(name)}:2888:3888"
            for number, name in enumerate(self.nodes, start=1)
        ]
        settings = [
            *("tickTime=500", "initLimit=40", "syncLimit=4", "maxClientCnxns=0"),
            *(f"dataDir={self.data_dir(node)}", f"clientPort={self.port}"),
            *(f"clientPortAddress={self.address(node)}", "admin.enableServer=false"),
            *("4lw.commands.whitelist=srvr", *servers),
        ]
        files = {"zoo.cfg": "\n".join([*settings, ""]), "data/myid": f"{self._number(node)}\n"}
        self.upload(node, {name: text.encode() for name, text in files.items()})

    def _number(self, node: str) -> int:
        return self.nodes.index(node) + 1

    def first_start(self, node: str) -> Sequence[str]:
        """Return the same, but write the number again: a real faulty disk begins empty."""
        if backend_of(self.env.name).is_simulated:
            return self.command(node)
        script = f'echo {self._number(node)} >data/myid && exec "$@"'
        return ["/bin/sh", "-c", script, "sh", *self.command(node)]

    def command(self, node: str) -> Sequence[str]:
        """Return the command that starts the server; its output is its log."""
        folder = self.fetched()
        java = next(folder.glob("usr/lib/jvm/*/bin/java")).relative_to(folder)
        jars = [jar for name in _JARS for jar in folder.glob(f"usr/share/java/{name}.jar")]
        command = [
            *(f"/{java}", "-Xmx192m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"),
            *("-cp", ":".join(map(str, jars)), "-Dorg.slf4j.simpleLogger.showDateTime=true"),
            f"-Dzookeeper.forceSync={'yes' if self.options['force-sync'] else 'no'}",
            *self._lowered(_LIMITS),
            *("org.apache.zookeeper.server.quorum.QuorumPeerMain", "zoo.cfg"),
        ]
        return self.as_installed(node, command)

    def data_dir(self, node: str) -> str:
        """Return the directory of log and snapshots."""
        return f"{self.home(node)}/data"

    def client(self, node: str, access: Access) -> "ZooKeeperClient":
        """Return a session with the server. Reads follow a `sync`, unless they may be stale.

        That does not make them linearizable: `sync` asks no quorum, so a deposed leader may answer.
        """
        from labrys.control.systems.builtin.zookeeper_client import ZooKeeperClient  # imports kazoo

        is_synced = access.consistency is not Consistency.STALE
        return ZooKeeperClient(self.endpoint(node), access.timeout_s, is_synced=is_synced)

    def health(self, node: str) -> str | None:
        """Write through the server.

        Then flush all files: ZooKeeper does not flush its first snapshot, and a power failure would
        hit a server that is only seconds old.
        """
        client = self.client(node, Access(_HEALTH_TIMEOUT_S))
        try:
            client.open()
            client.put("health", node)
        except (UnavailableError, IndefiniteError) as error:
            return f"no write: {error}"
        except DefiniteError:
            pass  # another client has just created the key, so writes work
        finally:
            client.close()
        flush_files(self, node, self.data_dir(node))
        return None

    def leaders(self) -> tuple[str, ...]:
        """Return the servers that regard themselves as leader."""
        modes = on_nodes(self.nodes, self._mode)
        return tuple(node for node, mode in modes.items() if mode == "leader")

    def _mode(self, node: str) -> str | None:
        try:
            with socket.create_connection(self.endpoint(node), timeout=1.0) as link:
                link.sendall(b"srvr")
                found = re.search(r"Mode: (\w+)", link.makefile().read())
        except OSError:
            return None
        return found and found[1]
