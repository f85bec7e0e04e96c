"""Chooses the moments at which skipping stops, so that a timer fires among fresh objects.

A thread that sleeps for a long time shows its deadline. An event loop, or a job that polls the
clock, shows only its next tick. Such timers usually have round periods, so round uptimes are stops
too. All times are nanoseconds since the fault began, including the skipped ones.
"""

from collections import Counter
from collections.abc import Iterable
from typing import Final, NamedTuple

from labrys.control.sim.simulator import SECOND_NS

LEAD_NS: Final = 2 * SECOND_NS
"""How long before a timer the clients get their turn."""
_LATE_NS: Final = 3 * SECOND_NS // 2
"""How much later than at a round uptime a timer may fire: it was set after the start, or polls."""
_ROUND_UPTIMES_S: Final = (60, 300, 600, 900, 1800, 3600, 2 * 3600, 6 * 3600, 12 * 3600, 24 * 3600)
_LONG_NS: Final = 10 * SECOND_NS
_POLLED_FROM_NS: Final = 600 * SECOND_NS
"""From this uptime on, a job may notice it only at the next tick of a slow timer."""
_PER_DOUBLING: Final = 3
"""The most stops at visible deadlines while the time since the start of the fault doubles."""


class Stop(NamedTuple):
    """A period in which a timer fires."""

    from_ns: int
    until_ns: int


class Stops:
    """The stops of one fault."""

    def __init__(self, starts_ns: Iterable[int]) -> None:
        """`starts_ns` are the times at which the running processes were started."""
        self._guesses = sorted(
            start_ns + uptime_s * SECOND_NS
            for start_ns in starts_ns
            for uptime_s in _ROUND_UPTIMES_S
        )
        self._deadlines: set[int] = set()
        self._visits: Counter[int] = Counter()
        self._awaits_poll = False

    def learn(self, now_ns: int, deadlines_ns: Iterable[int]) -> None:
        """Note pending deadlines. A short wait is worth a stop only early on: it will repeat."""
        later = sorted(each for each in deadlines_ns if each > now_ns + SECOND_NS)
        long_ns = max(_LONG_NS, now_ns // 3)
        self._deadlines.update(each for each in later if each - now_ns >= long_ns)
        self._deadlines.update(later[:1] if self._awaits_poll else ())
        self._awaits_poll = False

    def next(self, now_ns: int) -> Stop | None:
        """Return the first stop that is still ahead."""
        self._deadlines = {
            each
            for each in self._deadlines
            if each > now_ns and self._visits[each.bit_length()] < _PER_DOUBLING
        }
        guesses = [each for each in self._guesses if each > now_ns]
        deadline_ns = min(self._deadlines, default=None)
        if guesses and (deadline_ns is None or guesses[0] + _LATE_NS < deadline_ns):
            close = [each for each in guesses if each - guesses[0] < SECOND_NS // 2]
            return Stop(guesses[0], close[-1] + _LATE_NS)
        return None if deadline_ns is None else Stop(deadline_ns, deadline_ns)

    def visited(self, stop: Stop) -> None:
        """Note that the timer of a stop has fired."""
        if stop.from_ns == stop.until_ns:
            self._visits[stop.from_ns.bit_length()] += 1
        else:
            self._awaits_poll = stop.from_ns >= _POLLED_FROM_NS - 60 * SECOND_NS
