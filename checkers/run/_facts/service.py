"""The time without service in a run, and what each fault has contributed."""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Collection, Mapping, Sequence
from itertools import accumulate
from statistics import median
from typing import Any, Final, NamedTuple

from labrys.checkers._promises.promise import NOT_YET
from labrys.checkers.checker import Evidence
from labrys.checkers.history import _OK, FINAL, FOREVER, MAIN, Operation
from labrys.checkers.op import Op
from labrys.checkers.run._facts.fault_spans import Span, lost_leaders, recovery_ns, spans_of
from labrys.checkers.run._facts.outages import Outage, Outages
from labrys.checkers.run.errors import error_code, was_answered

_ONLY_READ: Final = frozenset({"mismatch", "not-found", NOT_YET})
"""A store that accepts no write can still give these responses."""


class Traffic(NamedTuple):
    """What a test says about its requests and its nodes."""

    is_read: Callable[[Op], bool] = lambda op: op.f == "read"
    roles: Sequence[Collection[str]] = ()
    """The nodes of each role."""
    follows_leader: bool = False


class Service:
    """Takes operations in order of invocation."""

    def __init__(self, evidence: Evidence, traffic: Traffic, final_ns: int) -> None:
        """`final_ns` is when the final phase began."""
        self._final_ns = final_ns
        self._preparing_ns: int | None = None
        """How long labrys took to prepare the final reads, which is not the store's time."""
        self._is_read = traffic.is_read
        self._spans = spans = spans_of(evidence.faults)
        self._leaders = evidence._leaders
        self._failovers = dict(lost_leaders(spans, evidence._leaders, traffic.roles))
        self._outages = Outages(follows_leader=traffic.follows_leader)
        self._nodes: dict[bool, set[str | None]] = {True: set(), False: set()}
        """The nodes that got writes, and the nodes that got reads."""
        self._moments = sorted({-1, *(at for each in spans for at in (each.start_ns, each.end_ns))})
        self._sent_ns = [FOREVER] * len(self._moments)
        self._served_ns = [FOREVER] * len(self._moments)
        """Both are the earliest among the writes that were sent between a moment and the next."""
        self._end_ns = 0

    def see(self, operation: Operation, phase: str) -> None:
        """Take one more operation."""
        invoke, end = operation.invoke, operation.completion
        if invoke.time < 0 or phase not in (MAIN, FINAL):
            return
        sent_ns, end_ns = invoke.time, (end or invoke).time
        is_write = needs_writing = not self._is_read(invoke)
        is_served = end is not None
        if end is not None and end.type is not _OK:
            needs_writing = is_write and error_code(end) not in _ONLY_READ
            is_served = was_answered(operation) or error_code(end) in _ONLY_READ
        if phase == MAIN:
            self._nodes[is_write].add(invoke.node)
            self._outages.see(sent_ns, end_ns if is_served else None, invoke.node, needs_writing)
        else:
            if self._preparing_ns is None:
                self._preparing_ns = max(sent_ns - self._final_ns - 1, 0)
            sent_ns, end_ns = sent_ns - self._preparing_ns, end_ns - self._preparing_ns
            is_write = needs_writing = True  # The phase begins after a write through every node.
            if is_served:
                self._outages.serve(sent_ns, end_ns, is_write)
        if end_ns > self._end_ns:
            self._end_ns = end_ns
        if is_write:
            place = bisect_left(self._moments, sent_ns) - 1
            if sent_ns < self._sent_ns[place]:
                self._sent_ns[place] = sent_ns
            if needs_writing and is_served and end_ns < self._served_ns[place]:
                self._served_ns[place] = end_ns

    def figures(self) -> dict[str, Any]:
        """Return the figures as JSON values; there are none without a request."""
        if not (nodes := self._nodes[True] or self._nodes[False]):
            return {}
        outages = self._outages.finish(self._end_ns, nodes)
        lengths = [each.end_ns - each.start_ns for each in outages]
        sent, served = map(self._first_after, (self._sent_ns, self._served_ns))
        faults = [
            self._of_fault(span, outages, sent[span.end_ns], served[span.start_ns])
            for span in self._spans
        ]
        data = {
            "downtime_s": _seconds(sum(lengths)),
            "longest_outage_s": _seconds(max(lengths, default=0)),
            "faults": faults,
        }
        if faults:
            data["slowest_recovery_s"] = max(each["recovery_s"] for each in faults)
        if failovers := [each["failover_s"] for each in faults if "failover_s" in each]:
            data |= {"failover_s": median(failovers), "slowest_failover_s": max(failovers)}
        return data

    def _first_after(self, times: Sequence[int]) -> dict[int, int]:
        return dict(zip(reversed(self._moments), accumulate(reversed(times), min), strict=True))

    def _of_fault(
        self, span: Span, outages: Sequence[Outage], retried_ns: int, served_ns: int
    ) -> dict[str, Any]:
        """`retried_ns` is when the first write after the heal was sent, and `served_ns` when the
        first one after the start of the fault was acknowledged."""
        fault = span.planned
        first = bisect_right(outages, span.start_ns, key=lambda each: each.end_ns)
        own = outages[first : bisect_right(outages, retried_ns, key=lambda each: each.start_ns)]
        recovered_ns = recovery_ns(span.end_ns, own[-1].end_ns, self._spans) if own else 0
        facts = {
            "id": fault.id,
            "kind": fault.kind,
            "outage_s": _seconds(sum(o.end_ns - max(o.start_ns, span.start_ns) for o in own)),
            "recovery_s": _seconds(recovered_ns),
        }
        if fault.id in self._failovers and span.start_ns < self._end_ns:
            until_ns = min(served_ns, self._failovers[fault.id], self._end_ns)
            facts["leader"] = self._leaders[fault.id]
            facts["failover_s"] = _seconds(until_ns - span.start_ns)
        return facts


def service_in_words(figures: Mapping[str, Any]) -> list[str]:
    """Return the parts of a summary that are about outages."""
    parts = []
    if figures.get("downtime_s"):
        total, longest = figures["downtime_s"], figures["longest_outage_s"]
        parts.append(f"{total:.1f} s without service, longest outage {longest:.1f} s")
    if "failover_s" in figures:
        parts.append(f"failover {figures['failover_s']:.2f} s")
    if figures.get("slowest_recovery_s", 0) > figures.get("recovery_s", 0) + 0.01:
        parts.append(f"slowest recovery {figures['slowest_recovery_s']:.2f} s")
    return parts


def _seconds(time_ns: int) -> float:
    return round(time_ns / 1e9, 6)
