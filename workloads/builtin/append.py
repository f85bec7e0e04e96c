"""The append workload: values are appended to one list per key, and reads return the whole list.

So a read shows the whole past of its key: a lost value, one that was appended twice, and two nodes
that disagree about the order.
"""

from typing import Any

from labrys.checkers.op import Op
from labrys.workloads.builtin.set import DistinctOps
from labrys.workloads.generator import Source
from labrys.workloads.keyed_workload import ReadOptions, final_reads, keyed_ops, validate
from labrys.workloads.store import KeyValueClient
from labrys.workloads.workload import Workload

READ_SHARE = 0.4


class AppendClient(KeyValueClient):
    """Appends to the list under a key."""

    def perform(self, op: Op) -> Any:
        """Append a value or read the list; a missing list is empty."""
        key = op.key if op.key is not None else "list"
        match op.f:
            case "read":
                values = self.kv.get(key)
                return [] if values is None else values
            case "append":
                self.kv.append(key, op.value)
                return op.value
            case f:
                raise ValueError(f"append: unknown operation {f!r}")


def main_ops(options: ReadOptions, concurrency: int) -> Source:
    """Return the ops of the main phase."""
    return keyed_ops(options, concurrency, lambda key: DistinctOps("append", READ_SHARE))


APPEND = Workload(
    name="append",
    description="appends to many lists, which are read as a whole; linearizable per key",
    model="append",
    reads=frozenset({"read"}),
    writes=frozenset({"append"}),
    options=ReadOptions,
    validate=validate,
    generator=main_ops,
    final_generator=final_reads,
    client=AppendClient,
    needs=frozenset({"get", "append"}),
    consistency=lambda options: options.consistency,
    sessions=lambda options: options.sessions,
)
