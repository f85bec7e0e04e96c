"""Finds the times in which a store served no write.

Blocked clients send few requests, so a share of the requests says little about an outage. Instead,
each write begins a *wait*, which lasts until this write or a later one is acknowledged. A read
begins a wait too, because it can block a client, and any later response ends that one. Long waits
that overlap form an outage. A pause of the clients never begins one.

A slower response or a failure can only lengthen waits. A worse store therefore never has less time
without service.
"""

from collections import deque
from typing import Final, NamedTuple

from labrys.checkers.history import FOREVER

FAILED_MIN_NS: Final = 200_000_000
"""A failed request's wait is long if the requests of this much time after it have failed too."""
SLOW_MIN_NS: Final = 500_000_000
"""Any wait of this length is long."""
REQUESTS_MIN: Final = 20
"""This many long waits are an outage even if some node was not asked. Fewer requests may all have
gone to a minority that was down."""


class Outage(NamedTuple):
    """Long waits that overlap."""

    start_ns: int
    end_ns: int
    requests: int
    nodes: frozenset[str | None]

    def joined(self, later: "Outage") -> "Outage":
        """Return the outage that consists of both."""
        end_ns, requests = max(self.end_ns, later.end_ns), self.requests + later.requests
        return Outage(self.start_ns, end_ns, requests, self.nodes | later.nodes)


class _Waits:
    """The waits of reads, or of writes."""

    def __init__(self) -> None:
        self.ended: list[Outage] = []
        self.recent: deque[tuple[int, int, str | None]] = deque()
        """The start, least length and node of each wait that may yet turn out to be short."""
        self._responses: deque[tuple[int, int]] = deque()
        """When served requests were sent and answered, without those that a later one overtook."""
        self._served_ns = -1
        """When the last of them was sent."""
        self.unserved: Outage | None = None
        """The long waits after which no request has been served. They share their end."""

    def serve(self, sent_ns: int, at_ns: int) -> None:
        responses, recent, brief = self._responses, self.recent, []
        while recent and recent[-1][0] >= max(sent_ns - FAILED_MIN_NS + 1, self._served_ns):
            brief.append(recent.pop())
        recent.extend((start_ns, SLOW_MIN_NS, node) for start_ns, _, node in reversed(brief))
        self._served_ns = sent_ns
        while responses and responses[-1][1] >= at_ns:
            responses.pop()
        responses.append((sent_ns, at_ns))

    def advance(self, now_ns: int) -> None:
        """Settle the waits that no request from now on can shorten."""
        responses, recent = self._responses, self.recent
        while responses and responses[0][1] <= now_ns:
            sent_ns, end_ns = responses.popleft()
            if self.unserved is not None:
                _add(self.ended, self.unserved._replace(end_ns=end_ns))
                self.unserved = None
            while recent and recent[0][0] <= sent_ns:
                start_ns, least_ns, node = recent.popleft()
                if end_ns - start_ns >= least_ns:
                    _add(self.ended, Outage(start_ns, end_ns, 1, frozenset({node})))
        while not responses and recent and now_ns - recent[0][0] >= recent[0][1]:
            start_ns, _, node = recent.popleft()
            wait = Outage(start_ns, now_ns, 1, frozenset({node}))
            self.unserved = wait if self.unserved is None else self.unserved.joined(wait)


class Outages:
    """Takes requests in order of invocation, and keeps only the most recent ones."""

    def __init__(self, *, follows_leader: bool = False) -> None:
        """If clients follow the leader, they have no reason to ask every node."""
        self._requests_min = 1 if follows_leader else REQUESTS_MIN
        self._reads, self._writes = _Waits(), _Waits()

    def see(self, sent_ns: int, served_ns: int | None, node: str | None, is_write: bool) -> None:
        """Take a request. `served_ns` is None if it has failed."""
        if served_ns is None or served_ns - sent_ns >= SLOW_MIN_NS:
            waits = self._writes if is_write else self._reads
            waits.advance(sent_ns)
            waits.recent.append(
                (sent_ns, FAILED_MIN_NS if served_ns is None else SLOW_MIN_NS, node)
            )
        if served_ns is not None:
            self.serve(sent_ns, served_ns, is_write)

    def serve(self, sent_ns: int, served_ns: int, is_write: bool) -> None:
        """Take a response that ends earlier waits."""
        for waits in (self._reads, self._writes) if is_write else (self._reads,):
            if waits.recent or waits.unserved:
                waits.serve(sent_ns, served_ns)
                waits.advance(sent_ns)

    def finish(self, end_ns: int, nodes: set[str | None]) -> list[Outage]:
        """Return the outages in order. `nodes` are those to which clients send their writes."""
        for waits in (self._reads, self._writes):
            waits.serve(FOREVER, end_ns)
            waits.advance(FOREVER)
        found: list[Outage] = []
        for each in sorted(self._reads.ended + self._writes.ended, key=lambda one: one.start_ns):
            _add(found, each)
        return [one for one in found if one.requests >= self._requests_min or one.nodes >= nodes]


def _add(outages: list[Outage], new: Outage) -> None:
    if outages and new.start_ns <= outages[-1].end_ns:
        outages[-1] = outages[-1].joined(new)
    else:
        outages.append(new)
