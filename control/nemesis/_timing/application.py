"""A script of faults for an application: one at a time, with time to recover; see `pace`.

An application needs all of its parts, so a fault usually stops it altogether, and a second one adds
nothing. Its bugs are in the requests that a fault interrupts: a lock expires, a retry is executed
again, or half of a change is stored. So each round sends bursts of requests, injects one fault in
the middle of the last burst, undoes it soon, and waits until the application serves again.

The kind of a fault, the role that it hits and the event that triggers it are chosen independently.
Each round takes the role and the event that its kind has tried least.
"""

import math
from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Final

from labrys.control.nemesis._routine.restart import Restart
from labrys.control.nemesis._timing import events
from labrys.control.nemesis._timing.pace import SECOND_NS, Pace, Steps
from labrys.control.nemesis._timing.rounds import TakingTurns, loses_minority
from labrys.control.nemesis.at_event import EventFault
from labrys.control.nemesis.package import FaultPackage, deal
from labrys.control.nemesis.process.crash import CrashFault
from labrys.control.nemesis.schedule import Timetable
from labrys.control.node_names import role_of
from labrys.control.systems._roles.stack import Stack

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
OVERLOAD_CLIENTS: Final = 32
"""With this many clients or more, they all ask at once during a fault."""
_OVERLOAD_AT_S: Final = (0.0, 2.2, 4.4)
_OVERLOAD_GAP_NS: Final = 3 * SECOND_NS
_SHORT_OVERLOAD: Final = 12
"""The size of the only burst during a fault that is shorter than that gap."""
_REST: Final = 3
"""In a run that lasts until its time limit: how much longer than an outage the rest after it is."""
_ANSWERS: Final = (4, 8, 16)
"""How many answers show that the application serves again."""
_NODE_WAIT_NS: Final = 3 * SECOND_NS
"""How long a node that is still silent is awaited after that."""
_BURST_S: Final = 0.4
"""The bursts of a round have at most the operations that would normally begin in this time."""
_BURST_WAIT_NS: Final = SECOND_NS // 2
"""How long a burst waits for the operations before it to end."""
_ACTIVE_S: Final = 3.0
"""A worker counts as active if it has sent a request to another node within this time."""
_WORKER_WAIT_NS: Final = 30 * SECOND_NS
_NODE_WAIT_RATE, _WORKER_WAIT_RATE = 6.0, 2.0
"""The rates of the clients while labrys waits for a silent node, and for a worker."""
_DELAY_S: Final = (0.001, 0.3)
"""From a burst to a fault that waits for no event. It may hit work that follows the response."""
_EVENT_WEIGHTS: Final[Mapping[str, Mapping[str, float]]] = {
    "answers": {events.REPLY: 3, events.REQUEST: 2, events.TIME: 0.5},
    "reset": {events.REPLY: 3, events.CALL: 1, events.REQUEST: 1, events.TIME: 0.5},
    "disk": {events.FILE: 3, events.REQUEST: 1, events.TIME: 1},
    "pause": {
        events.CALL: 3,
        events.REPLY: 2,
        events.REQUEST: 2,
        events.FILE: 1.5,
        events.TIME: 0.5,
    },
    "power": {
        **{events.FILE: 3, events.ACK: 2, events.UNFLUSHED: 2, events.REPLY: 1},
        **{events.REQUEST: 1, events.TIME: 0.5},
    },
}
"""How often each kind of fault waits for each event, relative to the other events."""
_USUAL_WEIGHTS: Final = {
    **{events.REPLY: 3, events.FILE: 2.5, events.REQUEST: 2},
    **{events.CALL: 1, events.ACK: 0.7, events.TIME: 0.7, events.STALL: 0.5},
}
_ONE_THREAD: Final = 0.5
"""How often a pause stalls only the thread of its event."""
_REQUESTS_AWAITED: Final = 15
_WITHIN_MIN_S, _WITHIN_MAX_S = 0.2, 3.0
"""A fault waits for its event as long as that number of requests takes, within these limits."""
_AT_ONE_NODE: Final = 0.8
"""How often a fault hits a single node, if its options allow that."""


class ApplicationRounds(TakingTurns):
    """Rounds with one short fault each."""

    def __init__(
        self, packages: Sequence[FaultPackage], timetable: Timetable, seed: str, pace: Pace
    ) -> None:
        super().__init__(packages, timetable, seed, pace)
        self._rng = pace.rng
        self._end_ns = 0
        if isinstance(restart := self._packages.get(Restart.kind), Restart):
            pace.is_lull = restart.is_lingering
        self._tries: Counter[tuple[str, ...]] = Counter()
        """By kind and role, and by kind, role and event."""

    def steps(self) -> Steps:
        """Yield the whole script. Without a number of rounds it never ends."""
        pace, limit_ns = self._pace, round(self._timetable.time_limit_s * SECOND_NS)
        self._end_ns = pace.now_ns + limit_ns
        yield from pace.begin(min(pace.long_wait_ns, limit_ns // 10))
        yield from self._await_calls(self._workers(), 0, min(_WORKER_WAIT_NS // 2, limit_ns // 6))
        for package in self._kinds():
            yield from self._round(package)
        for _ in range(0 if self._packages else self._timetable.rounds or 0):
            yield from self._bursts()
            yield from self._await_idle()
        yield from pace.end(writes=0)

    def _round(self, package: FaultPackage) -> Steps:
        pace = self._pace
        yield from self._bursts()
        plan, workers = self._plan(package), self._active_workers()
        hold_ns = round(self._hold_s(package) * SECOND_NS)
        self._turns[package.kind] += 1
        if "at" not in plan:
            yield from pace.sleep(round(self._between(_DELAY_S) * SECOND_NS))
        yield from pace.strike(package, plan)
        pace.burst, began_ns = 0, pace.now_ns
        pace.rate_max = _OPERATIONS_MAX * SECOND_NS / max(hold_ns, 1)
        if self._is_overload and not pace.keeps_rate:
            yield from self._overload(hold_ns)
        yield from pace.sleep(began_ns + hold_ns - pace.now_ns)
        if not (package.hold_s or package.interval_s) and self._may_fail_over(package):
            yield from pace.await_writes(1, min(pace.long_wait_ns, self._spare_ns() - hold_ns))
        pace.rate_max, pace.burst = math.inf, 0
        yield from pace.undo([package])
        yield from self._crash_after_disk_errors(package)
        yield from self._recover(workers, hold_ns)
        if self._timetable.rounds is None:
            yield from pace.sleep(_REST * min(pace.now_ns - began_ns, self._spare_ns()))

    @property
    def _is_overload(self) -> bool:
        """Whether requests are meant to pile up during a fault, so that it has to stop them all."""
        return self._pace.progress.clients >= OVERLOAD_CLIENTS

    def _overload(self, hold_ns: int) -> Steps:
        """Let all clients ask at once during a fault, several times if it is long.

        The first bursts pile up in a server that waits longer than its clients. The last one is
        still waiting when the fault ends.
        """
        pace, began_ns = self._pace, self._pace.now_ns
        last_ns = hold_ns - SECOND_NS // 2
        times_ns = [round(each * SECOND_NS) for each in _OVERLOAD_AT_S] + [hold_ns // 2]
        for at_ns in sorted(each for each in times_ns if each < last_ns - _OVERLOAD_GAP_NS):
            yield from pace.sleep(began_ns + at_ns - pace.now_ns)
            pace.burst = pace.progress.clients
        yield from pace.sleep(began_ns + last_ns - pace.now_ns)
        pace.burst = pace.progress.clients if hold_ns > _OVERLOAD_GAP_NS else _SHORT_OVERLOAD

    def _bursts(self) -> Steps:
        """Let all clients begin at the same moment, several times if the rate is high.

        It returns as soon as the last burst may begin.
        """
        pace = self._pace
        left = max(1, round(pace.rate * _BURST_S * self._rng.random()))
        if pace.keeps_rate:  # then the clients are never idle
            pace.burst = left
            return
        while left > pace.progress.clients:
            yield from self._await_idle()
            pace.burst, left = pace.progress.clients, left - pace.progress.clients
        yield from self._await_idle()
        pace.burst = left

    def _await_idle(self) -> Steps:
        """Wait until the last burst has ended; meanwhile no other operation begins."""
        pace = self._pace
        pace.has_only_bursts = True
        yield from pace.wait(lambda: not (pace.burst or pace.progress.in_flight), _BURST_WAIT_NS)
        pace.has_only_bursts = False

    def _recover(self, workers: Collection[str], outage_ns: int) -> Steps:
        """Wait until every node answers that has answered before, and the workers work again.

        A program that doubles the pause between its retries may need as long as the outage lasted.
        """
        pace, progress, owed = self._pace, self._pace.progress, self._rng.choice(_ANSWERS)
        undone_s = pace.now_ns / SECOND_NS
        patience_ns = min(pace.long_wait_ns, _REST * self._spare_ns())
        if self._timetable.rounds is None:  # the rest follows
            owed = 1
        yield from pace.wait(lambda: progress.answers.total() >= owed, patience_ns)
        if outage_ns > patience_ns and self._timetable.rounds is not None:
            rate = _OPERATIONS_MAX * SECOND_NS / outage_ns
            yield from self._wait_quietly(lambda: bool(progress.answers), outage_ns, rate)
        yield from self._wait_quietly(
            lambda: progress.answers.keys() >= progress.serving,
            min(patience_ns, _NODE_WAIT_NS),
            _NODE_WAIT_RATE,
        )
        patience_ns = min(max(_WORKER_WAIT_NS, outage_ns), _REST * self._spare_ns())
        yield from self._await_calls(workers, undone_s, patience_ns)

    def _await_calls(self, nodes: Collection[str], since_s: float, patience_ns: int) -> Steps:
        """Wait until each of these nodes has sent a request to another node since that time."""

        def have_called() -> bool:
            last_calls_s = self._last_calls_s()
            return all(last_calls_s.get(node, 0) > since_s for node in nodes)

        rate = min(_WORKER_WAIT_RATE, _OPERATIONS_MAX * SECOND_NS / max(patience_ns, 1))
        return self._wait_quietly(have_called, patience_ns, rate)

    def _wait_quietly(self, has_come: Callable[[], bool], patience_ns: int, rate: float) -> Steps:
        """Wait for something. If that takes a while, clients slow down, which saves CPU time."""
        pace, until_ns = self._pace, self._pace.now_ns + patience_ns
        yield from pace.wait(has_come, min(patience_ns, SECOND_NS // 4))
        pace.rate_max = rate
        yield from pace.wait(has_come, until_ns - pace.now_ns)
        pace.rate_max = math.inf

    def _workers(self) -> list[str]:
        """Return the nodes without a port, if labrys can see the requests that they send."""
        for package in self._packages.values():
            if isinstance(package, EventFault) and isinstance(system := package.system, Stack):
                roles = system.without_port if events.CALL in package._watches else ()
                return [node for node in package.env.nodes if role_of(node) in roles]
        return []

    def _active_workers(self) -> list[str]:
        """Return the nodes that serve no clients, but have just sent requests to other nodes."""
        since_s, serving = self._pace.now_ns / SECOND_NS - _ACTIVE_S, self._pace.progress.asked
        calls = self._last_calls_s().items()
        return [node for node, at_s in calls if at_s > since_s and node not in serving]

    def _last_calls_s(self) -> Mapping[str, float]:
        aimed = (each for each in self._packages.values() if isinstance(each, EventFault))
        return next((each._last_calls_s() for each in aimed), {})

    def _may_fail_over(self, package: FaultPackage) -> bool:
        """Whether the active fault has stopped a minority of a replicated role."""
        return loses_minority(package, self._pace.done) and self._rng.random() < 0.5

    def _plan(self, package: FaultPackage) -> dict[str, Any]:
        """Return the next plan of a kind, with the role and the event whose turn it is."""
        seed, turn = f"{self._seed}/{package.kind}", self._turns[package.kind]
        plan = package.plan(turn, seed)
        if not isinstance(package, EventFault) or package.kind not in events.KINDS:
            return plan
        event: dict[str, Any] = {name: plan[name] for name in events.PLAN_FIELDS if name in plan}
        if self._rng.random() < _AT_ONE_NODE:
            plan = self._at_one_node(package) or plan
        nodes = plan.get("nodes") or package.env.nodes
        if possible := package._free_events(nodes):
            event = self._event(package.kind, role_of(nodes[0]), possible)
        return events.without_event(plan) | event

    def _at_one_node(self, package: FaultPackage) -> dict[str, Any] | None:
        """Return a plan for a single node of the role that this kind has hit least."""
        by_role: dict[str, dict[str, Any]] = {}
        for plan in self._possible_plans(package):
            if len(plan.get("nodes", ())) == 1:
                by_role.setdefault(role_of(plan["nodes"][0]), plan)
        if not by_role:
            return None
        return by_role[self._least_tried((package.kind,), dict.fromkeys(by_role, 1))]

    def _event(self, kind: str, role: str, possible: Collection[str]) -> dict[str, Any]:
        """Return the fields of a plan for the event that this kind has tried least on this role."""
        weights = _EVENT_WEIGHTS.get(kind, _USUAL_WEIGHTS)
        at = self._least_tried((kind, role), {e: weights[e] for e in weights if e in possible})
        event = events.draw(events.EventOptions(), [at], self._turns[kind], f"{self._seed}/{kind}")
        if not event:
            return event
        patience_s = min(_REQUESTS_AWAITED / self._pace.rate, self._spare_ns() / SECOND_NS)
        event["within_s"] = round(min(max(patience_s, _WITHIN_MIN_S), _WITHIN_MAX_S), 3)
        can_be_one = kind == "pause" and at in events.OF_ONE_THREAD and not self._is_overload
        if can_be_one and self._rng.random() < _ONE_THREAD:
            event["thread"] = True
        return event

    def _least_tried(self, of: tuple[str, ...], weights: Mapping[str, float]) -> str:
        """Choose what has had the fewest tries for its weight, with some luck, and count it."""
        chosen = min(
            weights, key=lambda each: (self._tries[*of, each] + self._rng.random()) / weights[each]
        )
        self._tries[*of, chosen] += 1
        return chosen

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
