"""Faults in how the store executes what is committed."""

from collections.abc import Sequence
from typing import Any

from labrys.node.bugs.variant import variant
from labrys.node.outcome import Outcome
from labrys.node.state_machine.commands import Cas, Command
from labrys.node.state_machine.machine import Machine


class LocalCache(Machine):
    """Evaluates a compare-and-set against a cache of the commands that this process has executed.

    The cache is empty after a start from a snapshot, so the nodes get different results.

    Seen in: etcd #14571, where what was applied depended on a cache that was not loaded again.
    Seen by: raft (state machine safety)
    """

    def __init__(self) -> None:
        super().__init__()
        self._cached: set[str] = set()

    def _execute(self, command: Command) -> Outcome:
        match command:
            case Cas(key) if key not in self._cached:
                return Outcome("mismatch", self.revision, self.get(key).value)
            case _:
                return super()._execute(command)

    def _set(self, key: str, cell: Any) -> Outcome:
        self._cached.add(key)
        return super()._set(key, cell)


class HalfRefused(Machine):
    """Keeps a transaction's earlier writes when one of its operations is refused.

    Seen in: etcd #18679, where a transaction that failed in the middle kept its earlier writes.
    Seen by: linearizable, with operations that are refused
    """

    def _transact(self, ops: Sequence[tuple[str, str, Any]]) -> Outcome:
        outcome = super()._transact(ops)
        fitting = len(ops) if outcome.code == "ok" else 0
        while outcome.code != "ok" and fitting < len(ops) - 1:
            done = super()._transact(ops[fitting : fitting + 1])
            if done.code != "ok":
                break
            fitting += 1
        return outcome


BUGS = {
    "local-cache": variant(
        "compare-and-set uses a process-local cache, so replicas diverge", LocalCache
    ),
    "half-refused": variant(
        "a rejected transaction does not roll back its earlier writes", HalfRefused
    ),
}
