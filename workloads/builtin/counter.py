"""The counter workload: every op adds one, and reads return the sum.

An addition is not idempotent: if a repeated one is executed twice, every later read shows it.
"""

from functools import partial
from typing import Any

from labrys.checkers.op import Op
from labrys.workloads.builtin.set import Level
from labrys.workloads.eventual import workload
from labrys.workloads.eventual.owed import OwedSum
from labrys.workloads.generator import Source, mix, repeat, template
from labrys.workloads.keyed_workload import ReadOptions, keyed_ops
from labrys.workloads.store import KeyValueClient
from labrys.workloads.workload import Workload

READ_SHARE = 0.4


class CounterOptions(ReadOptions, frozen=True, forbid_unknown_fields=True):
    """Options of the counter workload."""

    level: Level = Level.LINEARIZABLE
    """When reads must include an addition: immediately with `linearizable`, or only in the final
    reads with `eventual`."""
    converge_s: float | None = None
    """With level=eventual: how many seconds the nodes get to converge. The final reads are repeated
    during this time while nodes disagree or miss a write. The default is 30."""


class CounterClient(KeyValueClient):
    """Keeps the counter as the number under a key."""

    def perform(self, op: Op) -> Any:
        """Add to the counter or read it; a missing one is 0."""
        key = op.key if op.key is not None else "counter"
        match op.f:
            case "read":
                value = self.kv.get(key)
                return 0 if value is None else value
            case "add":
                self.kv.add(key, op.value)
                return op.value
            case f:
                raise ValueError(f"counter: unknown operation {f!r}")


def main_ops(options: ReadOptions, concurrency: int) -> Source:
    """Return the ops of the main phase."""
    reads, adds = repeat(template("read")), repeat(template("add", 1))
    ops = mix(reads, adds, weights=[READ_SHARE, 1 - READ_SHARE])
    return workload.announced(options, keyed_ops(options, concurrency, lambda key: ops))


COUNTER: Workload[CounterOptions] = Workload(
    name="counter",
    description="increments and reads many counters; linearizable per key",
    model="counter",
    reads=frozenset({"read"}),
    writes=frozenset({"add"}),
    options=CounterOptions,
    validate=workload.validate,
    generator=main_ops,
    final_generator=partial(workload.final_reads, OwedSum()),
    client=CounterClient,
    needs=frozenset({"get", "add"}),
    consistency=lambda options: options.consistency,
    sessions=lambda options: options.sessions,
    level=workload.level,
)
