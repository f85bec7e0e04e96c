"""Chooses the node of each operation, so that clients follow the leader.

It needs no name of a leader, only which nodes serve reads and which serve writes. Every worker has
a usual node, and goes there as long as that serves its kind of operation. Otherwise it mostly goes
to one that does, and now and then tries its own again. So:

- where all nodes serve, no client moves until a fault;
- where only the leader does, most operations go there, and the others find the next leader;
- reads stay at a follower or a deposed leader for as long as it answers them.

A node that is cut off does not refuse, it just keeps its clients waiting. So it also counts as not
serving once an answer is overdue, long before the operation times out.
"""

import random
from collections.abc import Collection, Sequence
from typing import Any, Final

import msgspec

from labrys.checkers.op import Op, OpType
from labrys.checkers.run.errors import error_code
from labrys.control.clients.worker import ABOUT_DATA
from labrys.workloads.registry import WORKLOADS
from labrys.workloads.store import OPERATIONS
from labrys.workloads.workload import Workload

_TRIED_AGAIN: Final = 0.1
"""How often a worker still goes to its usual node, although that does not serve."""
_OVERDUE: Final = 4
"""An answer is overdue after so many mean latencies, and `_OVERDUE_NS` more."""
_OVERDUE_NS: Final = 20_000_000
_SMOOTHING: Final = 8
_STATELESS: Final = OPERATIONS | {"attempt"}


def is_stateless(workload: Workload[Any]) -> bool:
    """Whether it is known that the connections of a workload hold nothing between operations."""
    return WORKLOADS.get(workload.name) is workload and workload.needs <= _STATELESS


class _Service(msgspec.Struct):
    """How one node has treated reads, or writes."""

    served_first: bool | None = None
    """Whether the first operation that ended was served."""
    has_failed: bool = False
    """Whether the last one was not."""
    silent_since_ns: int | None = None
    """When the next one began after that."""


class Router:
    """Sees the operations of clients, and says where the next one goes."""

    def __init__(self, nodes: Sequence[str], workload: Workload[Any], rng: random.Random) -> None:
        self._nodes = tuple(nodes)
        self._workload = workload
        self._rng = rng
        self._is_stateless = is_stateless(workload)
        """Otherwise a connection may hold something, such as a lock or a watch, and its worker
        moves only after an operation that was not served."""
        self._services = {
            is_read: {node: _Service() for node in nodes} for is_read in (True, False)
        }
        self._routed = {*self._services}
        """Whether reads (True) and writes (False) may leave the usual node."""
        self._latency_ns: int | None = None
        self._served_at: dict[int, str] = {}
        """By worker: the node that served its last operation, if one did."""

    def for_final_reads(self, without: Collection[str]) -> "Router":
        """Return a new router that does not move what all nodes treated alike from the start.

        Each node then has to answer its own share of the final reads.
        """
        final = Router([n for n in self._nodes if n not in without], self._workload, self._rng)
        final._routed = {
            is_read
            for is_read, services in self._services.items()
            if {service.served_first for service in services.values()} not in ({True}, {False})
        }
        return final

    def node_for(self, op: Op, worker: int) -> str:
        """Return the node for an operation that a worker begins now."""
        is_read = self._workload.has_no_effect(op)
        node = self._choose(worker, op.time, is_read=is_read)
        service = self._services[is_read][node]
        if service.silent_since_ns is None:
            service.silent_since_ns = op.time
        return node

    def see(self, invocation: Op, completion: Op, worker: int) -> None:
        """Note how an operation ended."""
        node = str(invocation.node)
        service = self._services[self._workload.has_no_effect(invocation)][node]
        service.silent_since_ns = None
        is_served = completion.type is OpType.OK or error_code(completion) in ABOUT_DATA
        if service.served_first is None:
            service.served_first = is_served
        if not is_served:
            service.has_failed = True
            self._served_at.pop(worker, None)
            return
        if service.has_failed:  # it is back, or the new leader: the other kind is worth a try, too
            for services in self._services.values():
                services[node].has_failed = False
        self._served_at[worker] = node
        taken_ns = completion.time - invocation.time
        mean_ns = taken_ns if self._latency_ns is None else self._latency_ns
        # One answer that waited for a heal must not spoil the mean.
        taken_ns = min(taken_ns, _OVERDUE * mean_ns + _OVERDUE_NS)
        self._latency_ns = mean_ns + (taken_ns - mean_ns) // _SMOOTHING

    def _choose(self, worker: int, now_ns: int, *, is_read: bool) -> str:
        if not self._is_stateless and worker in self._served_at:
            return self._served_at[worker]
        usual = self._nodes[worker % len(self._nodes)]
        if is_read not in self._routed:
            return usual
        services = self._services[is_read]
        prompt = [node for node in self._nodes if not self._is_overdue(services[node], now_ns)]
        best = [node for node in prompt if not services[node].has_failed] or prompt
        if usual in best or not best or self._rng.random() < _TRIED_AGAIN:
            return usual
        return best[worker % len(best)]

    def _is_overdue(self, service: _Service, now_ns: int) -> bool:
        if service.silent_since_ns is None or self._latency_ns is None:
            return False
        return now_ns - service.silent_since_ns > _OVERDUE * self._latency_ns + _OVERDUE_NS
