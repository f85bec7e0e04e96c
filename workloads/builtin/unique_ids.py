"""The unique-ids workload: every client takes ids from one counter, and no two may be equal.

An id is the value of the counter after adding one. An id that no client received is lost, which
does no harm, but two clients must never get the same one.
"""

from collections.abc import Iterable
from typing import Any

import msgspec

from labrys.checkers.op import Op
from labrys.workloads.generator import Source, relay, repeat, template
from labrys.workloads.keyed_workload import FINAL_RETRY_S
from labrys.workloads.store import KeyValueClient
from labrys.workloads.workload import Workload

COUNTER = "ids"
"""The key of the counter."""


class UniqueIdsOptions(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Options of the unique-ids workload."""

    sessions: bool = False
    """Whether each client has a session, and repeats a request until it has an id."""


class UniqueIdsClient(KeyValueClient):
    """Takes ids from the number under one key."""

    def perform(self, op: Op) -> Any:
        """Return an id."""
        if op.f != "generate":
            raise ValueError(f"unique-ids: unknown operation {op.f!r}")
        return self.kv.add(COUNTER, 1)


def main_ops(options: UniqueIdsOptions, concurrency: int) -> Source:
    """Return the ops of the main phase."""
    return repeat(template("generate"))


def final_ops(options: UniqueIdsOptions, concurrency: int, recorded: Iterable[Op]) -> Source:
    """Return an id for every worker: if nodes lost updates of the counter, ids are repeated."""
    return relay([template("generate")], concurrency, by_all=1, pause_s=FINAL_RETRY_S)


UNIQUE_IDS = Workload(
    name="unique-ids",
    description="ids are taken from one counter; none may be given out twice",
    model="unique-ids",
    reads=frozenset(),
    writes=frozenset({"generate"}),
    options=UniqueIdsOptions,
    validate=lambda options, concurrency: None,
    generator=main_ops,
    final_generator=final_ops,
    client=UniqueIdsClient,
    needs=frozenset({"add"}),
    sessions=lambda options: options.sessions,
)
