"""MongoDB: one replica set, with a member on each node.

docs/databases.md has the findings.
"""

import re
from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from typing import TYPE_CHECKING, Any, ClassVar, Final

from labrys.control.base.choices import check_choice
from labrys.control.environments.base import on_nodes
from labrys.control.errors import UsageError
from labrys.control.systems.health import stored_write_problem
from labrys.control.systems.install.packaged import SHARES_FILES, PackagedSystem
from labrys.control.systems.limits import HasLimits
from labrys.control.systems.process_system import Access, Option
from labrys.workloads.client import DefiniteError, IndefiniteError
from labrys.workloads.store import Consistency

if TYPE_CHECKING:
    from labrys.control.systems.builtin.mongodb_client import MongoDbClient

_REPLICA_SET: Final = "labrys"
_READ_CONCERNS: Final = ("linearizable", "majority", "local")
_NOT_INITIALIZED: Final = 94
_HEALTH_TIMEOUT_S: Final = 2.0
_SETTINGS: Final = {
    "heartbeatIntervalMillis": 500,
    "heartbeatTimeoutSecs": 1,
    "electionTimeoutMillis": 2000,
    "catchUpTimeoutMillis": 1000,
}
"""By default a primary is replaced after 10 s."""


class MongoDb(PackagedSystem, HasLimits):
    """A MongoDB replica set."""

    program = "mongod"
    packages = ()
    conda_package = "mongodb"
    port = 27017
    redirects_clients = True
    only_env = SHARES_FILES
    _is_simulated_too = True
    offers = frozenset({"get", "put", "delete", "cas", "append", "add", "txn", "stale"})
    option_defaults: ClassVar[Mapping[str, Option]] = {
        "version": "8.0.23",
        "read-concern": "linearizable",
        "majority-writes": True,
        "checkpoint-s": 0,
    }
    limits: ClassVar = {"checkpoint-s": (1, 3)}

    @classmethod
    def transaction_level(cls, options: Mapping[str, Option]) -> str | None:
        """Return snapshot isolation: MongoDB allows write skew."""
        return "strong-snapshot-isolation"

    @classmethod
    def check_options(cls, options: Mapping[str, Option]) -> None:
        """Check that the version is a release, and the read concern one of MongoDB's."""
        version = options["version"]
        if not re.fullmatch(r"\d+\.\d+\.\d+", str(version)):
            raise UsageError(
                f"--system-option version: expected a version such as 8.0.23, not {version!r}"
            )
        where, concern = "--system-option read-concern", str(options["read-concern"])
        check_choice("read concern", concern, _READ_CONCERNS, where=where, list_all=True)

    def install(self, node: str) -> None:
        """Make the folder of the data."""
        self.run(node, f"mkdir -p {self.data_dir(node)}")

    def command(self, node: str) -> Sequence[str]:
        """Return the command that starts the server; its output is its log."""
        return [
            *(*self.words(node), "--replSet", _REPLICA_SET),
            *("--bind_ip", self.address(node), "--port", str(self.port), "--nounixsocket"),
            *("--dbpath", self.data_dir(node), "--wiredTigerCacheSizeGB", "0.25"),
            *("--oplogSize", "64", "--setParameter", "diagnosticDataCollectionEnabled=false"),
            # What a client has begun and not ended is in the way of others.
            *("--setParameter", "transactionLifetimeLimitSeconds=5"),
            *self._lowered({"checkpoint-s": "--syncdelay={}"}),
        ]

    def data_dir(self, node: str) -> str:
        """Return the directory of the data."""
        return f"{self.home(node)}/data"

    def client(self, node: str, access: Access) -> "MongoDbClient":
        """Return a client that asks the server of this node for the primary."""
        from labrys.control.systems.builtin.mongodb_client import MongoDbClient  # imports bson

        client = MongoDbClient(
            self.endpoint(node),
            access.timeout_s,
            read_concern=str(self.options["read-concern"]),
            write_concern="majority" if self.options["majority-writes"] else 1,
            reads_own=access.consistency is Consistency.STALE,
        )
        client.node_at = self.node_at
        return client

    def health(self, node: str) -> str | None:
        """Write through the primary, once all members are up; the first node founds the set.

        Then flush all files, for a power failure would hit a server that is only seconds old.
        """
        from labrys.control.systems.builtin.mongodb_wire import Refusal

        def write(client: "MongoDbClient") -> str | None:
            try:
                members = client.admin(replSetGetStatus=1)["members"]
            except Refusal as error:
                if error.code == _NOT_INITIALIZED and node == self.nodes[0]:
                    with suppress(Refusal):  # not all of them listen yet
                        client.admin(replSetInitiate=self._founding())
                return str(error)
            states = [each["stateStr"] for each in members]
            if sorted(states) != ["PRIMARY", *["SECONDARY"] * (len(self.nodes) - 1)]:
                return f"members: {', '.join(states)}"
            client.make_collection()
            client.put("labrys-health", node)
            return None

        client, folder = self.client(node, Access(_HEALTH_TIMEOUT_S)), self.data_dir(node)
        return stored_write_problem(self, node, client, write, folder)

    def running_version(self, node: str) -> str | None:
        """Return the version that a server says it has."""
        version = self._said(node, "version", buildInfo=1)
        return None if version is None else str(version)

    def _founding(self) -> Mapping[str, object]:
        members = [
            {"_id": number, "host": f"{self.address(node)}:{self.port}"}
            for number, node in enumerate(self.nodes)
        ]
        return {"_id": _REPLICA_SET, "members": members, "settings": _SETTINGS}

    def leaders(self) -> tuple[str, ...]:
        """Return the nodes that regard themselves as primary, that of the newest term first."""
        elections = on_nodes(self.nodes, lambda node: self._said(node, "electionId", isMaster=1))
        primaries = {node: found for node, found in elections.items() if found is not None}
        return tuple(sorted(primaries, key=lambda node: primaries[node], reverse=True))

    def _said(self, node: str, field: str, **command: int) -> Any:
        """Return a field of the answer to a command; None without one."""
        from labrys.control.systems.builtin.mongodb_wire import Refusal

        try:
            with closing(self.client(node, Access(_HEALTH_TIMEOUT_S))) as client:
                return client.admin(**command).get(field)
        except (DefiniteError, IndefiniteError, Refusal):
            return None
