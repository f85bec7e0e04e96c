"""Lets hours pass in a few simulated seconds.

The time of the history does not jump; the clocks of all machines do, the clients' included. They
advance in steps, and the programs run after each step until nothing is under way. A step goes to
the earliest pending deadline, or as far beyond it as `pace` allows: at most a fortieth of the time
that has passed, so that a day takes about 500 steps. The timers that a step has passed are released
one after the other, in the order of their deadlines. Programs that keep cancelling timeouts, or
that have a watchdog, need many more steps, and skipping then ends early.

No operation is in flight during a step, so that no timeout of a request expires. A series of steps
is a hop. Between hops, at the `stops`, the clients write fresh objects, a timer fires, and they
read those objects again. No stated lifetime explains the loss of such an object.
"""

import math
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import chain
from typing import Any, Final

from labrys.checkers.logs.marks import TIME_SKIP
from labrys.control.nemesis.faults.age import STEPS_MAX
from labrys.control.nemesis.supervising import Supervising
from labrys.control.sim.aging.pace import STEP_SHARE, Pace
from labrys.control.sim.aging.stops import LEAD_NS, Stop, Stops
from labrys.control.sim.aging.traffic import Traffic
from labrys.control.sim.base_environment import BaseEnvironment
from labrys.control.sim.simulator import MS_NS, SECOND_NS

_STEP_MIN_NS: Final = 50 * MS_NS
_WATCHDOG_SHARE: Final = 2 / 3
_WATCHDOG_STEP_MIN_NS: Final = 5 * SECOND_NS
"""A program may kill for other reasons. With such steps, a day still fits into `STEPS_MAX`."""
_IDLE_STEPS: Final = 8
_IDLE_STEPS_MAX: Final = 300
"""The usual number of steps in a pause of labrys's own, and the most that are taken with care."""
_FINE_STEP_NS: Final = SECOND_NS // 2
_LISTED_EVERY: Final = 10
"""Only the next deadline of each node can become a stop, except at every tenth step."""
_MOMENT_NS: Final = 1000
_SOON_NS: Final = 3 * MS_NS
"""An event that is this close belongs to the work that a step has caused."""
_SETTLE_MAX_NS: Final = 30 * MS_NS
_RELEASES_MAX: Final = 16
"""If a step passes more deadlines, neighbouring ones are released together."""
_EVENTS_MAX: Final = 200_000
"""Skipping ends here, or at its limit of steps. They bound the CPU time for programs that catch up
on every missed tick, or whose timeouts keep the steps short."""
_JOB_TICKS_MAX: Final = 12_000
"""After this many exact steps for jobs, the fault ends. A wait of labrys's own has to go on, and
delays the ticks of further jobs."""
_POLL_S: Final = 0.02
_DRAIN_MAX_NS: Final = 5 * SECOND_NS
_UNDER_LOAD_NS: Final = 100 * MS_NS
"""How long before a known deadline the clients are let go."""
_JOB_NS: Final = 250 * MS_NS
"""How long the job of a timer gets before its effects are looked for."""
_READS_WITHIN_NS: Final = 3 * SECOND_NS
_FRESH_OPERATIONS: Final = 3
_OPERATIONS_MAX: Final = 60
"""Some workloads never use a new object, so the wait for one ends after this many operations."""
_STOPS_WITHIN_NS: Final = 180 * SECOND_NS
"""After this much time in the history, the rest is skipped without further stops."""


class Passage:
    """One fault `age`, or the long waits of a run."""

    def __init__(
        self,
        env: BaseEnvironment[Any],
        traffic: Traffic,
        hold_clients: Callable[[bool], None],
        supervisor: Supervising | None,
        steps_max: int = STEPS_MAX,
    ) -> None:
        """`supervisor` starts the nodes that exit meanwhile."""
        self._env, self._world = env, env.world
        self._traffic = traffic
        self._hold_clients = hold_clients
        self._supervisor = supervisor
        self._steps_max = steps_max
        self._step_max_ns = math.inf
        self._running = self._running_nodes()
        self._began_ns = self._world.now_ns
        self._skipped_ns = self._steps = self._events = self._visits = self._job_ticks = 0
        self._hops: list[tuple[int, int]] = []
        self._machines = env.all_machines()
        self._pace = Pace(self._machines)
        running = (each for each in env.machines.values() if each.process is not None)
        self._stops = Stops({-each._uptime_ns() for each in running})

    @property
    def _now_ns(self) -> int:
        return self._world.now_ns - self._began_ns + self._skipped_ns

    @property
    def _can_go_on(self) -> bool:
        has_steps = self._steps < self._steps_max and self._job_ticks < _JOB_TICKS_MAX
        return self._events < _EVENTS_MAX and has_steps

    def run(self, length_ns: int) -> dict[str, Any]:
        """Let this much time pass, and return the evidence."""
        try:
            while stop := self._hop_to_stop(length_ns):
                self._visit(stop)
            self._await_fresh_writes(self._now_ns + LEAD_NS)
        finally:
            self._note_stall(is_stalled=False)
        return self._facts(was_cut_short=self._now_ns < length_ns)

    def run_to_timer(self, least_ns: int, most_ns: int) -> dict[str, Any]:
        """Skip to just before the first timer of a node that is due within these bounds.

        In the evidence, `timer` has the node and the time that is left, if there is such a timer.
        """
        try:
            with self._hop():
                waits = [
                    (wait_ns, name)
                    for name, wait_ns in self._pace.waits_ns()
                    if name in self._env.machines and least_ns <= wait_ns <= most_ns
                ]
                wait_ns, node = min(waits, default=(0, None))
                due_ns = self._now_ns + wait_ns
                while self._now_ns < (until_ns := due_ns - _UNDER_LOAD_NS) and self._can_go_on:
                    self._step(until_ns, max(_STEP_MIN_NS, self._now_ns // _IDLE_STEPS))
        finally:
            self._note_stall(is_stalled=False)
        left_ns = due_ns - self._now_ns
        facts = self._facts(was_cut_short=left_ns > _UNDER_LOAD_NS)
        if node is not None and 0 < left_ns <= _UNDER_LOAD_NS:
            facts["timer"] = {"node": node, "left_s": left_ns / SECOND_NS}
        return facts

    def _facts(self, *, was_cut_short: bool) -> dict[str, Any]:
        return {
            "skipped_s": round(self._skipped_ns / SECOND_NS, 3),
            "steps": self._steps,
            "stops": self._visits,
            "was_cut_short": was_cut_short,
            "hops": self._hops,
        }

    def idle(self, length_ns: int, *, is_forced: bool) -> int:
        """Let time pass while no client is at work, and return how much of it was skipped.

        The number of careful steps is limited. If it `is_forced`, long steps cover the rest.
        """
        before_ns, last_step = self._skipped_ns, self._steps + _IDLE_STEPS_MAX
        end_ns, wanted_ns = self._now_ns + length_ns, max(_STEP_MIN_NS, length_ns // _IDLE_STEPS)
        self._running = self._running_nodes()
        try:
            with self._hop():
                while self._now_ns < end_ns and (is_forced or self._steps < last_step):
                    self._step(end_ns, wanted_ns, is_careful=self._steps < last_step)
        finally:
            self._note_stall(is_stalled=False)
        return self._skipped_ns - before_ns

    def _running_nodes(self) -> list[str]:
        return [node for node in self._env.nodes if self._env.machines[node].process is not None]

    def _hop_to_stop(self, end_ns: int) -> Stop | None:
        """Skip to shortly before the next stop and return it; None at the end."""
        with self._hop():
            self._list_deadlines()
            while self._now_ns < end_ns and self._can_go_on:
                has_time = self._world.now_ns - self._began_ns < _STOPS_WITHIN_NS
                stop = self._stops.next(self._now_ns) if has_time else None
                until_ns = min(end_ns, stop.from_ns - LEAD_NS) if stop else end_ns
                if self._now_ns >= until_ns:
                    return stop
                self._step_within_watchdogs(until_ns)
                if self._steps % _LISTED_EVERY:
                    self._stops.learn(self._now_ns, self._next_deadlines())
                else:
                    self._list_deadlines()
        return None

    def _step_within_watchdogs(self, until_ns: int) -> None:
        """Take a step. If a program kills one of its processes during it, take shorter ones.

        A watchdog that polls the heartbeats of its workers shows no deadline. It would replace
        them after each long step, which is slow, and no worker would ever grow old.
        """
        kills, before_ns = self._world.kills_by_programs, self._skipped_ns
        wanted_ns = max(_STEP_MIN_NS, self._now_ns // STEP_SHARE)
        self._step(until_ns, int(min(wanted_ns, self._step_max_ns)))
        shorter_ns = (self._skipped_ns - before_ns) * _WATCHDOG_SHARE
        if self._world.kills_by_programs > kills and shorter_ns >= _WATCHDOG_STEP_MIN_NS:
            self._step_max_ns = min(self._step_max_ns, shorter_ns)

    def _visit(self, stop: Stop) -> None:
        """Let the clients write fresh objects before a timer fires, and read them afterwards."""
        traffic = self._traffic
        self._await_fresh_writes(stop.from_ns - _UNDER_LOAD_NS)
        self._note_stall(is_stalled=False)
        until_ns = stop.until_ns - _UNDER_LOAD_NS
        with self._hop():
            while self._now_ns < until_ns and self._can_go_on:
                self._step(until_ns, _FINE_STEP_NS)
        traffic.reset_counts()
        self._wait(lambda: False, stop.until_ns + _JOB_NS)
        if traffic.steering.has_reads:
            traffic.ask_for_reads()
            self._wait(
                lambda: self._is_enough(traffic.fresh_reads * 2), self._now_ns + _READS_WITHIN_NS
            )
        self._stops.visited(stop)
        self._visits += 1

    def _await_fresh_writes(self, until_ns: int) -> None:
        self._traffic.forget_fresh()
        self._traffic.reset_counts()
        self._wait(lambda: self._is_enough(self._traffic.fresh_writes), until_ns)

    def _is_enough(self, count: int) -> bool:
        return count >= _FRESH_OPERATIONS or self._traffic.ended >= _OPERATIONS_MAX

    def _wait(self, has_come: Callable[[], bool], until_ns: int) -> None:
        while not has_come() and self._now_ns < until_ns:
            self._world.sleep(_POLL_S)

    @contextmanager
    def _hop(self) -> Iterator[None]:
        """Hold the clients back during a series of steps, and record it."""
        self._hold_clients(True)
        try:
            self._wait(lambda: not self._traffic.in_flight, self._now_ns + _DRAIN_MAX_NS)
            self._settle()
            self._pace.look(self._now_ns, learns=False)
            at_ns, before_ns = self._world.now_ns, self._skipped_ns
            yield
            if self._skipped_ns > before_ns:
                self._hops.append((at_ns, self._skipped_ns - before_ns))
            if self._supervisor is not None:
                for node in self._running:
                    self._supervisor.expect_exit(node, 0)
                self._supervisor.restart_now()
        finally:
            self._hold_clients(False)

    def _step(self, until_ns: int, wanted_ns: int, *, is_careful: bool = True) -> None:
        """Skip to the earliest deadline, or up to `wanted_ns`, and let the programs run."""
        due_ns = min(each._next_wait_ns() for each in self._machines)
        allowed_ns = int(
            min(wanted_ns, self._pace.limit_ns(self._now_ns) if is_careful else math.inf)
        )
        # What is under way takes time of the history, and may yet cancel the earliest deadline.
        is_busy = any(each.is_busy() for each in self._machines)
        step_ns = min(max(0 if is_busy else due_ns, allowed_ns, 0), until_ns - self._now_ns)
        tick_ns = self._pace.next_tick_ns() if is_careful else math.inf
        if self._job_ticks < _JOB_TICKS_MAX and (job_ns := self._pace.next_job_tick_ns()) < step_ns:
            tick_ns = min(tick_ns, job_ns)
            self._job_ticks += 1
        if (tick_ns := max(tick_ns, due_ns)) < step_ns:
            step_ns = int(tick_ns)  # Such steps are bounded, and must not end the skipping sooner.
        else:
            self._steps += 1
        if step_ns - due_ns > SECOND_NS:
            self._note_stall(is_stalled=True)
        passed = [(wait_ns, name) for name, wait_ns in self._pace.waits_ns() if wait_ns <= step_ns]
        self._skip(step_ns, sorted(passed))
        self._pace.look(self._now_ns, learns=True)

    def _skip(self, step_ns: int, passed: list[tuple[int, str]]) -> None:
        """Advance all clocks, and release the timers that this passes, by wait and machine."""
        releases = _releases(passed)
        names = {name for _, later in releases[1:] for name in later}
        held = {each: each.clock.now_ns() for each in self._machines if each.name in names}
        for machine in self._machines:
            machine.skip(step_ns)
        self._world.skipped_ns += step_ns
        self._skipped_ns += step_ns
        for machine, began_ns in held.items():
            machine._hold_timers(began_ns + releases[0][0], began_ns + step_ns)
        self._settle()
        for wait_ns, woken in releases[1:-1]:
            for machine, began_ns in held.items():
                if machine.name in woken:
                    machine._hold_timers(began_ns + wait_ns, began_ns + step_ns)
            self._settle()
        for machine in held:
            machine._hold_timers(0, 0)
        if held:
            self._settle()

    def _settle(self) -> None:
        """Let the programs run until nothing is under way, or until they have had enough time."""
        world, pause_ns = self._world, _MOMENT_NS
        until_ns, planned = world.now_ns + _SETTLE_MAX_NS, world.planned
        while True:
            world.sleep(pause_ns / SECOND_NS)
            planned += 1  # The sleep itself is no event of the programs.
            next_ns = world.next_ns() - world.now_ns
            is_busy = next_ns <= _SOON_NS or any(each.is_busy() for each in self._machines)
            if not is_busy or world.now_ns >= until_ns:
                break
            pause_ns = int(min(next_ns, _SOON_NS)) + _MOMENT_NS
        self._events += max(0, world.planned - planned)

    def _next_deadlines(self) -> list[int]:
        return [self._deadline(each._next_wait_ns()) for each in self._env.machines.values()]

    def _list_deadlines(self) -> None:
        waits = (wait for name, wait in self._pace.waits_ns() if name in self._env.machines)
        self._stops.learn(self._now_ns, [*map(self._deadline, waits)])

    def _deadline(self, wait_ns: int) -> int:
        """Clocks drift, so without rounding each look would find another deadline."""
        return (self._now_ns + wait_ns) // MS_NS * MS_NS

    def _note_stall(self, *, is_stalled: bool) -> None:
        """A step that passes deadlines looks like a stall, at which a watchdog may rightly exit."""
        for node in self._env.nodes:
            during = self._env.machines[node].during
            (during.add if is_stalled else during.discard)(TIME_SKIP)


def _releases(passed: list[tuple[int, str]]) -> list[tuple[int, set[str]]]:
    """Group sorted timers: return the longest wait in each group, and the machines that it has."""
    groups: list[list[tuple[int, str]]] = []
    for timer in passed:
        if not groups or timer[0] - groups[-1][0][0] > MS_NS:
            groups.append([])
        groups[-1].append(timer)
    size = math.ceil(len(groups) / _RELEASES_MAX) or 1
    merged = [[*chain(*groups[at : at + size])] for at in range(0, len(groups), size)]
    return [(group[-1][0], {name for _, name in group}) for group in merged]
