"""Tests mydb: how to start it, a client, and a workload.

    labrys test --system ./mydb.py --faults partition --time-limit 20
    labrys test --system ./mydb.py --system-option strict=true --faults partition --time-limit 20
    labrys test --system ./mydb.py --workload one-key --faults kill,pause --time-limit 20

As it is, it tests the small store in mydb_service.py. Replace its parts, from the top down, with
those for your database. `labrys docs own-system` explains everything a file can define.
"""

import itertools
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

import msgspec
import requests

from labrys.system import (
    Access,
    DefiniteError,
    IndefiniteError,
    KeyValue,
    Op,
    OpType,
    ProcessSystem,
    Workload,
    raise_failure,
)
from labrys.workloads.generator import Source, mix, relay, repeat, template

SERVICE = Path(__file__).with_name("mydb_service.py")


# ---- the system: what runs in each node ----------------------------------------------------------


class MyDb(ProcessSystem):
    """One process of mydb_service.py on each node."""

    port = 8000  # the port for clients
    health_path = "/health"  # answers 200 when the node is healthy
    offers = frozenset({"get", "put", "cas"})  # the operations of MyDbClient
    option_defaults = {"strict": False}  # the options for --system-option

    def install(self, node: str) -> None:
        """Upload the program. Nodes have no network: `labrys docs own-system` shows how to get a
        program from Debian or PyPI. `self.run(node, "...")` runs a shell script on the node."""
        self.upload(node, {SERVICE.name: SERVICE.read_bytes()})

    def command(self, node: str) -> Sequence[str]:
        """The start command, run in the node's home. It stays in the foreground; its output is the
        log."""
        nodes = ",".join(f"{name}={self.address(name)}" for name in self.nodes)
        strict = ["--strict"] if self.options["strict"] else []
        return [
            *(self.python(node), SERVICE.name, "--node", node, "--nodes", nodes),
            *("--port", str(self.port), "--data", self.data_dir(node), *strict),
        ]

    def data_dir(self, node: str) -> str:
        """The data directory. With this method, faults can damage the disk below it."""
        return f"{self.home(node)}/data"

    def leaders(self) -> tuple[str, ...]:
        """The current leader. With this method, faults can target the leader."""
        return self.nodes[:1]

    def client(self, node: str, access: Access) -> "MyDbClient":
        """A client for one worker, connected to the node."""
        return MyDbClient(self.url(node), access.timeout_s)


# ---- the client: what its answers mean -----------------------------------------------------------


class MyDbClient:
    """A connection to one node.

    The important part is the outcome of an operation that did not succeed. Raise DefiniteError if
    it certainly had no effect, and IndefiniteError if it may have had one, or may still have one
    later; any other exception counts as indefinite. If in doubt, it is indefinite: a write that is
    reported as failed, but shows up in a later read, looks like a bug of the database.
    """

    def __init__(self, url: str, timeout_s: float) -> None:
        self._url = url
        self._timeout_s = timeout_s

    def open(self) -> None:
        """Connect. Does not touch the data."""
        self._session = requests.Session()
        self._session.trust_env = False  # do not use a proxy

    def close(self) -> None:
        """Disconnect."""
        self._session.close()

    def get(self, key: str) -> Any:
        """Return the value, or None."""
        try:
            return self._ask("GET", key)["value"]
        except DefiniteError as error:
            if error.code == "not-found":
                return None
            raise

    def put(self, key: str, value: Any) -> None:
        """Set the value."""
        self._ask("PUT", key, {"value": value})

    def cas(self, key: str, expect: Any, value: Any) -> None:
        """Set the value if it is `expect`; otherwise DefiniteError `mismatch` or `not-found`."""
        self._ask("POST", key, {"expect": expect, "value": value})

    def _ask(self, method: str, key: str, body: Any = None) -> Any:
        try:
            answer = self._session.request(
                method, f"{self._url}/{key}", json=body, timeout=(1.0, self._timeout_s)
            )
        except requests.RequestException as error:
            raise_failure(error)  # definite if there was no connection, otherwise indefinite
        if answer.status_code == 200:
            return answer.json()
        code = answer.json()["error"]
        if answer.status_code in (404, 409, 503):
            raise DefiniteError(code)
        raise IndefiniteError(code, f"HTTP {answer.status_code}")


# ---- a workload of one's own ---------------------------------------------------------------------
# `labrys test` has many, and `register` fits every store with get, put and cas. This one shows what
# a workload is: operations, a client that performs them on a connection of the system, and a model
# that says what their answers may be.


class NoOptions(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The options for --option: none."""


class OneKeyClient:
    """Reads and writes of one key."""

    def __init__(self, store: KeyValue) -> None:
        self._store = store

    def open(self) -> None:
        self._store.open()

    def close(self) -> None:
        self._store.close()

    def invoke(self, op: Op) -> Op:
        """Perform an operation and return its completion."""
        value = op.value
        if op.f == "read":
            value = self._store.get("x")
        else:
            self._store.put("x", op.value)
        return msgspec.structs.replace(op, type=OpType.OK, value=value)


def operations(options: NoOptions, concurrency: int) -> Source:
    """Reads, and writes of 1, 2, 3, ...: so each read shows which write it saw."""
    numbers = itertools.count(1)
    return mix(repeat(template("read")), lambda context: template("write", next(numbers)))


def last_reads(options: NoOptions, concurrency: int, recorded: Iterable[Op]) -> Source:
    """After all faults are undone, every worker reads until it succeeds."""
    return relay([template("read")], concurrency, by_all=1)


ONE_KEY = Workload(
    name="one-key",
    description="reads and writes of one key; linearizable",
    model="register",
    reads=frozenset({"read"}),
    writes=frozenset({"write"}),
    needs=frozenset({"get", "put"}),
    options=NoOptions,
    validate=lambda options, concurrency: None,
    generator=operations,
    final_generator=last_reads,
    client=OneKeyClient,
)
