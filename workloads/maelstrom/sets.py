"""The g-set and broadcast workloads: one set that only grows, and that all nodes have in the end.

They differ in their words, and in that a broadcast begins with a topology.
"""

import math
from collections.abc import Sequence
from enum import StrEnum
from functools import partial
from typing import Any, Final

from msgspec.structs import replace

from labrys.checkers.checker import Checker
from labrys.checkers.eventual.stable_latency import StableLatency
from labrys.checkers.op import Op
from labrys.checkers.text import as_key
from labrys.workloads.builtin.set import DistinctOps
from labrys.workloads.generator import Source
from labrys.workloads.lines.envelope import Body, Messenger
from labrys.workloads.maelstrom import eventual
from labrys.workloads.maelstrom.client import NEEDS, ask, client_of, is_list
from labrys.workloads.maelstrom.workload import assert_no_key, form_of_answers
from labrys.workloads.workload import Workload

_READ_SHARE: Final = 0.5
"""Limits for the messages per operation count on this."""


class Topology(StrEnum):
    """How the nodes are linked. A link leads both ways, and every node can be reached."""

    GRID = "grid"
    """A square, filled row by row."""
    LINE = "line"
    TOTAL = "total"
    TREE = "tree"
    """The same as tree2."""
    TREE2 = "tree2"
    TREE3 = "tree3"
    TREE4 = "tree4"
    """Filled level by level, with up to four children for each node."""


class GSetOptions(eventual.EventualOptions, frozen=True, forbid_unknown_fields=True):
    """Options of the g-set workload."""

    stable_median_ms: float | None = None
    """The limit for the median stable latency. An element's stable latency is the time after its
    acknowledgement during which reads could still miss it."""
    stable_max_ms: float | None = None
    """The limit for the maximum stable latency."""


class BroadcastOptions(GSetOptions, frozen=True, forbid_unknown_fields=True):
    """Options of the broadcast workload."""

    topology: Topology = Topology.GRID
    """The topology that determines each node's neighbours."""


def _perform(added: str, listed: str, messenger: Messenger, op: Op) -> Any:
    """`added` and `listed` are the fields with one element, and with all of them."""
    if op.f != "read":
        ask(messenger, op.f, **{added: op.value})
        return op.value
    elements = ask(messenger, "read").field(listed, "a list", is_list) or []
    if set(map(type, elements)) <= {int}:  # the list stands for a set, and may repeat an element
        return list(dict.fromkeys(elements))
    return list({as_key(element): element for element in elements}.values())


def _main_ops(f: str, options: GSetOptions, concurrency: int) -> Source:
    """The first element is 0, as in Maelstrom: a program may mistake it for no element."""
    return eventual.announced(DistinctOps(f, _READ_SHARE, fresh=0))


def _validate(options: GSetOptions, concurrency: int) -> None:
    eventual.validate(options, concurrency)
    for name in ("stable_median_ms", "stable_max_ms"):
        limit_ms = getattr(options, name)
        if limit_ms is not None and not 0 <= limit_ms < math.inf:
            raise ValueError(f"{name} must be 0 or more milliseconds, not {limit_ms:g}")


def _also_checked(options: GSetOptions) -> Sequence[Checker]:
    latency = StableLatency(median_ms=options.stable_median_ms, max_ms=options.stable_max_ms)
    return [latency, *form_of_answers(options)]


def _topology(options: BroadcastOptions, nodes: Sequence[str]) -> list[Body]:
    return [{"type": "topology", "topology": neighbours(options.topology, nodes)}]


def neighbours(topology: Topology, nodes: Sequence[str]) -> dict[str, list[str]]:
    """Return the neighbours of each node."""
    return {
        node: [
            other
            for there, other in enumerate(nodes)
            if there != here and _are_linked(topology, here, there, len(nodes))
        ]
        for here, node in enumerate(nodes)
    }


def _are_linked(topology: Topology, one: int, other: int, count: int) -> bool:
    earlier, later = sorted((one, other))
    match topology:
        case Topology.TOTAL:
            return True
        case Topology.LINE:
            return later == earlier + 1
        case Topology.GRID:
            side = math.isqrt(count - 1) + 1
            return later == earlier + side or (later == earlier + 1 and later % side > 0)
        case _:
            children = int(topology.removeprefix("tree") or 2)
            return earlier == (later - 1) // children


G_SET: Workload[Any] = Workload(
    name="maelstrom-g-set",
    description="elements are added to one set; in the end every node must have all of them",
    model="set-full",
    reads=frozenset({"read"}),
    writes=frozenset({"add"}),
    options=GSetOptions,
    validate=_validate,
    generator=partial(_main_ops, "add"),
    final_generator=eventual.final_reads,
    client=client_of(partial(_perform, "element", "value")),
    needs=NEEDS,
    also_checked=_also_checked,
    check_operation=assert_no_key,
)

BROADCAST = replace(
    G_SET,
    name="maelstrom-broadcast",
    description="messages are broadcast; in the end every node must have all of them",
    writes=frozenset({"broadcast"}),
    options=BroadcastOptions,
    generator=partial(_main_ops, "broadcast"),
    client=client_of(partial(_perform, "message", "messages")),
    first_requests=_topology,
)
