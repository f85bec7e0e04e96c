"""The interface of key-value stores, as workloads use it.

Separate from the HTTP client in `http_store`, so that importing a workload does not import an HTTP
library.
"""

from collections.abc import Sequence
from enum import StrEnum
from typing import Any, Final, Protocol

import msgspec

from labrys.checkers.op import Op, OpType

OPERATIONS: Final = frozenset({"get", "put", "delete", "cas", "append", "add", "txn"})
"""The operations that a `KeyValue` may offer: a workload needs some, a system offers some."""


class Consistency(StrEnum):
    """The consistency of a read."""

    LINEARIZABLE = "linearizable"
    LEASE = "lease"
    """Also linearizable, as long as clocks run at about the same rate."""
    STALE = "stale"
    """Reads the local state of the node, which may be out of date."""
    SERIALIZABLE = "serializable"
    """etcd's name for a stale read."""


class KeyValue(Protocol):
    """One worker's connection to a key-value store that holds JSON values.

    Every operation raises DefiniteError if it certainly had no effect, and IndefiniteError if its
    outcome is unknown.
    """

    def open(self) -> None:
        """Prepare the connection without touching any data."""

    def get(self, key: str) -> Any:
        """Return the value, or None."""

    def put(self, key: str, value: Any) -> None:
        """Set the value."""

    def delete(self, key: str) -> None:
        """Remove the key. Raises DefiniteError with the code `not-found` if it does not exist."""

    def cas(self, key: str, expect: Any, value: Any) -> None:
        """Set the value if it equals `expect`, or raise DefiniteError `mismatch` or `not-found`."""

    def append(self, key: str, value: Any) -> None:
        """Append to the list stored at the key, creating the list if necessary."""

    def add(self, key: str, delta: int) -> int:
        """Add to the number under the key (0 if it does not exist), and return the sum."""

    def txn(self, ops: Sequence[Sequence[Any]]) -> list[list[Any]]:
        """Atomically run a list of `["r", key, null]`, `["w", key, v]` and `["append", key, v]`.

        Return the list with the read values filled in, using null for a missing key. Either all
        steps take effect or none does.
        """

    def close(self) -> None:
        """Disconnect. Never raises."""


class WatchedKeyValue(KeyValue, Protocol):
    """A store that can also report changes. List `watch` in the system's `offers`."""

    def watch(self, prefix: str, after: int | None, *, bookmark: bool) -> list[list[Any]]:
        """Return, in order, the changes since revision `after` to keys that start with `prefix`.

        Each change is `[revision, value]`. If there are none yet, the call may wait briefly. An
        `after` of 0 means from the beginning. None means from now on, or since the last response if
        this connection is already watching. With `bookmark`, also ask the store for its current
        revision: an entry `[revision]` means that all changes up to that revision were reported.
        """


class AnsweringKeyValue(KeyValue, Protocol):
    """A store whose refusals report the value they found, so that refusals can be checked too.

    List `attempt` in the system's `offers`.
    """

    def attempt(self, f: str, *arguments: Any) -> dict[str, Any]:
        """Run the `KeyValue` operation `f`, and return `{"ok": result}` or a refusal.

        A refusal is `{"mismatch": value}`, `{"wrong-type": value}` or `{"not-found": null}`.
        """


class KeyValueClient:
    """The `Client` of a workload on a key-value store; a subclass performs the ops."""

    def __init__(self, kv: KeyValue) -> None:
        """Perform ops on `kv`, which only this client uses."""
        self.kv = kv

    def open(self) -> None:
        """Open the connection."""
        self.kv.open()

    def invoke(self, op: Op) -> Op:
        """Perform `op`; raises what the store raises."""
        value = self.perform(op)
        # A repeated write asks other nodes, too. A connection that passes on calls has any name.
        other = getattr(self.kv, "answered_by", None)
        node = other if isinstance(other, str) else op.node
        return msgspec.structs.replace(op, type=OpType.OK, value=value, node=node)

    def perform(self, op: Op) -> Any:
        """Do the op, and return the value of its completion.

        Raises DefiniteError when it certainly had no effect. After any other error the outcome is
        unknown.
        """
        raise NotImplementedError

    def close(self) -> None:
        """Close the connection."""
        self.kv.close()
