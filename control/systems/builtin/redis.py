"""Redis with Sentinel: a server and a sentinel on each node (docs/databases.md).

The first node starts as the master, the others as its replicas. When a majority of sentinels cannot
reach the master, they promote a replica. Writes that the old master acknowledged but had not
replicated are lost, and it continues to acknowledge writes until it learns of the new master.
"""

import re
import shlex
from collections.abc import Mapping, Sequence
from contextlib import closing
from typing import Any, ClassVar, Final

import msgspec

from labrys.control.environments.backends import backend_of
from labrys.control.environments.base import on_nodes
from labrys.control.systems.builtin.redis_wire import Refusal, Resp
from labrys.control.systems.clients.leading import Endpoint, LeaderClient
from labrys.control.systems.install.packaged import PackagedSystem
from labrys.control.systems.limits import HasLimits
from labrys.control.systems.process_system import Access, Option
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError
from labrys.workloads.store import Consistency

SENTINEL_PORT: Final = 26379
MASTER: Final = "labrys"
"""The sentinels' name for the master."""
_ASKED_WITHIN_S: Final = 1.0

CAS: Final = """\
local there = redis.call('GET', KEYS[1])
if not there then return 'not-found' end
if there ~= ARGV[1] then return 'mismatch' end
redis.call('SET', KEYS[1], ARGV[2])
return 'done'
"""
_CANNOT_SERVE: Final = frozenset(
    {"READONLY", "LOADING", "MASTERDOWN", "NOREPLICAS", "MISCONF", "OOM", "BUSY"}
)
"""Errors that Redis returns before it executes a command."""
_LIMITS: Final = {
    "aof-rewrite-kib": "auto-aof-rewrite-min-size {}kb",
    "backlog-kib": "repl-backlog-size {}kb",
}


class Redis(PackagedSystem, HasLimits):
    """A Redis cluster, monitored by Sentinel."""

    program = "redis-server"
    packages: ClassVar[Sequence[str]] = (
        *("redis-server", "redis-tools", "libatomic1", "libjemalloc2", "liblzf1"),
    )
    conda_package = "redis-server"
    offers = frozenset({"get", "put", "cas", "append", "add", "stale"})
    port = 6379
    redirects_clients = True
    version_field: ClassVar[str] = "redis_version"
    """The server's version in its answer to INFO."""
    option_defaults: ClassVar[Mapping[str, Option]] = {
        "version": None,
        "down-after-ms": 1000,
        "failover-timeout-ms": 3000,
        "min-replicas": 0,
        "aof-rewrite-kib": 0,
        "backlog-kib": 0,
    }
    limits: ClassVar = {
        "aof-rewrite-kib": (1, 8),
        "backlog-kib": (16, None),
    }
    _snapshot_logs = ("Background AOF rewrite finished successfully",)

    def install(self, node: str) -> None:
        """Upload the program and both configurations, which Redis changes later."""
        super().install(node)
        master, own = self.address(self.nodes[0]), self.address(node)
        follows = [f"replicaof {master} {self.port}"] if node != self.nodes[0] else []
        quorum = len(self.nodes) // 2 + 1
        server = [
            *(f"port {self.port}", f"bind {own}", f"dir {self.data_dir(node)}"),
            *("protected-mode no", "appendonly yes", "repl-diskless-sync-delay 0"),
            *(f"min-replicas-to-write {self.options['min-replicas']}", *follows),
            *self._lowered(_LIMITS),
        ]
        sentinel = [
            *(f"port {SENTINEL_PORT}", f"bind {own}", "protected-mode no"),
            f"sentinel monitor {MASTER} {master} {self.port} {quorum}",
            f"sentinel down-after-milliseconds {MASTER} {self.options['down-after-ms']}",
            f"sentinel failover-timeout {MASTER} {self.options['failover-timeout-ms']}",
            # Otherwise it asks the master for them only every 10 s, and cannot fail over before.
            *(
                f"sentinel known-replica {MASTER} {self.address(replica)} {self.port}"
                for replica in self.nodes[1:]
            ),
        ]
        files = {"server.conf": server, "sentinel.conf": sentinel}
        self.upload(node, {name: "\n".join([*lines, ""]).encode() for name, lines in files.items()})
        self.run(node, f"mkdir -p {self.data_dir(node)}")

    def command(self, node: str) -> Sequence[str]:
        """Return the command that starts both; signals go to both, so they are killed together.

        If the server ends by itself, it also ends the sentinel: only then is it started again.
        """
        program, home = shlex.join(self.words(node)), self.home(node)
        return [
            *("/bin/sh", "-c"),
            f"{{ {program} {home}/server.conf; kill -KILL $$; }} & "
            f"exec {program} {home}/sentinel.conf --sentinel",
        ]

    def data_dir(self, node: str) -> str:
        """Return the directory of the append-only file."""
        return f"{self.home(node)}/data"

    def client(self, node: str, access: Access) -> "RedisClient":
        """Return a connection to the master, according to the node's sentinel."""
        reads_own = access.consistency is Consistency.STALE
        client = RedisClient(*self.endpoint(node), access.timeout_s, reads_own=reads_own)
        client.node_at = self.node_at
        return client

    def health(self, node: str) -> str | None:
        """Write by way of the node's sentinel, and check the whole cluster from there.

        There must be one master with an up-to-date replica, and the sentinel must know all others.
        Otherwise a failover is in progress or still to come. A user's single container, such as
        the cache in an application's compose file, needs no sentinel.
        """
        if len(self.nodes) == 1 and backend_of(self.env.name).uses_given_containers:
            return self._server_problem(node)
        client = RedisClient(*self.endpoint(node), _ASKED_WITHIN_S)
        try:
            client.put("labrys-health", node)
            others = int(self._sentinel(node)["num-other-sentinels"])
            role = self._role(node)
        except (DefiniteError, IndefiniteError, Refusal) as error:
            return f"no write: {error}"
        finally:
            client.close()
        masters = self.leaders()
        if others < len(self.nodes) - 1:
            return f"its sentinel knows {others} other sentinels"
        if len(masters) != 1:
            return f"expected exactly one master, found: {', '.join(masters) or 'none'}"
        if node in masters:
            return None
        if role[0] != b"slave":  # It was the master a moment ago.
            return f"its role is changing from {role[0].decode()}"
        follows, state = role[1].decode(), role[3].decode()
        is_well = state == "connected" and follows == self.address(masters[0])
        return None if is_well else f"a replica of {follows}, {state}"

    def running_version(self, node: str) -> str | None:
        """Return the version that the server says it has."""
        try:
            told = _once(*self.endpoint(node), "INFO", "server").decode()
        except (UnavailableError, IndefiniteError, Refusal):
            return None
        found = re.search(rf"{self.version_field}:(\S+)", told)
        return found and found[1]

    def leaders(self) -> tuple[str, ...]:
        """Return the nodes whose servers regard themselves as master.

        The one that the sentinel of the newest epoch names comes first.
        """
        seen = {node: found for node, found in on_nodes(self.nodes, self._seen).items() if found}
        newest = max(seen.values(), key=lambda found: found[1], default=("", 0, False))[0]
        masters = [node for node, (_, _, is_master) in seen.items() if is_master]
        return tuple(sorted(masters, key=lambda node: self.address(node) != newest))

    def _server_problem(self, node: str) -> str | None:
        try:
            _once(*self.endpoint(node), "PING")
        except (DefiniteError, IndefiniteError, Refusal) as error:
            return f"no response to PING: {error}"
        return None

    def _seen(self, node: str) -> tuple[str, int, bool] | None:
        """Return the master according to the node's sentinel, its epoch, and its own role."""
        try:
            sentinel = self._sentinel(node)
            is_master = self._role(node)[0] == b"master"
        except (DefiniteError, IndefiniteError, Refusal):
            return None
        return sentinel["ip"], int(sentinel["config-epoch"]), is_master

    def _role(self, node: str) -> list[Any]:
        found = _once(*self.endpoint(node), "ROLE")
        assert isinstance(found, list), f"ROLE returned {found!r}"
        return found

    def _sentinel(self, node: str) -> dict[str, str]:
        """Return the sentinel's information about the master."""
        words = _once(self.address(node), SENTINEL_PORT, "SENTINEL", "MASTER", MASTER)
        texts = [word.decode() for word in words]
        return dict(zip(texts[::2], texts[1::2], strict=True))


def _once(host: str, port: int, *words: str) -> Any:
    with closing(Resp(host, port, _ASKED_WITHIN_S)) as connection:
        return connection.call(*words)


class RedisClient(LeaderClient[Resp]):
    """A `KeyValue` on the master, which it looks up each time through the sentinel of one node."""

    def __init__(self, host: str, port: int, timeout_s: float, *, reads_own: bool = False) -> None:
        """`host` is the node's. `reads_own`: reads go to the node's own server, whatever its
        role."""
        super().__init__()
        self._own = (host, port)
        self._timeout_s = timeout_s
        self._reads_own = reads_own
        self._nodes: dict[Endpoint, str | None] = {}

    def get(self, key: str) -> Any:
        """Return the value, or None."""
        self.answered_by = None
        place = self._own if self._reads_own else self._master()
        return from_text(self._call(place, "GET", key))

    def put(self, key: str, value: Any) -> None:
        """Set the value."""
        self._call(self._master(), "SET", key, to_text(value))

    def cas(self, key: str, expect: Any, value: Any) -> None:
        """Set the value if it is `expect`; otherwise DefiniteError `mismatch` or `not-found`."""
        words = ("EVAL", CAS, 1, key, to_text(expect), to_text(value))
        said = self._call(self._master(), *words).decode()
        if said != "done":
            raise DefiniteError(said)

    def append(self, key: str, value: Any) -> None:
        """Append to the list under the key; creates it if it does not exist."""
        self._call(self._master(), "APPEND", key, to_text([value]))

    def add(self, key: str, delta: int) -> int:
        """Add to the number under the key (0 if it does not exist), and return the sum."""
        return int(self._call(self._master(), "INCRBY", key, delta))

    def _master(self) -> Endpoint:
        """Ask the node's sentinel for the master. Any error here is definite: nothing was
        written."""
        try:
            sentinel = (self._own[0], SENTINEL_PORT)
            found = self._call(sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", MASTER)
        except IndefiniteError as error:
            raise UnavailableError("no-sentinel", str(error)) from error
        if found is None:
            raise UnavailableError("no-master")
        place = (found[0].decode(), int(found[1]))
        if place not in self._connections:
            self._assert_master(place)
            self._nodes.clear()  # A container may have taken over the address of another.
        if place not in self._nodes:
            self._nodes[place] = self.node_at(place[0])
        self.answered_by = self._nodes[place]
        return place

    def _assert_master(self, place: Endpoint) -> None:
        """Check the role of a server after connecting, as clients of Sentinel have to.

        A sentinel may not know yet that the server was demoted. Later the server itself closes the
        connection.
        """
        try:
            role = self._call(place, "ROLE")[0]
        except IndefiniteError as error:
            raise UnavailableError("no-master", str(error)) from error
        if role != b"master":
            self._drop(place)
            raise UnavailableError("no-master", f"{place[0]} is a {role.decode()}")

    def _call(self, place: Endpoint, *words: str | bytes | int) -> Any:
        connection = self._connections.get(place)
        if connection is None:
            connection = self._connections[place] = Resp(*place, self._timeout_s)
        try:
            return connection.call(*words)
        except IndefiniteError:
            self._drop(place)
            raise
        except Refusal as error:
            if error.code in _CANNOT_SERVE:
                raise UnavailableError(error.code.lower(), str(error)) from error
            raise IndefiniteError("refused", str(error)) from error


def to_text(value: Any) -> bytes:
    """Return the stored form of a value: JSON, or for a list its elements, each followed by a
    comma.

    So Redis can append to a list of JSON values, and add to a number.
    """
    if isinstance(value, list):
        return b"".join(msgspec.json.encode(element) + b"," for element in value)
    return msgspec.json.encode(value)


def from_text(text: bytes | None) -> Any:
    """Return the value for a stored form, or None."""
    if text is None:
        return None
    whole = b"[" + text[:-1] + b"]" if not text or text.endswith(b",") else text
    try:
        return msgspec.json.decode(whole)
    except msgspec.DecodeError as error:
        raise IndefiniteError("bad-answer", f"{text[:200]!r}: {error}") from error
