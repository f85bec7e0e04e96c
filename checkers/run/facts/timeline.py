"""The timeline of service: when the store served, when it did not, and when labrys did not look.

Stalls, outages, failovers and availability all read it. The store served wherever no client had to
wait for long. Within a wait, it did not serve as long as labrys kept asking in vain. The rest of a
wait is not observed: labrys sent nothing, stood still, or asked only followers.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from labrys.checkers.checker import Evidence
from labrys.checkers.history import FAIL, FOREVER, OK, Operation
from labrys.checkers.op import Op
from labrys.checkers.promises.promise import NOT_YET
from labrys.checkers.run.errors import error_code, is_own_refusal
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
_READS_MIN: Final = 5
"""While writes succeed, fewer failed reads in a row are not an outage."""
_OF_LOCKS: Final = frozenset({"held", "fenced"})
_REFUSALS: Final = frozenset({"mismatch", "not-found", NOT_YET, *_OF_LOCKS})
"""The responses that the data can explain. It never explains an abort with `conflict`."""
_PLAIN_REFUSALS: Final = {
    **dict.fromkeys(("write", "append", "enqueue", "send"), frozenset[str]()),
    "add": _OF_LOCKS,
    "read": frozenset({"not-found", NOT_YET}),
}
"""The same for the operations that have no condition."""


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
        self._failed_reads = Waits(kept_from_ns)
        """Only a read ends these waits, while any response ends those in `reads`."""
        self.unread: list[Wait] = []
        """After `finish`: the single waits in which all reads failed, whatever else was served."""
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
            is_served = serves(end)
            needs_writing = is_write and not is_served  # A refusal hides no failed write.
        self._nodes[is_write].add(invoke.node)
        if not is_served or end_ns - invoke.time >= SLOW_MIN_NS:
            waits = self.writes if needs_writing else self.reads
            tries = self._tried(invoke, end, is_served=is_served)
            waits.begin(tries, has_failed=not is_served)
            if not (is_write or is_served):
                self._failed_reads.begin(tries, has_failed=True)
        if is_served:
            self.serve(invoke.time, end_ns, has_written=needs_writing, has_read=not is_write)
        elif end_ns > self.end_ns:
            self.end_ns = end_ns
        return is_write, needs_writing and is_served

    def serve(self, sent_ns: int, end_ns: int, *, has_written: bool, has_read: bool) -> None:
        """Take a response that ends earlier waits."""
        self.reads.serve(sent_ns, end_ns)
        if has_written:
            self.writes.serve(sent_ns, end_ns)
        if has_read:
            self._failed_reads.serve(sent_ns, end_ns)
        if end_ns > self.end_ns:
            self.end_ns = end_ns

    def finish(self) -> list[Wait]:
        """End the waits, and return them in order, joined where they overlap."""
        for each in (self.reads, self.writes, self._failed_reads):
            each.finish(self.end_ns)
        self.unread = [*self._read_outages(self._failed_reads.single)]
        unread = self._read_outages(self._failed_reads.overlapping)
        return joined([*self.reads.overlapping, *self.writes.overlapping, *unread])

    def unserved(self, wait: Wait) -> Unserved:
        """Return when the clients went without service during a wait."""
        return self._unserved(wait, wait.tries.values(), self._needed(wait), REACH_NS)

    def unserved_by(self, nodes: Collection[str], wait: Wait) -> Unserved:
        """Return when these nodes have provably served nobody during a wait.

        A fault may have swallowed the last requests, while new ones would have been served. The
        whole time in which the nodes were asked is suspected, even if they refused as followers do.
        """
        tries = [each for each in wait.tries.values() if each.node in nodes]
        needed = self._needed(wait).intersection(nodes)
        asked = Times((each.first_ns, each.until_ns) for each in tries)
        if self._losing.within((0, wait.end_ns)):
            tries = [each._replace(until_ns=each.last_ns) for each in tries]
        suspected = Times([asked.extent] if asked else ()).within(self._watched(wait))
        return self._unserved(wait, tries, needed, 0)._replace(suspected=suspected)

    def _read_outages(self, waits: Iterable[Wait]) -> Iterator[Wait]:
        """Yield the waits in which reads kept failing on every node, each up to its last read."""
        for wait in waits:
            tries = wait.tries.values()
            shown = Wait(wait.start_ns, max(each.last_ns for each in tries))
            shown.tries = wait.tries
            if (
                shown.end_ns - shown.start_ns > REACH_NS
                and sum(each.requests for each in tries) >= _READS_MIN
                and self._needed(shown) <= {each.node for each in tries}
            ):
                yield shown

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
        suspected = Times(windows).within(self._watched(wait))
        asked = Times(part for node in by_node for part in self._asked[node].within(*suspected))
        # Clients that follow the leader have no reason to ask every node.
        is_enough = failures >= (1 if self._traffic.follows_leader else _REQUESTS_MIN)
        return Unserved(asked.without(self.standstills), is_everywhere or is_enough, suspected)

    def _watched(self, wait: Wait) -> Interval:
        """Return a wait until labrys stopped looking. A fault may swallow the last requests."""
        end_ns = self.last_sent_ns + REACH_NS
        horizon_ns = end_ns if self._losing.within((self.last_sent_ns, end_ns)) else FOREVER
        return wait.start_ns, min(wait.end_ns, horizon_ns)


def serves(end: Op) -> bool:
    """Whether a response is a success, or a refusal that the data can explain."""
    if end.type is OK or is_own_refusal(end):
        return True
    return error_code(end) in _PLAIN_REFUSALS.get(end.f, _REFUSALS)
