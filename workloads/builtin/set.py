"""The set workload: elements are added and never removed, and every read returns all of them.

This is the cheapest check for lost acknowledged writes: every added element must be in each later
read, at the latest in the final ones.
"""

from enum import StrEnum
from functools import partial
from typing import Any

from labrys.checkers.op import Op, OpType
from labrys.workloads.eventual import workload
from labrys.workloads.eventual.owed import OwedElements
from labrys.workloads.generator import PENDING, Generator, Source, Step
from labrys.workloads.generator.context import Context
from labrys.workloads.keyed_workload import ReadOptions, keyed_ops
from labrys.workloads.store import KeyValueClient
from labrys.workloads.workload import Workload

SET_READ_SHARE = 0.1
"""Every read returns the whole set, so a few reads are enough."""


class Level(StrEnum):
    """The requirement for reads."""

    LINEARIZABLE = "linearizable"
    """They show everything that was acknowledged before they began."""
    EVENTUAL = "eventual"
    """They may be old; but in the end all nodes must agree, and have all that was acknowledged."""


class SetOptions(ReadOptions, frozen=True, forbid_unknown_fields=True):
    """Options of the set workload."""

    ops_per_key: int = 400
    """The number of operations on a key before a new key replaces it. Each key gets 90 to 100 % of
    this number."""
    level: Level = Level.LINEARIZABLE
    """When reads must include an element: immediately with `linearizable`, or only in the final
    reads with `eventual`."""
    converge_s: float | None = None
    """With level=eventual: how many seconds the nodes get to converge. The final reads are repeated
    during this time while nodes disagree or miss a write. The default is 30."""


class DistinctOps(Generator, frozen=True):
    """Reads of one key, and ops `f` with the values 1, 2, 3, ... Endless."""

    f: str
    read_share: float
    fresh: int = 1

    def op(self, ctx: Context) -> Step | None:
        process = ctx.free_process()
        if not isinstance(process, int):
            return PENDING, self
        if ctx.rng.random() < self.read_share:
            read = Op(type=OpType.INVOKE, process=process, f="read", time=ctx.time)
            return read, self
        op = Op(type=OpType.INVOKE, process=process, f=self.f, value=self.fresh, time=ctx.time)
        return op, DistinctOps(self.f, self.read_share, self.fresh + 1)


class SetClient(KeyValueClient):
    """Keeps a set as the list under a key."""

    def perform(self, op: Op) -> Any:
        """Add an element or read all of them; a missing set is empty."""
        key = op.key if op.key is not None else "set"
        match op.f:
            case "read":
                elements = self.kv.get(key)
                return [] if elements is None else elements
            case "add":
                self.kv.append(key, op.value)
                return op.value
            case f:
                raise ValueError(f"set: unknown operation {f!r}")


def main_ops(options: SetOptions, concurrency: int) -> Source:
    """Return the ops of the main phase."""
    ops = keyed_ops(options, concurrency, lambda key: DistinctOps("add", SET_READ_SHARE))
    return workload.announced(options, ops)


SET = Workload(
    name="set",
    description=(
        "elements are added to many sets, which are read during and after the test; no element may "
        "be lost"
    ),
    model="set-full",
    reads=frozenset({"read"}),
    writes=frozenset({"add"}),
    options=SetOptions,
    validate=workload.validate,
    generator=main_ops,
    final_generator=partial(workload.final_reads, OwedElements()),
    client=SetClient,
    needs=frozenset({"get", "append"}),
    consistency=lambda options: options.consistency,
    sessions=lambda options: options.sessions,
    level=lambda options: options.level,
)
