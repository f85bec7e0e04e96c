"""The timeline of service: when the store served, when it did not, and when labrys did not look.

Stalls, outages, failovers and availability all read it. The store served wherever no client had to
wait for long. Within a wait, it did not serve as long as labrys kept asking in vain. The rest of a
wait is not observed: labrys sent nothing, stood still, or asked only followers.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Final, NamedTuple

from labrys.checkers.checker import Evidence
from labrys.checkers.history import FAIL, FOREVER, OK, Operation
from labrys.checkers.op import Op
from labrys.checkers.promises.promise import NOT_YET
from labrys.checkers.run.errors import error_code, was_answered
from labrys.checkers.run.facts.after_heal import refers_to_leader
from labrys.checkers.run.facts.fault_spans import spans_of
from labrys.checkers.run.facts.times import Interval, Times
from labrys.checkers.run.facts.waits import SLOW_MIN_NS, Tries, Wait, Waits, joined
from labrys.checkers.support.fault_effects import losing_requests

REACH_NS: Final = 1_000_000_000
"""For how long after its end a failed request still speaks for the store."""
_REQUESTS_MIN: Final = 20
"""This many failures are an outage even if some node was not asked. Fewer may all have gone to a
minority that was down."""
_ONLY_READ: Final = frozenset({"mismatch", "not-found", NOT_YET})
"""A store that accepts no write can still give these responses."""


class Traffic(NamedTuple):
    """What a test says about its requests and its nodes."""

    is_read: Callable[[Op], bool] = lambda op: op.f == "read"
    roles: Sequence[Collection[str]] = ()
    """The nodes of each role."""
    follows_leader: bool = False
    followers_refuse: bool = False
    client_nodes: Collection[str] = ()
    timeout_ns: int = FOREVER
    """How long a client waits, unless it is patient. Waiting longer tells nothing new."""


class Unserved(NamedTuple):
    """What a wait shows about the store."""

    times: Times
    """When requests failed or hung."""
    is_outage: bool
    """Whether they were enough to speak for the whole store."""
    suspected: Times
    """The same, with the gaps in which labrys did not look."""


class Timeline:
    """Takes the requests of the main phase in order of invocation, and keeps only recent ones."""

    def __init__(self, evidence: Evidence, traffic: Traffic, kept_from_ns: int = FOREVER) -> None:
        """The single waits of at least `kept_from_ns` are kept in `reads` and `writes`."""
        self.reads, self.writes = Waits(kept_from_ns), Waits(kept_from_ns)
        self.spans = spans_of(evidence.faults)
        self.standstills = Times(evidence.standstills)
        self.end_ns = self.last_sent_ns = 0
        self._traffic = traffic
        self._nodes: dict[bool, set[str | None]] = {True: set(), False: set()}
        """The nodes that got writes, and the nodes that got reads."""
        self._asked = defaultdict[str | None, Times](Times)
        """By node: when it was asked in vain."""
        losing = spans_of(losing_requests(evidence.faults))
        self._losing = Times((span.start_ns, span.end_ns) for span in losing)
        self._away = defaultdict[str | None, Times](Times)
        for span in self.spans:
            if span.effects.halts_node or span.effects.cuts_connections:
                for node in span.planned.targets:
                    self._away[node].append(span.start_ns, span.end_ns)

    @property
    def has_reads(self) -> bool:
        """Whether a client has sent a read."""
        return bool(self._nodes[False])

    @property
    def has_requests(self) -> bool:
        """Whether a client has sent anything."""
        return any(self._nodes.values())

    def see(self, operation: Operation) -> tuple[bool, bool]:
        """Take a request. Return whether it is a write, and whether the store wrote for it."""
        invoke, end = operation.invoke, operation.completion
        self.last_sent_ns, end_ns = invoke.time, (end or invoke).time
        is_write = needs_writing = not self._traffic.is_read(invoke)
        is_served = end is not None
        if end is not None and end.type is not OK:
            needs_writing = is_write and error_code(end) not in _ONLY_READ
            is_served = serves(operation)
        self._nodes[is_write].add(invoke.node)
        if not is_served or end_ns - invoke.time >= SLOW_MIN_NS:
            waits = self.writes if needs_writing else self.reads
            waits.begin(self._tried(invoke, end, is_served=is_served), has_failed=not is_served)
        if is_served:
            self.serve(invoke.time, end_ns, has_written=needs_writing)
        elif end_ns > self.end_ns:
            self.end_ns = end_ns
        return is_write, needs_writing and is_served

    def serve(self, sent_ns: int, end_ns: int, *, has_written: bool) -> None:
        """Take a response that ends earlier waits."""
        self.reads.serve(sent_ns, end_ns)
        if has_written:
            self.writes.serve(sent_ns, end_ns)
        if end_ns > self.end_ns:
            self.end_ns = end_ns

    def finish(self) -> list[Wait]:
        """End the waits, and return them in order, joined where they overlap."""
        self.reads.finish(self.end_ns)
        self.writes.finish(self.end_ns)
        return joined(self.reads.overlapping + self.writes.overlapping)

    def unserved(self, wait: Wait) -> Unserved:
        """Return when the clients went without service during a wait."""
        return self._unserved(wait, wait.tries.values(), self._needed(wait), REACH_NS)

    def unserved_by(self, nodes: Collection[str], wait: Wait) -> Unserved:
        """Return when these nodes have provably served nobody during a wait.

        A fault may have swallowed the last requests, while new ones would have been served.
        """
        tries = [each for each in wait.tries.values() if each.node in nodes]
        needed = self._needed(wait).intersection(nodes)
        found = self._unserved(wait, tries, needed, 0)
        if not self._losing.within((0, wait.end_ns)):
            return found
        sent = (each._replace(until_ns=each.last_ns) for each in tries)
        return self._unserved(wait, sent, needed, 0)._replace(suspected=found.suspected)

    def _tried(self, invoke: Op, end: Op | None, *, is_served: bool) -> Tries:
        sent_ns, traffic = invoke.time, self._traffic
        until_ns = min((end or invoke).time, sent_ns + traffic.timeout_ns)
        self._asked[invoke.node].append(sent_ns, until_ns + REACH_NS)
        is_refusal = (
            not is_served
            and end is not None
            and end.type is FAIL
            and (traffic.followers_refuse or refers_to_leader(end))
        )
        return Tries(invoke.node, is_refusal, sent_ns, sent_ns, until_ns, (invoke.index,) * 2)

    def _needed(self, wait: Wait) -> set[str | None]:
        """Return the nodes that all have to fail. Any that was not asked could be the leader."""
        nodes = {*(self._nodes[True] or self._nodes[False])}
        if any(each.is_refusal for each in wait.tries.values()):
            nodes.update(self._traffic.client_nodes)
        whole = wait.start_ns, wait.end_ns
        return {node for node in nodes if not self._away[node].within(whole)} or nodes

    def _unserved(
        self, wait: Wait, tries: Iterable[Tries], needed: set[str | None], reach_ns: int
    ) -> Unserved:
        by_node: dict[str | None, Tries] = {}
        windows: list[Interval] = []
        failures = 0
        for each in tries:
            by_node[each.node] = by_node.get(each.node, each).joined(each)
            if not each.is_refusal:
                windows.append((each.first_ns - reach_ns, each.until_ns + reach_ns))
                failures += each.requests
        if is_everywhere := bool(needed) and needed <= by_node.keys():
            first_ns = max(by_node[node].first_ns for node in needed)
            until_ns = min(by_node[node].until_ns for node in needed)
            windows.append((first_ns - reach_ns, until_ns + reach_ns))
        suspected = Times(windows).within((wait.start_ns, min(wait.end_ns, self._horizon_ns())))
        asked = Times(part for node in by_node for part in self._asked[node].within(*suspected))
        # Clients that follow the leader have no reason to ask every node.
        is_enough = failures >= (1 if self._traffic.follows_leader else _REQUESTS_MIN)
        return Unserved(asked.without(self.standstills), is_everywhere or is_enough, suspected)

    def _horizon_ns(self) -> int:
        """Return when labrys stopped looking. A fault may have swallowed its last requests."""
        end_ns = self.last_sent_ns + REACH_NS
        return end_ns if self._losing.within((self.last_sent_ns, end_ns)) else FOREVER


def serves(operation: Operation) -> bool:
    """Whether the response is a success or a right refusal."""
    end = operation.completion
    return end is not None and (was_answered(operation) or error_code(end) in _ONLY_READ)
