"""dqlite: SQLite replicated by Raft, as a server of its demo program on each node.

docs/databases.md has the findings.
"""

from collections.abc import Mapping, Sequence
from contextlib import closing
from typing import Final

from labrys.control.environments.base import on_nodes
from labrys.control.systems.builtin.dqlite_client import DqliteClient
from labrys.control.systems.clients.asking import asks_nodes
from labrys.control.systems.clients.wire import Wire
from labrys.control.systems.health import stored_write_problem
from labrys.control.systems.install.packaged import PackagedSystem
from labrys.control.systems.process_system import Access, Option
from labrys.workloads.client import UnavailableError

_DEMO_PORT: Final = 8001
_VOTERS_MAX: Final = 3
_VOTER: Final = 0
_HEALTH_TIMEOUT_S: Final = 2.0
_FOUNDED_WITHIN_S: Final = 10.0
_POLL_S: Final = 0.05


class Dqlite(PackagedSystem):
    """A dqlite cluster."""

    program = "dqlite-demo"
    packages = ("go-dqlite",)
    with_dependencies = True
    port = 9001
    redirects_clients = True
    offers = frozenset({"get", "put", "delete", "cas", "append", "add", "txn", "sql"})

    @classmethod
    def transaction_level(cls, options: Mapping[str, Option]) -> str | None:
        """Return serializable: a leader that is cut off still answers reads."""
        return "serializable"

    def command(self, node: str) -> Sequence[str]:
        """Return the command that starts the server, which joins the others if it has no data."""
        others = [f"--join={self._member(other)}" for other in self.nodes if other != node]
        return [*self._alone(node), *others]

    def first_start(self, node: str) -> Sequence[str]:
        """Return the same, but let the first node found the cluster."""
        return self._alone(node) if node == self.nodes[0] else self.command(node)

    def _alone(self, node: str) -> list[str]:
        demo = f"{self.address(node)}:{_DEMO_PORT}"
        return [
            *self.words(node),
            *("--api", demo, "--db", self._member(node), "--dir", self.data_dir(node), "--verbose"),
        ]

    def _member(self, node: str) -> str:
        host, port = self.endpoint(node)
        return f"{host}:{port}"

    def start_all(self) -> None:
        """Start the first node, and the others once it has made the table of the demo.

        A server that finds the database locked when it wants to make it itself, ends.
        """
        first, *others = self.nodes
        self.start(first)
        deadline = self.monotonic_s() + _FOUNDED_WITHIN_S
        while not self._has_founded(first) and self.monotonic_s() < deadline:
            self.sleep(_POLL_S)
        on_nodes(others, self.start)

    @asks_nodes
    def _has_founded(self, node: str) -> bool:
        try:
            Wire((self.address(node), _DEMO_PORT), _HEALTH_TIMEOUT_S).close()
        except UnavailableError:
            return False
        return True

    def data_dir(self, node: str) -> str:
        """Return the directory of the data."""
        return f"{self.home(node)}/data"

    def client(self, node: str, access: Access) -> DqliteClient:
        """Return a client that asks the server of this node for the leader, and then the others."""
        others = [other for other in self.nodes if other != node]
        endpoints = [self.endpoint(node), *self._of_reachable(self.endpoint, others).values()]
        client = DqliteClient(endpoints, access.timeout_s)
        client.node_at = self.node_at
        return client

    def health(self, node: str) -> str | None:
        """Write through the leader once all nodes are members, and as many vote as can.

        Then flush all files, for a power failure would hit a server that is only seconds old.
        """

        def write(client: DqliteClient) -> str | None:
            roles = list(client.roles().values())
            voters = roles.count(_VOTER)
            if len(roles) < len(self.nodes) or voters < min(_VOTERS_MAX, len(self.nodes)):
                return f"{len(roles)} members, {voters} of them vote"
            client.make_table()
            client.put("labrys-health", node)
            return None

        client, folder = self.client(node, Access(_HEALTH_TIMEOUT_S)), self.data_dir(node)
        return stored_write_problem(self, node, client, write, folder)

    def leaders(self) -> tuple[str, ...]:
        """Return the nodes that regard themselves as the leader."""
        known = on_nodes(self.nodes, self._leader)
        members = self._of_reachable(self._member, self.nodes)
        return tuple(node for node, member in members.items() if known[node] == member)

    def _leader(self, node: str) -> str | None:
        try:
            with closing(DqliteClient([self.endpoint(node)], _HEALTH_TIMEOUT_S)) as client:
                return client.leader()
        except UnavailableError:
            return None
