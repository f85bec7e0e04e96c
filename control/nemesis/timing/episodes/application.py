"""A script of faults for an application: short episodes, one after the other; see `pace`.

An application needs all of its parts, so a fault usually stops it altogether. Its bugs are in the
work that a fault interrupts: a lock expires, a retry is executed again, or half of a change is
stored. So an episode starts an activity on new objects, interrupts it with one short fault, waits
until the application serves again, and reads those objects.

The activity is usually a request or the job that follows it. A fault can start another activity,
such as a recovery, and then a second fault interrupts that; see `second_faults`. Episodes without a
fault provoke races. A run without a number of rounds keeps its rate, and has only plain episodes.
"""

import math
from collections.abc import Collection, Generator, Iterator, Mapping, Sequence
from typing import Final

from labrys.checkers.fault_kinds import fault_kind
from labrys.checkers.op import Op
from labrys.control.base.node_names import by_role, role_of
from labrys.control.nemesis.at_event import EventFault
from labrys.control.nemesis.events import events
from labrys.control.nemesis.faults.age import Age
from labrys.control.nemesis.faults.restart import Restart
from labrys.control.nemesis.package import FaultPackage, deal
from labrys.control.nemesis.process.crash import CrashFault
from labrys.control.nemesis.timing.episodes.aiming import (
    Aiming,
    Plan,
    between,
    free_events,
    nodes_of,
)
from labrys.control.nemesis.timing.episodes.episode_load import (
    BUSY_RATE,
    PROBE_RATE,
    TRICKLE_RATE,
    Load,
)
from labrys.control.nemesis.timing.episodes.second_faults import SecondFaults
from labrys.control.nemesis.timing.pace import SECOND_NS, Pace, Steps
from labrys.control.nemesis.timing.rounds import TakingTurns, effects_of_package, loses_minority
from labrys.control.nemesis.timing.schedule import Timetable
from labrys.control.systems.roles.stack import Stack, dependencies_of
from labrys.workloads.generator import Pending

_HOLDS_S: Final = ((0.25, 0.6), (0.6, 1.5), (1.1, 2.0), (2.1, 4.0), (3.1, 7.0))
"""How long faults last. The ranges take turns, since the application's timeouts are unknown."""
_CRASH_HOLDS_S: Final = ((0.02, 0.2), (0.1, 0.5), (0.5, 2.5))
"""The same for crashes, which have done most of their harm at once."""
_STALLS_S: Final = (35.0, 12.0, 65.0)
"""Long faults outlast the usual timeouts and locks of 5, 10, 30 and 60 s."""
_LONG_EVERY: Final = 12
"""After the first one on each dependency, one in this many faults that stall callers is long."""
_HOLD_MIN_S: Final = 0.2
"""The time limit shortens no fault to less than this."""
_REST: Final = 3
"""In a run that lasts until its time limit: how much longer than an outage the rest after it is."""
_RACE_EVERY: Final = 4
_RACE_S: Final = 0.2
"""For each round, the races get the operations that would begin in this time at the full rate."""
_SLOWING: Final = ("delay", "slow-cpu")
"""These faults widen the gaps between two steps of a request, so requests race during them."""
_SLOWED_RACE: Final = 3
"""Such a race gets the operations of this many rounds."""
_NODE_WAIT_NS: Final = 3 * SECOND_NS
"""How long a node that is still silent is awaited after another one has answered."""
_ACTIVE_S: Final = 3.0
"""A worker counts as active if it has sent a request to another node within this time."""
_WORKER_WAIT_NS: Final = 30 * SECOND_NS
_DELAY_S: Final = (0.001, 0.3)
"""From the requests to a fault that waits for no event. It may hit work that follows them."""
_REQUESTS_AWAITED: Final = 15
"""A fault waits for its event as long as this many requests, or groups of them, take."""
_REFUSALS: Final = 8
"""If this many operations are answered, the system serves again even if it accepts no write."""
_WITHIN_MIN_S: Final = 0.2
_FAULTS_PER_ROUND: Final = 4
"""Once a run has had this many faults for each of its rounds, it gets no more second faults."""
_EXTREME_SHARES: Final = {"disk": 0.75, "fragment": 0.75}
_EXTREME_SHARE: Final = 0.25
"""How often an episode sends large values and the ends of ranges: for these kinds, and others."""


class ApplicationRounds(TakingTurns):
    """Rounds with one episode each."""

    def __init__(
        self, packages: Sequence[FaultPackage], timetable: Timetable, seed: str, pace: Pace
    ) -> None:
        super().__init__(packages, timetable, seed, pace)
        self._rng = pace.rng
        self._end_ns = 0
        self._aiming = Aiming(pace.rng, seed)
        self._load = Load(pace)
        has_rounds = timetable.rounds is not None
        self._second = SecondFaults(
            self._packages if has_rounds else {}, pace, self._aiming, self._load
        )
        self._dependencies = next((dependencies_of(each.system) for each in packages), [])
        self._stalled: set[tuple[str, bool]] = set()
        """The roles that have had a long fault, and whether that was a stall or a kill."""
        self._are_jobs_stuck = self._has_hung = False
        if isinstance(restart := self._packages.get(Restart.kind), Restart):
            pace.is_lull = restart.is_lingering
        if isinstance(age := self._packages.get(Age.kind), Age):
            age.steer(pace.steering)

    def steps(self) -> Steps:
        """Yield the whole script. Without a number of rounds it never ends."""
        pace, load, rounds = self._pace, self._load, self._timetable.rounds or 0
        limit_ns = round(self._timetable.time_limit_s * SECOND_NS)
        self._end_ns = pace.now_ns + limit_ns
        yield from load.as_usual(pace.begin(min(pace.long_wait_ns, limit_ns // 10)))
        yield from self._await_calls(self._workers(), 0, min(_WORKER_WAIT_NS // 2, limit_ns // 6))
        if self._packages:
            yield from load.await_first_job(pace.long_wait_ns)
        for number, package in enumerate(self._in_order() if self._packages else [None] * rounds):
            if package and effects_of_package(package).ends_process and not self._has_hung:
                self._has_hung = not (yield from load.retry_unanswered())
            if (self._are_jobs_stuck or self._has_hung) and self._has_shown_enough():
                break  # A later fault could restart the program, and so hide its bug.
            pace.progress.rounds += 1
            if number % _RACE_EVERY == 0 and number < rounds:
                share_s = _RACE_S * min(_RACE_EVERY, rounds - number) * self._rng.uniform(0.5, 1.5)
                yield from load.race(pace.rate * share_s)
            if number == min(rounds // 2, 2 * _RACE_EVERY):
                yield from load.grow()
            if package is not None:
                yield from self._episode(package)
        yield from load.as_usual(pace.end(writes=0))

    def _has_shown_enough(self) -> bool:
        """Whether the run can be valid without further faults."""
        shown = {each: self._pace.has_shown(each) for each in self._packages.values()}
        return any(shown.values()) and all(shown[each] or each.is_optional for each in shown)

    def _is_over_budget(self) -> bool:
        return self._pace.faults >= _FAULTS_PER_ROUND * (self._timetable.rounds or math.inf)

    def _in_order(self) -> Iterator[FaultPackage]:
        """Yield the kind of fault of each round."""
        kinds, rounds = self._kinds(), self._timetable.rounds or 0
        planned = [next(kinds) for _ in range(rounds)]
        yield from sorted(planned, key=lambda each: fault_kind(each.kind).lateness)
        yield from kinds

    def _episode(self, package: FaultPackage) -> Steps:
        pace, load, second = self._pace, self._load, self._second
        plan = self._aiming.next_plan(package)
        assert plan is not None, "any target will do"
        workers, began_ns = self._active_workers(), pace.now_ns
        self._turns[package.kind] += 1
        yield from load.new_objects(self._rng.randrange(4) > 0)
        share = 0 if pace.keeps_rate else _EXTREME_SHARES.get(package.kind, _EXTREME_SHARE)
        pace.steering.begin_episode(is_extreme=bool(share) and self._rng.random() < share)
        if isinstance(package, Age):
            yield from self._pass_time(package, plan)
        elif second.can_interrupt(package, plan) and not self._is_over_budget():
            yield from second.interrupt(package, plan)
        else:
            yield from self._plain_fault(package, plan)
        outage_ns, pace.steering.is_extreme = pace.now_ns - began_ns, False
        yield from self._recover(workers, outage_ns)
        yield from pace.undo(pace.in_force)
        if not (pace.keeps_rate or self._are_jobs_stuck or self._is_over_budget()):
            yield from self._with_recoveries(second.further_crashes(), workers)
        if self._timetable.rounds is None:
            yield from pace.sleep(_REST * min(pace.now_ns - began_ns, self._spare_ns()))

    def _plain_fault(self, package: FaultPackage, plan: Plan) -> Steps:
        """Interrupt a request or a job, and undo the fault."""
        pace, load = self._pace, self._load
        nodes = nodes_of(package, plan) or package.env.nodes
        long_s = self._long_hold_s(package, role_of(nodes[0]))
        hold_ns = round((long_s or self._hold_s(package)) * SECOND_NS)
        is_overload = load.can_overload and self._is_overload(package, nodes, is_long=bool(long_s))
        plan = yield from self._start_activity(package, plan, nodes, is_overload=is_overload)
        struck_ns = pace.now_ns
        yield from pace.strike(package, plan)
        done = pace.done
        self._aiming.note_outcome(done)
        self._second.note_length(package, plan, pace.now_ns - struck_ns)
        if package.kind in _SLOWING and self._timetable.rounds and not pace.keeps_rate:
            until_ns = pace.now_ns + hold_ns
            yield from load.race(pace.rate * _RACE_S * _SLOWED_RACE)
            yield from pace.sleep(until_ns - pace.now_ns if package.hold_s else 0)
        elif is_overload:
            yield from load.overload(hold_ns)
        else:
            yield from load.during_fault(hold_ns, is_first=self._turns[package.kind] == 1)
        if not (package.hold_s or package.interval_s) and self._may_fail_over(package):
            patience_ns = min(pace.long_wait_ns, self._spare_ns() - hold_ns)
            yield from load.at_rate(PROBE_RATE, pace.await_writes(1, patience_ns))
        yield from pace.undo([package])
        yield from load.at_rate(BUSY_RATE, self._crash_after_disk_errors(package))
        if not self._is_over_budget():
            yield from self._second.interrupt_recovery(package, done)

    def _start_activity(
        self, package: FaultPackage, plan: Plan, nodes: Sequence[str], *, is_overload: bool
    ) -> Generator[Op | Pending, None, Plan]:
        """Start a request or a job, and return the plan of the fault that interrupts it."""
        pace, load, aiming = self._pace, self._load, self._aiming
        if not (pace.keeps_rate or is_overload) and (event := self._event_of_job(package, nodes)):
            yield from load.await_middle_of_job() if event == events.TIME else load.send(2)
            return aiming.during(events.JOB, package, plan, event, _ACTIVE_S)
        within_s = min(_REQUESTS_AWAITED / load.begin_requests(), _ACTIVE_S)
        within_s = max(min(within_s, self._spare_ns() / SECOND_NS), _WITHIN_MIN_S)
        is_one_thread = "thread" in plan
        plan = aiming.at_request(package, plan, within_s, is_lean=not pace.keeps_rate)
        if is_overload and not is_one_thread:  # Requests only pile up if the fault stops them all.
            plan.pop("thread", None)
        if "at" not in plan:
            pace.rate_max = PROBE_RATE
            yield from pace.sleep(round(between(self._rng, _DELAY_S) * SECOND_NS))
        return plan

    def _event_of_job(self, package: FaultPackage, nodes: Sequence[str]) -> str | None:
        """Return the event at which a fault interrupts a job, or None if it is for a request."""
        aiming, role, workers = self._aiming, role_of(nodes[0]), self._workers()
        runs_jobs = nodes[0] in workers if workers else self._pace.steering.conditions
        runs_jobs = runs_jobs and role not in self._dependencies
        of_jobs = dict.fromkeys(aiming.events_during(events.JOB, package, nodes), 1)
        if runs_jobs and isinstance(package, CrashFault) and free_events(package, nodes):
            of_jobs[events.TIME] = 2 * len(of_jobs) or 1  # Most events are polls of idle workers.
        requests = (0.3 if workers else 1) if runs_jobs else (3 if workers else 8)
        weights = {events.JOB: 1, events.REQUEST: requests}
        if of_jobs and aiming.least_tried((package.kind, role, "activity"), weights) == events.JOB:
            return aiming.least_tried((package.kind, role, events.JOB), of_jobs)
        return None

    def _pass_time(self, age: Age, plan: Plan) -> Steps:
        """Let time pass: first to some timers and through a long outage, and then for hours."""
        pace, load, workers = self._pace, self._load, self._active_workers()
        if self._turns[age.kind] == 1:
            yield from self._with_recoveries(self._second.with_time(age, plan), workers)
        yield from load.as_usual(pace.strike(age, plan), PROBE_RATE)
        yield from pace.undo([age])

    def _with_recoveries(self, episodes: Iterator[Steps], workers: Collection[str]) -> Steps:
        for steps in episodes:
            began_ns = self._pace.now_ns
            yield from steps
            yield from self._recover(workers, self._pace.now_ns - began_ns)

    def _recover(self, workers: Collection[str], outage_ns: int) -> Steps:
        """Check the objects of the episode, and wait until all nodes, workers and jobs are back.

        A program that doubles the pause between its retries may need as long as the outage lasted.
        """
        pace, progress, load = self._pace, self._pace.progress, self._load
        undone_s = pace.now_ns / SECOND_NS
        patience_ns = min(pace.long_wait_ns, _REST * self._spare_ns())
        if self._timetable.rounds is not None:
            patience_ns = max(patience_ns, outage_ns)
        yield from load.check(patience_ns, PROBE_RATE)
        if pace.steering.is_checking:  # Writes show whether the system is dead.
            pace.steering.renew()

        def has_written() -> bool:
            is_refusing = progress.answers.total() >= _REFUSALS
            return bool(progress.writes) or (is_refusing and not progress.failed_writes)

        yield from load.wait(has_written, patience_ns, PROBE_RATE)
        yield from pace.await_life()
        yield from load.wait(
            lambda: progress.answers.keys() >= progress.serving,
            min(patience_ns, _NODE_WAIT_NS),
            PROBE_RATE,
        )
        self._second.note_recovery(pace.now_ns / SECOND_NS - undone_s)
        patience_ns = min(max(_WORKER_WAIT_NS, outage_ns), _REST * self._spare_ns())
        yield from self._await_calls(workers, undone_s, patience_ns)
        if progress.writes and progress.dead_after_s is not None:
            patience_ns = max(round(progress.dead_after_s * SECOND_NS), outage_ns)
            is_known = self._are_jobs_stuck
            self._are_jobs_stuck = not (yield from load.await_job(0 if is_known else patience_ns))

    def _await_calls(self, nodes: Collection[str], since_s: float, patience_ns: int) -> Steps:
        """Wait until each of these nodes has sent a request to another node since that time."""

        def have_called() -> bool:
            last_calls_s = self._last_calls_s()
            return all(last_calls_s.get(node, 0) > since_s for node in nodes)

        return self._load.wait(have_called, patience_ns, TRICKLE_RATE / 2)

    def _workers(self) -> list[str]:
        """Return the nodes without a port, if labrys can see the requests that they send."""
        for package in self._packages.values():
            if isinstance(package, EventFault) and isinstance(system := package.system, Stack):
                roles = system.without_port if events.CALL in package.watches else ()
                return [node for node in package.env.nodes if role_of(node) in roles]
        return []

    def _active_workers(self) -> list[str]:
        """Return the nodes that serve no clients, but have just sent requests to other nodes."""
        since_s, serving = self._pace.now_ns / SECOND_NS - _ACTIVE_S, self._pace.progress.asked
        calls = self._last_calls_s().items()
        return [node for node, at_s in calls if at_s > since_s and node not in serving]

    def _last_calls_s(self) -> Mapping[str, float]:
        aimed = (each for each in self._packages.values() if isinstance(each, EventFault))
        return next((each.last_calls_s() for each in aimed), {})

    def _may_fail_over(self, package: FaultPackage) -> bool:
        """Whether the active fault has stopped a minority of a replicated role."""
        return loses_minority(package, self._pace.done) and self._rng.random() < 0.5

    def _is_overload(self, package: FaultPackage, nodes: Sequence[str], *, is_long: bool) -> bool:
        """Whether all clients ask during this fault. Pools also leak when a dependency restarts."""
        if nodes[0] in self._workers():
            return False
        is_dependency = role_of(nodes[0]) in self._dependencies
        is_given = fault_kind(package.kind).stalls_callers and package.hold_s is not None
        return is_long or is_given or (package.kind == "kill" and is_dependency)

    def _long_hold_s(self, package: FaultPackage, role: str) -> float | None:
        """Return the length of a fault that is to outlast timeouts, if it is its turn."""
        is_free = self._timetable.rounds and not (package.hold_s or package.interval_s)
        is_stall, is_dependency = (
            fault_kind(package.kind).stalls_callers,
            role in self._dependencies,
        )
        if not (is_free and (is_stall or (package.kind == "kill" and is_dependency))):
            return None
        is_wanted = self._load.can_overload and (is_dependency or not self._dependencies)
        is_first = is_wanted and (role, is_stall) not in self._stalled
        has_hit_each = self._turns[package.kind] > len(by_role(package.env.nodes))
        if not is_first and (not (is_stall and has_hit_each) or self._rng.randrange(_LONG_EVERY)):
            return None
        self._stalled.add((role, is_stall))
        hold_s = _STALLS_S[0] if is_first else self._rng.choice(_STALLS_S)
        return hold_s if hold_s * SECOND_NS < self._spare_ns() * (1 + _REST) else None

    def _hold_s(self, package: FaultPackage) -> float:
        """Draw how long the next fault of a kind lasts, unless its options say."""
        if (own_s := package.hold_s or package.interval_s) is not None:
            return own_s
        turn, seed = self._turns[package.kind] - 1, f"{self._seed}/{package.kind}/hold"
        ranges = _CRASH_HOLDS_S if isinstance(package, CrashFault) else _HOLDS_S
        hold_s = between(self._rng, deal([(each,) for each in ranges], turn, seed))
        return min(hold_s, max(_HOLD_MIN_S, self._spare_ns() / SECOND_NS))

    def _spare_ns(self) -> int:
        """Return how long an outage may last so that every kind of fault still gets its turn."""
        waiting = sum(not self._pace.has_shown(each) for each in self._packages.values())
        return max(0, self._end_ns - self._pace.now_ns) // ((1 + _REST) * max(1, waiting))
