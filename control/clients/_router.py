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
from labrys.control.clients.worker import _ABOUT_DATA
from labrys.workloads.registry import WORKLOADS
from labrys.workloads.store import OPERATIONS
from labrys.workloads.workload import Workload

_TRIED_AGAIN: Final = 0.15
"""How often a worker still goes to its usual node, although that does not serve."""
_OVERDUE: Final = 4
"""An answer is overdue after so many mean latencies, and `_OVERDUE_NS` more."""
_OVERDUE_NS: Final = 20_000_000
_SMOOTHING: Final = 8
_STATELESS: Final = OPERATIONS | {"attempt"}


class _Service(msgspec.Struct):
    """How one node has treated reads, or writes."""

    has_failed: bool = False
    """Whether the operation that ended last was not served."""
    silent_since_ns: int | None = None
    """When the first operation began after that."""


class Router:
    """Sees the operations of clients, and says where the next one goes."""

    def __init__(self, nodes: Sequence[str], workload: Workload[Any], rng: random.Random) -> None:
        self._nodes = tuple(nodes)
        self._workload = workload
        self._is_read = workload.has_no_effect
        self._rng = rng
        is_ours = WORKLOADS.get(workload.name) is workload
        self._is_stateless = is_ours and workload.needs <= _STATELESS
        """Otherwise a connection may hold something, such as a lock or a watch, and its worker
        moves only after an operation that was not served."""
        self._reads = {node: _Service() for node in nodes}
        self._writes = {node: _Service() for node in nodes}
        self._first_reads: dict[str, bool] = {}
        """By node: whether it was served."""
        self._latency_ns: int | None = None
        self._served_at: dict[int, str] = {}
        """By worker: the node that served its last operation, if one did."""

    def for_final_reads(self, without: Collection[str]) -> "Router | None":
        """Return a new router if only some nodes served reads from the start. Otherwise each node
        has to answer its own share of the final reads."""
        if len({*self._first_reads.values()}) < 2:
            return None
        nodes = [node for node in self._nodes if node not in without]
        return Router(nodes, self._workload, self._rng)

    def node_for(self, op: Op, worker: int) -> str:
        """Return the node for an operation that a worker begins now."""
        node = self._choose(op, worker)
        service = self._services(op)[node]
        if service.silent_since_ns is None:
            service.silent_since_ns = op.time
        return node

    def see(self, invocation: Op, completion: Op, worker: int) -> None:
        """Note how an operation ended."""
        node = str(invocation.node)
        service = self._services(invocation)[node]
        service.silent_since_ns = None
        is_served = completion.type is OpType.OK or error_code(completion) in _ABOUT_DATA
        if self._is_read(invocation):
            self._first_reads.setdefault(node, is_served)
        if not is_served:
            service.has_failed = True
            self._served_at.pop(worker, None)
            return
        if service.has_failed:  # it is back, or the new leader: the other kind is worth a try, too
            self._reads[node].has_failed = self._writes[node].has_failed = False
        self._served_at[worker] = node
        taken_ns = completion.time - invocation.time
        mean_ns = taken_ns if self._latency_ns is None else self._latency_ns
        # One answer that waited for a heal must not spoil the mean.
        taken_ns = min(taken_ns, _OVERDUE * mean_ns + _OVERDUE_NS)
        self._latency_ns = mean_ns + (taken_ns - mean_ns) // _SMOOTHING

    def _choose(self, op: Op, worker: int) -> str:
        if not self._is_stateless and worker in self._served_at:
            return self._served_at[worker]
        services = self._services(op)
        usual = self._nodes[worker % len(self._nodes)]
        prompt = [node for node in self._nodes if not self._is_overdue(services[node], op.time)]
        serving = [node for node in prompt if not services[node].has_failed]
        best = serving or prompt
        if usual in best or not best or self._rng.random() < _TRIED_AGAIN:
            return usual
        return best[worker % len(best)]

    def _services(self, op: Op) -> dict[str, _Service]:
        return self._reads if self._is_read(op) else self._writes

    def _is_overdue(self, service: _Service, now_ns: int) -> bool:
        if service.silent_since_ns is None or self._latency_ns is None:
            return False
        return now_ns - service.silent_since_ns > _OVERDUE * self._latency_ns + _OVERDUE_NS
