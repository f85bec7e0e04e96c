"""Decides how far one step may go without changing what the programs do.

A step to the earliest deadline is exact, but a day has too many of those. So a step may pass the
deadlines of periodic timers, which then fire late, once each, and in their order. It never passes
any other deadline, because that may be a timeout which a late timer or a response would have
cancelled. A timer counts as periodic if it is short, or if timers of its length on its machine have
been seen to expire by themselves.

A timeout may guard a job that advances in ticks, and late ticks would make that job miss it. So a
machine's timers fire on time while it has a short timeout of a length that was never seen to end,
and while it runs a job that a long timer has started; see `jobs`.

Steps also stay short while a request on a TCP connection is young. The caller's timeout may be
invisible, since an event loop shows only its earliest deadline.

All times are nanoseconds. Deadlines are times on the monotonic clock of their machine.
"""

import math
from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from typing import Any, Final, NamedTuple

from labrys.control.sim.aging.deadlines import SAME_NS, WATCHED_MAX_NS, near
from labrys.control.sim.aging.jobs import Job
from labrys.control.sim.simulator import SECOND_NS

STEP_SHARE: Final = 40
"""A step is at most this part of the age of the fault, and of each open request."""
_POLL_MAX_NS: Final = 11 * SECOND_NS // 10
"""Waits of up to a second are polling intervals, even if a request often cuts them short."""
_APPROACH_SHARE: Final = 8
"""A step takes this part of what is left of a timeout, so that other timers get their turns."""
_TIGHT_SHARE: Final = 4
_TIGHT_STEPS: Final = 300
"""A timeout that is cancelled only after a quarter of its length gets this many steps."""
_EXPIRIES: Final = 2
"""After a cancellation, this many timers of the same length have to expire in a row."""
_HEARTBEATS: Final = 20
"""After this many quick responses in a row, the traffic on a route counts as periodic."""

_Kind = tuple[str, int]
"""A machine, and the length of a timer in half octaves."""


class _Timer(NamedTuple):
    kind: _Kind
    length_ns: int
    """What was left of it when it was first seen."""
    is_whole: bool
    """Whether it was seen from its start. Otherwise it may be longer, and of another kind."""


class _Request(NamedTuple):
    route: Hashable
    since_ns: int


class Pace:
    """What one fault has learned about the timers and requests of the programs."""

    def __init__(self, machines: Sequence[Any]) -> None:
        self._machines = machines
        self._timers: dict[str, dict[int, _Timer]] = {each.name: {} for each in machines}
        """By machine and deadline."""
        self._doubts: dict[_Kind, int] = {}
        """How many more timers of a kind have to expire. A kind that is missing is unknown."""
        self._tight: set[_Kind] = set()
        self._requests: dict[Hashable, _Request] = {}
        self._quick_answers: Counter[Hashable] = Counter()

    def look(self, now_ns: int, *, learns: bool) -> None:
        """List the timers and requests. `learns`: no client has acted since the last look."""
        for machine in self._machines:
            self._look_at_timers(machine, learns=learns)
        before, self._requests = self._requests, {}
        for key, route in self._open_requests():
            self._requests[key] = before.pop(key, _Request(route, now_ns))
        for route, since_ns in before.values():
            if learns and self._quick_answers[route] < _HEARTBEATS:
                is_quick = now_ns - since_ns <= _POLL_MAX_NS
                self._quick_answers[route] = self._quick_answers[route] + 1 if is_quick else 0

    def waits_ns(self) -> Iterator[tuple[str, int]]:
        """Yield each pending timer as its machine and the time that is left."""
        for machine in self._machines:
            now_ns = machine.clock.now_ns()
            yield from ((machine.name, each - now_ns) for each in self._timers[machine.name])

    def limit_ns(self, now_ns: int) -> float:
        """Return the longest step that passes only periodic timers."""
        limits = [
            (now_ns - since_ns) / STEP_SHARE
            for route, since_ns in self._requests.values()
            if self._quick_answers[route] < _HEARTBEATS
        ]
        for machine in self._machines:
            clock_ns = machine.clock.now_ns()
            for deadline_ns, (kind, length_ns, _) in self._timers[machine.name].items():
                if length_ns > _POLL_MAX_NS and self._doubts.get(kind) != 0:
                    limits.append((deadline_ns - clock_ns) / _APPROACH_SHARE)
                    limits.append(length_ns / _TIGHT_STEPS if kind in self._tight else math.inf)
        return min(limits, default=math.inf)

    def next_tick_ns(self) -> float:
        """Return the longest step that delays no tick of a machine with an unknown timeout."""
        limits = []
        for machine in self._machines:
            timers = self._timers[machine.name]
            for kind, length_ns, _ in timers.values():
                if _POLL_MAX_NS < length_ns <= WATCHED_MAX_NS and kind not in self._doubts:
                    tick_ns = min(timers) - machine.clock.now_ns()
                    limits.append(max(tick_ns, length_ns / _TIGHT_STEPS))
        return min(limits, default=math.inf)

    def next_job_tick_ns(self) -> float:
        """Return the longest step that delays no tick of a job."""
        return min(Job.of(each).next_tick_ns(each.clock.now_ns()) for each in self._machines)

    def _look_at_timers(self, machine: Any, *, learns: bool) -> None:
        now_ns, before = machine.clock.now_ns(), self._timers[machine.name]
        known, deadlines = sorted(before), sorted(machine.deadlines_ns())
        if deadlines or not machine.is_busy():  # A busy process shows none of its timers.
            Job.of(machine).look(now_ns, deadlines)
        timers = self._timers[machine.name] = {}
        new = []
        for deadline_ns in deadlines:
            if (same := near(known, deadline_ns)) is not None and deadline_ns > now_ns:
                timers[deadline_ns] = before[same]
            elif (left_ns := deadline_ns - now_ns) > 0:
                kind = machine.name, round(2 * math.log2(left_ns))
                timers[deadline_ns] = _Timer(kind, left_ns, learns)
                new.append(timers[deadline_ns])
        for deadline_ns in known if learns else ():
            if near(deadlines, deadline_ns) is None:
                ended, left_ns = before[deadline_ns], deadline_ns - now_ns
                self._learn(_at_full_length(ended, new) if left_ns > SAME_NS else ended, left_ns)

    def _learn(self, ended: _Timer, left_ns: int) -> None:
        kind, length_ns, is_whole = ended
        if not is_whole and length_ns <= WATCHED_MAX_NS and kind not in self._doubts:
            return  # The rest of a long sleep says nothing about a timeout of that length.
        if left_ns <= SAME_NS:
            self._doubts[kind] = max(0, self._doubts.get(kind, 0) - 1)
            return
        self._doubts[kind] = _EXPIRIES
        if (length_ns - left_ns) * _TIGHT_SHARE > length_ns:
            self._tight.add(kind)

    def _open_requests(self) -> Iterator[tuple[Hashable, Hashable]]:
        """Yield an identity for each request without a response, and its caller and server."""
        for sockets in filter(None, (each.sockets for each in self._machines)):
            for connection in sockets.connections.values():
                (caller, _), (server, _) = connection.ends
                if caller is sockets and not (connection.is_answered or connection.is_broken):
                    yield (connection, connection.responses), (caller.name, server.name)


def _at_full_length(cancelled: _Timer, new: Sequence[_Timer]) -> _Timer:
    """Return a cancelled timeout, or its replacement if only that shows how long it was.

    Short timeouts need no such guess, because `next_tick_ns` protects them while they are unknown.
    """
    for timer in () if cancelled.is_whole else new:
        fits = 1 <= timer.length_ns / cancelled.length_ns <= _TIGHT_SHARE
        if fits and timer.length_ns > WATCHED_MAX_NS:
            return timer
    return cancelled
