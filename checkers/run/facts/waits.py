"""Finds the times in which clients waited for a store.

Blocked clients send few requests, so a share of the requests says little about an outage. Instead,
each write begins a *wait*, which lasts until this write or a later one is acknowledged. A read
begins a wait too, because it can block a client, and any later response ends that one.

A slower response or a failure can only lengthen waits, so a worse store never has shorter ones.
"""

from collections import deque
from collections.abc import Iterable
from typing import Final, NamedTuple

from labrys.checkers.history import FOREVER

FAILED_MIN_NS: Final = 200_000_000
"""A failed request's wait is long if the requests of this much time after it have failed too."""
SLOW_MIN_NS: Final = 500_000_000
"""Any wait of this length is long."""


class Tries(NamedTuple):
    """Requests to one node that failed or were slow."""

    node: str | None
    is_refusal: bool
    """Whether the node said no as a follower does, which is no sign of an outage."""
    first_ns: int
    last_ns: int
    """When the first and the last of them were sent."""
    until_ns: int
    """When the last of them ended."""
    calls: tuple[int, int]
    """The indices of the first and the last."""
    requests: int = 1

    def joined(self, other: "Tries") -> "Tries":
        """Return the requests of both."""
        return Tries(
            self.node,
            self.is_refusal,
            min(self.first_ns, other.first_ns),
            max(self.last_ns, other.last_ns),
            max(self.until_ns, other.until_ns),
            (min(self.calls[0], other.calls[0]), max(self.calls[1], other.calls[1])),
            self.requests + other.requests,
        )


class Wait:
    """Long waits that overlap."""

    __slots__ = ("end_ns", "start_ns", "tries")

    def __init__(self, start_ns: int, end_ns: int) -> None:
        self.start_ns, self.end_ns = start_ns, end_ns
        self.tries: dict[tuple[str | None, bool], Tries] = {}

    def add(self, tries: Tries) -> None:
        """Add requests that have waited in it."""
        earlier = self.tries.get(key := (tries.node, tries.is_refusal))
        self.tries[key] = tries if earlier is None else earlier.joined(tries)


class Waits:
    """The waits of reads, or of writes. Takes requests in order of invocation."""

    def __init__(self, kept_from_ns: float = FOREVER) -> None:
        self.overlapping: list[Wait] = []
        """The long waits that have ended, joined where they overlap."""
        self.single: list[Wait] = []
        """Those of at least `kept_from_ns`, joined only where the same response has ended them."""
        self._kept_from_ns = kept_from_ns
        self._recent: deque[tuple[int, int, Tries]] = deque()
        """The start, least length and request of each wait that may yet turn out to be short."""
        self._responses: deque[tuple[int, int]] = deque()
        """When served requests were sent and answered, without those that a later one overtook."""
        self._served_ns = -1
        """When the last of them was sent."""
        self._unserved: Wait | None = None
        """The long waits after which no request has been served. They share their end."""

    def begin(self, request: Tries, *, has_failed: bool) -> None:
        """Take a request that has failed or was slow."""
        self._advance(request.first_ns)
        least_ns = FAILED_MIN_NS if has_failed else SLOW_MIN_NS
        self._recent.append((request.first_ns, least_ns, request))

    def serve(self, sent_ns: int, at_ns: int) -> None:
        """Take a response that ends the earlier waits."""
        responses, recent, brief = self._responses, self._recent, []
        if not recent and self._unserved is None:
            return
        while recent and recent[-1][0] >= max(sent_ns - FAILED_MIN_NS + 1, self._served_ns):
            brief.append(recent.pop())
        recent.extend((start_ns, SLOW_MIN_NS, each) for start_ns, _, each in reversed(brief))
        self._served_ns = sent_ns
        while responses and responses[-1][1] >= at_ns:
            responses.pop()
        responses.append((sent_ns, at_ns))
        self._advance(sent_ns)

    def finish(self, end_ns: int) -> None:
        """End all waits."""
        self.serve(FOREVER, end_ns)

    def _advance(self, now_ns: int) -> None:
        """Settle the waits that no request from now on can shorten."""
        responses, recent = self._responses, self._recent
        while responses and responses[0][1] <= now_ns:
            sent_ns, end_ns = responses.popleft()
            while recent and recent[0][0] <= sent_ns:
                self._settle_oldest(end_ns)
            if (wait := self._unserved) is not None:
                wait.end_ns, self._unserved = end_ns, None
                _add(self.overlapping, wait)
                if end_ns - wait.start_ns >= self._kept_from_ns:
                    self.single.append(wait)
                    for start_ns, _, later in recent:  # They have waited in it too.
                        if start_ns < end_ns:
                            wait.add(later)
        while not responses and recent and now_ns - recent[0][0] >= recent[0][1]:
            self._settle_oldest(now_ns)

    def _settle_oldest(self, until_ns: int) -> None:
        start_ns, least_ns, request = self._recent.popleft()
        if self._unserved is None and until_ns - start_ns >= least_ns:
            self._unserved = Wait(start_ns, until_ns)
        if self._unserved is not None:
            self._unserved.add(request)


def joined(waits: Iterable[Wait]) -> list[Wait]:
    """Return the waits in order, joined where they overlap."""
    found: list[Wait] = []
    for each in sorted(waits, key=lambda wait: wait.start_ns):
        _add(found, each)
    return found


def _add(waits: list[Wait], new: Wait) -> None:
    if not waits or new.start_ns > waits[-1].end_ns:
        waits.append(Wait(new.start_ns, new.end_ns))
    waits[-1].end_ns = max(waits[-1].end_ns, new.end_ns)
    for tries in new.tries.values():
        waits[-1].add(tries)
