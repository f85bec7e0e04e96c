"""Faults that interrupt what another fault has started.

A crash starts a recovery, a restart starts a graceful stop, a user's own fault runs a command, and
the passing of time fires a timer. Each of these activities is rare and hardly ever tested, and a
fault at a random time would not meet it. The second fault is one of the kinds that the test has. It
waits for a file operation or a call of the activity. Where there are none to see, it falls after a
random part of the time that the activity has taken before.
"""

import re
from collections import Counter
from collections.abc import Generator, Iterator, Mapping, Sequence
from typing import Any, Final

from labrys.checkers.op import Op
from labrys.control.base.node_names import by_role, role_of
from labrys.control.nemesis.events import events
from labrys.control.nemesis.events.background import BACKGROUND, LEAD_S
from labrys.control.nemesis.faults.age import UNTIL_TIMER, Age
from labrys.control.nemesis.faults.own import OwnFault
from labrys.control.nemesis.faults.restart import TOGETHER, Restart
from labrys.control.nemesis.package import FaultPackage
from labrys.control.nemesis.process.crash import CrashFault
from labrys.control.nemesis.timing.episodes.aiming import (
    Aiming,
    Plan,
    between,
    free_events,
    nodes_of,
)
from labrys.control.nemesis.timing.episodes.episode_load import TRICKLE_RATE, Load
from labrys.control.nemesis.timing.pace import SECOND_NS, Pace, Steps
from labrys.control.systems.hosting.system import KillProcess
from labrys.control.systems.roles.stack import dependencies_of
from labrys.workloads.generator import Pending

_CRASHES: Final = {"kill": 2, "power": 1}
"""How often each kind of crash is the second fault, relative to the other."""
_CUTS: Final = {"reset": 3, "answers": 1}
"""The same for the faults that let the calls of a recovery fail."""
_CUTS_MAX: Final = 3
"""They cost little, so each recovery gets up to this many of them."""
_RESTARTS_MAX: Final = 3
"""How often a run repeats a start, because a cut has only learned the places of its calls."""
_CRASHES_MAX: Final = 3
_CRASH_AGAIN: Final = 0.2
"""How often a recovery is crashed, unless it is the first chance for its role, or the last crash
has left a change of files half made."""
_REPEATS: Final = 5
"""How often a run repeats a crash that needed a repair. Most repairs have about this many steps."""
_QUICK_S: Final = 1.0
"""A system that serves again within this time costs little to restart."""
_BRIEF_S: Final = (0.02, 0.2)
"""How long a second fault lasts."""
_TIMEOUTS_S: Final = (1.1, 7.0)
"""The same for lost responses, which only matter if the program gives up on them."""
_SEEN_FROM_S: Final = 0.002
"""An activity that takes less time than this is interrupted only at an event."""
_AFTERMATH_S: Final = 3.0
"""A program may resume its work for this long after it has begun to serve."""
_TIMERS_S: Final = (10.0, 300.0)
"""For each timer that is interrupted: the least time that it still has to go."""
_TIMER_CRASHES_MAX: Final = 4
"""A job that changes files has several places, and a hunt has few seeds in which time passes."""
_JOB_S: Final = (0.001, 0.05)
"""From a timer to a fault that cannot wait for an event."""
_OUTAGE_HOURS: Final = 0.25
"""Clients of a dependency commonly stop reconnecting after one to ten minutes."""


class SecondFaults:
    """The second faults of one run."""

    def __init__(
        self, packages: Mapping[str, FaultPackage], pace: Pace, aiming: Aiming, load: Load
    ) -> None:
        """Only these kinds of faults are used."""
        self._packages = packages
        self._pace = pace
        self._rng = pace.rng
        self._aiming = aiming
        self._load = load
        self._lengths_s: dict[tuple[str, str], float] = {}
        """By kind and role: how long the last fault took to apply, if it was not interrupted."""
        self._recovery_s = 0.0
        self._recoveries: Counter[str] = Counter()
        """By role."""
        self._idle: set[str] = set()
        """The roles of which a recovery has had no event to wait for."""
        self._repaired: dict[str, Mapping[str, Any]] = {}
        """By role: the last crash at a file operation whose recovery has changed files."""
        self._repeats = 0
        self._last_crash: Mapping[str, Any] | None = None
        """The crash of this episode, if it has fallen at a file operation."""
        self._missed_cut: tuple[Sequence[str], float] | None = None
        """The nodes and the length of this episode's recovery, if a cut let all its calls pass."""
        self._restarts = 0
        self._has_timer_files = False
        """Whether the job of the last timer has changed files."""

    def note_length(self, package: FaultPackage, plan: Plan, length_ns: int) -> None:
        """Learn how long a stop or a command takes, so that the next one can be interrupted."""
        if _activity_of(package) and (nodes := nodes_of(package, plan)):
            stops = self._pace.done.get("observed", {}).values()
            stops_s = [each["stop_s"] for each in stops] if isinstance(package, Restart) else []
            length_s = max(stops_s, default=length_ns / SECOND_NS)
            self._lengths_s[package.kind, role_of(nodes[0])] = length_s

    def note_recovery(self, length_s: float) -> None:
        """Learn how long the system has taken to serve again."""
        self._recovery_s = length_s

    def can_interrupt(self, package: FaultPackage, plan: Plan) -> bool:
        """Whether it is the turn of this stop or command to be interrupted."""
        nodes, activity = nodes_of(package, plan), _activity_of(package)
        if not activity or len(nodes) != 1 or ("at" in plan and not plan.get("optional")):
            return False
        length_s = self._lengths_s.get((package.kind, role_of(nodes[0])))
        return length_s is not None and any(
            self._events(activity, crash, nodes, length_s) for crash in self._able(_CRASHES, nodes)
        )

    def interrupt(self, package: FaultPackage, plan: Plan) -> Steps:
        """Begin a stop or a command, and crash its node. The next one is left to finish."""
        pace, nodes, activity = self._pace, nodes_of(package, plan), _activity_of(package)
        assert activity is not None, "`can_interrupt` has agreed"
        length_s = self._lengths_s.pop((package.kind, role_of(nodes[0])))
        mode = {"mode": TOGETHER} if isinstance(package, Restart) else {}
        yield from self._load.send(2)
        yield from pace.strike(package, events.without_event(plan) | mode | {BACKGROUND: True})
        yield from self._strike(activity, _CRASHES, nodes, LEAD_S, length_s)
        if isinstance(package, Restart):  # The undo of a command may need the program.
            yield from pace.undo([package])

    def interrupt_recovery(self, package: FaultPackage, done: Mapping[str, Any]) -> Steps:
        """Interrupt the start of the nodes that a fault has just stopped, if it is their turn."""
        nodes = tuple(done.get("nodes", ()))
        if not (
            isinstance(package, CrashFault) and nodes and done.get("mode", TOGETHER) == TOGETHER
        ):
            return
        role, pace = role_of(nodes[0]), self._pace
        self._recoveries[role] += 1
        length_s = min(self._recovery_s or pace.election_ns / SECOND_NS, events.WITHIN_MAX_S / 2)
        is_due, crash = self._recoveries[role] == 2, done
        is_repeatable = package.kind in _CRASHES and "place" in crash
        self._last_crash = crash if is_repeatable else None
        for number in range(_CRASHES_MAX):
            is_half_made = done.get("has_event") and done.get("at") == events.FILE
            is_drawn = role not in self._idle and self._rng.random() < _CRASH_AGAIN
            if not (is_due or is_half_made or is_drawn):
                break
            is_due = False
            # A further power failure could undo the damage that the last crash has left unflushed.
            kinds = {"kill": 1} if number and "kill" in self._packages else _CRASHES
            done = yield from self._strike(events.RECOVERY, kinds, nodes, 0, length_s)
            if "at" in done and not (done.get("has_event") or done.get("has_places")):
                self._idle.add(role)
            elif number == 0 and is_repeatable and done.get("at") == events.FILE:
                self._repaired[role] = crash
        yield from self._cut_calls(nodes, length_s)

    def _cut_calls(self, nodes: Sequence[str], length_s: float) -> Steps:
        """Let calls of these starting nodes fail."""
        for number in range(_CUTS_MAX):
            done = yield from self._strike(events.RECOVERY, _CUTS, nodes, 0, length_s)
            if not done.get("has_event"):
                is_missed = number == 0 and done.get("has_places")
                self._missed_cut = (nodes, length_s) if is_missed else None
                break

    def _cut_again(self, nodes: Sequence[str], length_s: float) -> Steps:
        for kill in self._able({"kill": 1}, nodes):
            if plan := self._aiming.next_plan(kill, nodes):
                yield from self._load.new_objects(1)
                yield from self._pace.strike(kill, events.without_event(plan))
                yield from self._pace.undo([kill])
                yield from self._cut_calls(nodes, length_s)

    def further_crashes(self) -> Iterator[Steps]:
        """Yield the episodes that follow a crash at a file operation, or a cut that missed.

        If the system is quick to recover, one more crash tries another place. A repair that only
        some crashes need is rare, so its crash is repeated to interrupt it at its other places.
        """
        while self._missed_cut and self._restarts < _RESTARTS_MAX:
            missed, self._missed_cut = self._missed_cut, None
            self._restarts += 1
            yield self._cut_again(*missed)
        crash, self._last_crash = self._last_crash, None
        if crash is not None and self._recovery_s < _QUICK_S:
            yield self._crash_again(crash["nodes"], None)
            self._last_crash = None
        roles = sorted(self._repaired.keys() & self._idle)
        while roles and self._repeats < _REPEATS:
            self._repeats += 1
            crash = self._repaired[self._rng.choice(roles)]
            yield self._crash_again(crash["nodes"], crash["place"].partition(", after ")[0])

    def _crash_again(self, nodes: Sequence[str], operation: str | None) -> Steps:
        """Kill nodes before this file operation or any, and then during their recovery."""
        pace, load = self._pace, self._load
        for kill in self._able({"kill": 1}, nodes):
            plan = self._aiming.next_plan(kill, nodes)
            if plan is None or events.FILE not in free_events(kill, nodes):
                return
            plan = self._aiming.during(events.REQUEST, kill, plan, events.FILE, _AFTERMATH_S)
            plan |= {"matching": f"^{re.escape(operation)}"} if operation else {}
            yield from load.new_objects(1)
            load.begin_requests()
            yield from pace.strike(kill, plan)
            done = pace.done
            load.rest()
            yield from pace.undo([kill])
            if operation:
                yield from self._strike(events.RECOVERY, {kill.kind: 1}, nodes, 0, 0)
            else:
                yield from self.interrupt_recovery(kill, done)

    def with_time(self, age: Age, plan: Plan) -> Iterator[Steps]:
        """Yield the episodes that combine the passing of time with a crash."""
        if not self._pace.keeps_rate and "kill" in self._packages:
            for timer_s in _TIMERS_S:
                for _ in range(_TIMER_CRASHES_MAX):
                    yield self._at_timer(age, plan | {UNTIL_TIMER: timer_s})
                    if not (self._has_timer_files and self._recovery_s < _QUICK_S):
                        break
            yield self._long_outage(age, plan | {"hours": min(_OUTAGE_HOURS, plan["hours"])})

    def _at_timer(self, age: Age, plan: Plan) -> Steps:
        pace = self._pace
        yield from self._load.send(3)
        yield from pace.strike(age, plan)
        timer = pace.done.get("observed", {}).get("clocks", {}).get("timer")
        yield from pace.undo([age])
        self._has_timer_files = False
        if timer is not None:
            length_s = between(self._rng, _JOB_S) * 2
            done = yield from self._strike(
                events.TIMER, _CRASHES, [timer["node"]], timer["left_s"], length_s
            )
            has_places = bool(done.get("has_event") or done.get("has_places"))
            self._has_timer_files = has_places and done.get("at") == events.FILE

    def _long_outage(self, age: Age, plan: Plan) -> Steps:
        """Take down a role that others connect to, for so long that their retries may run out."""
        pace, kill = self._pace, self._packages["kill"]
        roles = [role for role in dependencies_of(kill.system) if role in by_role(kill.env.nodes)]
        nodes = by_role(kill.env.nodes)[self._rng.choice(roles)] if roles else ()
        if not kill.hold_s and (down := self._aiming.next_plan(kill, nodes, hits_most=True)):
            yield from pace.strike(kill, events.without_event(down))
            yield from self._load.during_fault(SECOND_NS)
            yield from self._load.at_rate(TRICKLE_RATE, pace.strike(age, plan))
            yield from pace.undo([age, kill])

    def _strike(
        self,
        activity: str,
        weights: Mapping[str, int],
        nodes: Sequence[str],
        after_s: float,
        length_s: float,
    ) -> Generator[Op | Pending, None, Mapping[str, Any]]:
        """Interrupt an activity that begins `after_s` from now. Return what the fault did."""
        pace, aiming, role = self._pace, self._aiming, role_of(nodes[0])
        possible = {
            package.kind: found
            for package in self._able(weights, nodes)
            if (found := self._events(activity, package, nodes, length_s))
        }
        if not possible:
            return {}
        kind = aiming.least_tried((activity, role), {kind: weights[kind] for kind in possible})
        event = aiming.least_tried((activity, role, kind), dict.fromkeys(possible[kind], 1))
        package = self._packages[kind]
        if (plan := aiming.next_plan(package, self._targets(package, nodes))) is None:
            return {}
        if event == events.TIME:
            yield from pace.sleep(round((after_s + self._rng.random() * length_s) * SECOND_NS))
        within_s = after_s + length_s + _AFTERMATH_S
        yield from pace.strike(package, aiming.during(activity, package, plan, event, within_s))
        aiming.note_outcome(done := pace.done)
        bounds = _TIMEOUTS_S if kind == "answers" else _BRIEF_S
        yield from pace.sleep(round(between(self._rng, bounds) * SECOND_NS))
        yield from pace.undo([package])
        return done

    def _able(self, kinds: Mapping[str, int], nodes: Sequence[str]) -> list[FaultPackage]:
        """Return the test's faults of these kinds that may hit the activity's nodes.

        A second fault is brief, so a kind with the option `hold_s` is left out.
        """
        return [
            package
            for package in filter(None, map(self._packages.get, kinds))
            if not package.hold_s and self._aiming.can_hit(package, self._targets(package, nodes))
        ]

    def _targets(self, package: FaultPackage, nodes: Sequence[str]) -> Sequence[str]:
        """A fault of the network hits the calls of these nodes at whichever node they go to."""
        others = [node for node in package.env.nodes if node not in nodes]
        return nodes if package.kind in _CRASHES else others

    def _events(
        self, activity: str, package: FaultPackage, nodes: Sequence[str], length_s: float
    ) -> list[str]:
        if package.kind not in _CRASHES:
            # A reset loses the request, and `answers` the response.
            event = events.CALL if package.kind == "reset" else events.REPLY
            return [event] * (events.CALL in free_events(package, nodes))
        found = self._aiming.events_during(activity, package, nodes)
        is_free = bool(free_events(package, nodes))
        return found or [events.TIME] * (is_free and length_s >= _SEEN_FROM_S)


def _activity_of(package: FaultPackage) -> str | None:
    """Return the activity that takes place while a kind of fault is being applied."""
    if isinstance(package, OwnFault):
        return None if package.fault is KillProcess else events.COMMAND
    return events.STOP if isinstance(package, Restart) else None
