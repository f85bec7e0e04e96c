"""mydb under test: how it is started, how a client talks to it, and a workload of its own.

    labrys test --system ./mydb.py --faults partition --time-limit 20
    labrys test --system ./mydb.py --system-option strict=true --faults partition --time-limit 20
    labrys test --system ./mydb.py --workload one-key --faults kill,pause --time-limit 20

It tests the small store in mydb_service.py as it stands. Replace what is said of it, from the top
down, by what is true of yours; everything that can be said is in docs/own-system.md.
"""

import itertools
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

import msgspec
import requests

from labrys.checkers.op import Op, OpType
from labrys.control.systems.process_system import Access, ProcessSystem
from labrys.workloads.client import DefiniteError, IndefiniteError
from labrys.workloads.generator import Source, each_thread, mix, repeat, template, until_ok
from labrys.workloads.keyvalue import KeyValue
from labrys.workloads.kv import raise_failure
from labrys.workloads.workload import Workload

SERVICE = Path(__file__).with_name("mydb_service.py")


# ---- the system: what runs in each node ----------------------------------------------------------


class MyDb(ProcessSystem):
    """One process of mydb_service.py in each node."""

    port = 8000  # where clients find a node
    health_path = "/health"  # answers 200 when the node is well; without it, its port must listen
    offers = frozenset({"get", "put", "cas"})  # what its clients can do; see MyDbClient
    option_defaults = {"strict": False}  # what --system-option can say

    def install(self, node: str) -> None:
        """Put the program into the node. `self.run(node, "apt-get ...")` runs a shell script."""
        self.upload(node, {SERVICE.name: SERVICE.read_bytes()})

    def command(self, node: str) -> Sequence[str]:
        """The words that start it, in its home and in the foreground. What it prints is its log."""
        nodes = ",".join(f"{name}={self.address(name)}" for name in self.nodes)
        strict = ["--strict"] if self.options["strict"] else []
        return [
            *(self.python(node), SERVICE.name, "--node", node, "--nodes", nodes),
            *("--port", str(self.port), "--data", self.data_dir(node), *strict),
        ]

    def data_dir(self, node: str) -> str:
        """Where it keeps its data. A system that says so can be given a faulty disk."""
        return f"{self.home(node)}/data"

    def leaders(self) -> tuple[str, ...]:
        """Who leads. A system that says so can have faults aimed at its leader."""
        return self.nodes[:1]

    def client(self, node: str, access: Access) -> "MyDbClient":
        """A new connection of one worker to the node."""
        return MyDbClient(self.url(node), access.timeout_s)


# ---- the client: what its answers mean -----------------------------------------------------------


class MyDbClient:
    """A connection to one node.

    What counts is what is known of an operation that is no success. DefiniteError: it certainly
    did nothing. IndefiniteError, and anything else that is raised: nobody knows, it may have, or
    may yet. In doubt it is unknown: a write that is said to have failed, and shows up all the same,
    would be taken for a bug of the database.
    """

    def __init__(self, url: str, timeout_s: float) -> None:
        self._url = url
        self._timeout_s = timeout_s

    def open(self) -> None:
        """Connect. Touches no data."""
        self._session = requests.Session()
        self._session.trust_env = False  # no proxy between us and the nodes

    def close(self) -> None:
        """Disconnect."""
        self._session.close()

    def get(self, key: str) -> Any:
        """Return the value, None when there is none."""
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
        """Set the value if it is `expect`; else DefiniteError `mismatch` or `not-found`."""
        self._ask("POST", key, {"expect": expect, "value": value})

    def _ask(self, method: str, key: str, body: Any = None) -> Any:
        try:
            answer = self._session.request(
                method, f"{self._url}/{key}", json=body, timeout=(1.0, self._timeout_s)
            )
        except requests.RequestException as error:
            raise_failure(error)  # definite if there was no connection, else indefinite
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
    """What --option can say: nothing."""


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
    """Reads, and writes of 1, 2, 3, ...: so each read says which write it saw."""
    numbers = itertools.count(1)
    return mix(repeat(template("read")), lambda context: template("write", next(numbers)))


def last_reads(options: NoOptions, concurrency: int, recorded: Iterable[Op]) -> Source:
    """When all faults are undone, every worker reads until it succeeds."""
    return each_thread(until_ok(repeat(template("read"))))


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
