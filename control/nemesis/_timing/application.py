"""A script of faults for an application: one at a time, with time to recover; see `pace`.

An application needs all of its parts, so a fault usually stops it altogether, and a second one adds
nothing. Its bugs are in the requests that a fault interrupts: a lock expires, a retry is executed
again, or half of a change is stored. So each round lets several requests begin at once, injects one
fault in the middle of them, undoes it soon, and waits until the application serves again.
"""

import math
from collections.abc import Mapping, Sequence
from typing import Any, Final

from labrys.control.nemesis._timing import events
from labrys.control.nemesis._timing.pace import SECOND_NS, Pace, Steps
from labrys.control.nemesis._timing.rounds import TakingTurns, loses_minority
from labrys.control.nemesis.at_event import EventFault
from labrys.control.nemesis.package import FaultPackage, deal
from labrys.control.nemesis.process.crash import CrashFault
from labrys.control.nemesis.schedule import Timetable

_HOLDS_S: Final = ((0.25, 0.6), (0.6, 1.5), (1.1, 2.0), (2.1, 4.0), (3.1, 7.0))
"""How long faults last. The ranges take turns, since the application's timeouts are unknown."""
_CRASH_HOLDS_S: Final = ((0.02, 0.2), (0.1, 0.5), (0.5, 2.5))
"""The same for crashes, which have done most of their harm at once."""
_LONG_HOLDS_S: Final = (11.0, 35.0)
_LONG_EVERY: Final = 8
"""With a number of rounds, every eighth pause on average outlasts a lock of 10 or 30 s."""
_HOLD_MIN_S: Final = 0.2
"""The time limit shortens no fault to less than this."""
_OPERATIONS_MAX: Final = 40
"""The most operations that begin during one fault of such a run, which keeps it cheap."""
_REST: Final = 3
"""In a run that lasts until its time limit: how much longer than an outage the rest after it is."""
_ANSWERS: Final = (4, 8, 16)
"""How many answers show that the application serves again."""
_NODE_WAIT_NS: Final = 3 * SECOND_NS
"""How long a node that is still silent is awaited after that."""
_BURST_S: Final = 0.4
"""A burst has at most the operations that would normally begin in this time."""
_DELAY_S: Final = (0.001, 0.3)
"""From a burst to a fault that waits for no event. It may hit work that follows the response."""
_AT_REQUEST: Final = 0.75
"""How often a fault is aimed at a request in flight, unless its options name events."""
_CRASH_AT_REQUEST: Final = 0.5
_REQUESTS_AWAITED: Final = 15
_WITHIN_MAX_S: Final = 3.0
"""At a low rate a fault waits longer: for that number of requests, up to this time."""
_AT_REPLICA: Final = 0.6
"""How often a pause or a crash is aimed at one node that serves clients, besides its turn."""
_DRAWS: Final = 16
"""The number of plans to draw so that each group of targets comes up."""


class ApplicationRounds(TakingTurns):
    """Rounds with one short fault each."""

    def __init__(
        self, packages: Sequence[FaultPackage], timetable: Timetable, seed: str, pace: Pace
    ) -> None:
        super().__init__(packages, timetable, seed, pace)
        self._rng = pace.rng
        self._end_ns = 0

    def steps(self) -> Steps:
        """Yield the whole script. Without a number of rounds it never ends."""
        pace, limit_ns = self._pace, round(self._timetable.time_limit_s * SECOND_NS)
        self._end_ns = pace.now_ns + limit_ns
        yield from pace.begin(min(pace.long_wait_ns, limit_ns // 10))
        for package in self._kinds():
            yield from self._round(package)
        yield from pace.end(writes=0)

    def _round(self, package: FaultPackage) -> Steps:
        pace, plan = self._pace, self._plan(package)
        hold_ns = round(self._hold_s(package) * SECOND_NS)
        self._turns[package.kind] += 1
        pace.burst = round(pace.rate * _BURST_S * self._rng.random())
        if "at" not in plan:
            yield from pace.sleep(round(self._between(_DELAY_S) * SECOND_NS))
        yield from pace.strike(package, plan)
        pace.burst, began_ns = 0, pace.now_ns
        pace.rate_max = _OPERATIONS_MAX * SECOND_NS / max(hold_ns, 1)
        yield from pace.sleep(hold_ns)
        if not (package.hold_s or package.interval_s) and self._may_fail_over(package):
            yield from pace.await_writes(1, min(pace.long_wait_ns, self._spare_ns() - hold_ns))
        pace.rate_max = math.inf
        yield from pace.undo([package])
        yield from self._recover()
        if self._timetable.rounds is None:
            yield from pace.sleep(_REST * min(pace.now_ns - began_ns, self._spare_ns()))

    def _recover(self) -> Steps:
        """Wait until requests are answered again, by every node that has answered before."""
        pace, progress, owed = self._pace, self._pace.progress, self._rng.choice(_ANSWERS)
        patience_ns = min(pace.long_wait_ns, _REST * self._spare_ns())
        if self._timetable.rounds is None:  # the rest follows
            owed = 1
        yield from pace.wait(lambda: progress.answers.total() >= owed, patience_ns)
        yield from pace.wait(
            lambda: progress.answers.keys() >= progress.serving, min(patience_ns, _NODE_WAIT_NS)
        )

    def _may_fail_over(self, package: FaultPackage) -> bool:
        """Whether the active fault has stopped a minority of a replicated role."""
        return loses_minority(package, self._pace.done) and self._rng.random() < 0.5

    def _plan(self, package: FaultPackage) -> dict[str, Any]:
        """Return the next plan of a kind, mostly with a request as its event."""
        seed, turn = f"{self._seed}/{package.kind}", self._turns[package.kind]
        plan = package.plan(turn, seed)
        if not isinstance(package, EventFault):
            return plan
        event: dict[str, Any] = {name: plan[name] for name in events.PLAN_FIELDS if name in plan}
        if package.kind != "answers" and self._rng.random() < _AT_REPLICA:
            drawn = (package.plan(number, f"{seed}/{turn}") for number in range(_DRAWS))
            plan = next(filter(self._hits_one_replica, drawn), plan)
        share = _CRASH_AT_REQUEST if isinstance(package, CrashFault) else _AT_REQUEST
        if package._free_events() and self._rng.random() < share:
            event = events.draw(events.EventOptions(), [events.REQUEST], turn, seed)
            patience_s = min(_REQUESTS_AWAITED / self._pace.rate, self._spare_ns() / SECOND_NS)
            event["within_s"] = round(min(max(event["within_s"], patience_s), _WITHIN_MAX_S), 3)
        return events.without_event(plan) | event

    def _hits_one_replica(self, plan: Mapping[str, Any]) -> bool:
        return plan["targets"] == "one" and plan["nodes"][0] in self._pace.progress.serving

    def _hold_s(self, package: FaultPackage) -> float:
        """Draw how long the next fault of a kind lasts, unless its options say."""
        if (own_s := package.hold_s or package.interval_s) is not None:
            return own_s
        turn, seed = self._turns[package.kind], f"{self._seed}/{package.kind}/hold"
        ranges = _CRASH_HOLDS_S if isinstance(package, CrashFault) else _HOLDS_S
        bounds = deal([(each,) for each in ranges], turn, seed)
        if (
            package.kind == "pause"
            and self._timetable.rounds
            and not self._rng.randrange(_LONG_EVERY)
        ):
            bounds = _LONG_HOLDS_S
        return min(self._between(bounds), max(_HOLD_MIN_S, self._spare_ns() / SECOND_NS))

    def _spare_ns(self) -> int:
        """Return how long an outage may last so that every kind of fault still gets its turn."""
        waiting = sum(not self._pace.has_shown(each) for each in self._packages.values())
        return max(0, self._end_ns - self._pace.now_ns) // ((1 + _REST) * max(1, waiting))

    def _between(self, bounds: tuple[float, float]) -> float:
        """Draw a number between the bounds, with small ones as often as large ones."""
        low, high = bounds
        return float(low * (high / low) ** self._rng.random())
