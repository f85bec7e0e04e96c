"""Consul, through transactions of its key-value store (docs/databases.md)."""

import hashlib
from base64 import b64decode, b64encode
from collections.abc import Callable, Mapping, Sequence
from typing import Any, ClassVar, Final

import msgspec
import requests

from labrys.control.environments.base import on_nodes
from labrys.control.systems.clients.json_client import JsonClient
from labrys.control.systems.clients.optimistic import Found, Optimistic
from labrys.control.systems.health import write_problem
from labrys.control.systems.install.packaged import SHARES_FILES, PackagedSystem
from labrys.control.systems.limits import HasLimits
from labrys.control.systems.process_system import Access, Option
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError
from labrys.workloads.network.http_store import json_object
from labrys.workloads.store import Consistency

_CONSISTENT: Final = "?consistent"
_MODES: Final = {
    Consistency.LINEARIZABLE: _CONSISTENT,
    Consistency.LEASE: "",
    Consistency.STALE: "?stale",
}
"""What is asked for in the URL of a read. Without it, a leader answers that trusts its lease."""
_NO_LEADER: Final = b"No cluster leader"
"""Consul repeats a write itself after this error, because it was not proposed then."""
_STATUS_TIMEOUT_S: Final = 0.5
_STATE_TIMEOUT_S: Final = 5.0
_LIMITS: Final = {
    "snapshot-entries": "-hcl=raft_snapshot_threshold={}",
    "snapshot-interval-ms": '-hcl=raft_snapshot_interval="{}ms"',
    "trailing-entries": "-hcl=raft_trailing_logs={}",
}


class Consul(PackagedSystem, HasLimits):
    """A Consul datacenter with one server on each node."""

    program = "consul"
    packages = ()
    conda_package = "consul"
    usual_release = "1.7.3"
    only_env = SHARES_FILES
    _is_simulated_too = True
    port = 8500
    offers = frozenset({"get", "put", "delete", "cas", "append", "add", "txn", "lease", "stale"})
    option_defaults: ClassVar[Mapping[str, Option]] = {
        "raft-multiplier": 1,
        "snapshot-entries": 0,
        "snapshot-interval-ms": 0,
        "trailing-entries": 0,
    }
    limits: ClassVar = {
        "snapshot-entries": (10, 50),
        "snapshot-interval-ms": (500, 2000),
        "trailing-entries": (5, 20),
    }
    _snapshot_logs = ("snapshot complete up to",)

    def install(self, node: str) -> None:
        """Write the configuration."""
        settings = {
            "server": True,
            "bootstrap_expect": len(self.nodes),
            # A server that is cut off would otherwise join itself, and stop looking for its peers.
            "retry_join": [self.address(name) for name in self.nodes if name != node],
            "retry_interval": "1s",
            "node_name": node,
            "bind_addr": self.address(node),
            "client_addr": self.address(node),
            "data_dir": self.data_dir(node),
            "ports": {"dns": -1, "serf_wan": -1},
            "performance": {"raft_multiplier": self.options["raft-multiplier"]},
            "disable_update_check": True,
        }
        self.upload(node, {"consul.json": msgspec.json.encode(settings)})

    def command(self, node: str) -> Sequence[str]:
        """Return the command that starts the server; its output is its log."""
        return [*self.words(node), "agent", "-config-file", "consul.json", *self._lowered(_LIMITS)]

    def data_dir(self, node: str) -> str:
        """Return the directory of log and snapshots."""
        return f"{self.home(node)}/data"

    def client(self, node: str, access: Access) -> "ConsulClient":
        """Return a connection to the server, which passes requests on to the leader."""
        return ConsulClient(self.url(node), access.timeout_s, access.consistency)

    def health(self, node: str) -> str | None:
        """Write through the server."""

        def write(client: ConsulClient) -> None:
            client.open()
            client.put("labrys-health", node)

        return write_problem(self.client(node, Access(1.0)), write)

    def running_version(self, node: str) -> str | None:
        """Return the version that a server says it has."""
        version = self._agent(node).get("Config", {}).get("Version")
        return None if version is None else str(version)

    def poll_raft_status(self, node: str) -> dict[str, str | None]:
        """Return what a server's Raft library says of itself."""
        raft = self._agent(node).get("Stats", {}).get("raft", {})
        names = {"role": "state", "commit": "commit_index", "applied": "applied_index"}
        return {"term": raft.get("term")} | {ours: raft.get(its) for ours, its in names.items()}

    def end_states(
        self, timeout_s: float, *, give_up: Callable[[], bool]
    ) -> dict[str, dict[str, Any] | None]:
        """Return what each server holds, when all have the same last change.

        A server whose files were damaged for good may hold anything.
        """
        nodes = [node for node in self.nodes if node not in self.damaged]
        return self.settled(lambda: on_nodes(nodes, self._state), timeout_s, give_up)

    def _state(self, node: str) -> dict[str, Any] | None:
        pairs = self._ask(node, "kv/?recurse&stale", _STATE_TIMEOUT_S)
        if not isinstance(pairs, list):
            return None
        return {
            "applied": max((pair["ModifyIndex"] for pair in pairs), default=0),
            "state_hash": hashlib.sha256(msgspec.json.encode(pairs)).hexdigest()[:16],
        }

    def _agent(self, node: str) -> dict[str, Any]:
        """Return what a server says of itself; empty if it does not answer."""
        found = self._ask(node, "agent/self", _STATUS_TIMEOUT_S)
        return found if isinstance(found, dict) else {}

    def _ask(self, node: str, what: str, timeout_s: float) -> Any:
        try:
            with self.session() as session:
                return session.get(f"{self.url(node)}/v1/{what}", timeout=timeout_s).json()
        except (requests.RequestException, ValueError):
            return None


class ConsulClient(Optimistic, JsonClient):
    """A `KeyValue` of JSON values."""

    def __init__(
        self, url: str, timeout_s: float, consistency: Consistency = Consistency.LINEARIZABLE
    ) -> None:
        """See `JsonClient`. `consistency` is that of `get`."""
        super().__init__(url, timeout_s)
        self._mode = _MODES[consistency]

    def get(self, key: str) -> Any:
        """Return the value, or None."""
        return self._find([key], self._mode)[key].value

    def put(self, key: str, value: Any) -> None:
        """Set the value."""
        if not self._done([_set(key, value)]):
            raise DefiniteError("refused")

    def delete(self, key: str) -> None:
        """Remove the key. DefiniteError `not-found` if it does not exist, and `conflict` if
        another client has just changed it."""
        there = self._there(key)
        if not self._done([_unchanged(key, there), {"Verb": "delete", "Key": key}]):
            raise DefiniteError("conflict")

    def cas(self, key: str, expect: Any, value: Any) -> None:
        """Set the value if it is `expect`; otherwise DefiniteError `mismatch` or `not-found`, or
        `conflict` if another client has just changed it."""
        there = self._there(key)
        if _json(there.value) != _json(expect):
            raise DefiniteError("mismatch", f"the value is {there.value!r}")
        if not self._write({key: value}, {key: there}):
            raise DefiniteError("conflict", "another client has just changed the value")

    def _there(self, key: str) -> Found:
        found = self._read([key])[key]
        if found.revision == "0":
            raise DefiniteError("not-found")
        return found

    def _read(self, keys: Sequence[str]) -> dict[str, Found]:
        return self._find(keys, _CONSISTENT)

    def _write(self, values: Mapping[str, Any], read: Mapping[str, Found]) -> bool:
        unchanged = [_unchanged(key, found) for key, found in read.items()]
        return self._done([*unchanged, *(_set(key, value) for key, value in values.items())])

    def _find(self, keys: Sequence[str], mode: str) -> dict[str, Found]:
        # To get a key that does not exist would be an error; a tree may also have longer keys.
        answer = self._transact([{"Verb": "get-tree", "Key": key} for key in keys], mode)
        if answer is None:
            raise DefiniteError("refused")
        found = dict.fromkeys(keys, Found(None, "0"))
        for pair in (result["KV"] for result in answer["Results"] or ()):
            if pair["Key"] in found:
                value = msgspec.json.decode(b64decode(pair["Value"]))
                found[pair["Key"]] = Found(value, str(pair["ModifyIndex"]))
        return found

    def _done(self, operations: Sequence[Mapping[str, Any]]) -> bool:
        return self._transact(operations) is not None

    def _transact(
        self, operations: Sequence[Mapping[str, Any]], mode: str = ""
    ) -> dict[str, Any] | None:
        """Do all operations or none; return the answer, or None if one of them was refused."""
        status, answer = self.send("PUT", f"/v1/txn{mode}", [{"KV": each} for each in operations])
        if status == 200:
            return json_object(answer)
        if status == 409:
            return None
        if _NO_LEADER in answer:
            raise UnavailableError("no-leader")
        raise IndefiniteError("unclear", f"HTTP {status}: {answer[:200]!r}")


def _json(value: Any) -> bytes:
    return msgspec.json.encode(value)


def _set(key: str, value: Any) -> dict[str, Any]:
    return {"Verb": "set", "Key": key, "Value": b64encode(_json(value)).decode()}


def _unchanged(key: str, found: Found) -> dict[str, Any]:
    """Return the operation that is refused if the key was written since."""
    if found.revision == "0":
        return {"Verb": "check-not-exists", "Key": key}
    return {"Verb": "check-index", "Key": key, "Index": int(found.revision)}
