"""Lets hours pass in a few simulated seconds.

The time of the history does not jump; the clocks of all machines do, the clients' included. They
advance in steps, each to the earliest pending deadline, and the programs run after each step. So
timers fire in order. A step is at least a fortieth of the time that has passed, which bounds the
number of steps: a fast ticker fires once per step, and a day takes about 350 steps.

No operation is in flight during a step, so that no timeout of a request expires. A series of steps
is a hop. Between hops, at the `stops`, the clients write fresh objects, a timer fires, and they
read those objects again. No expiry explains the loss of such an object.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, Final

from labrys.checkers.run._logs.marks import TIME_SKIP
from labrys.control.sim._aging.stops import LEAD_NS, Stop, Stops
from labrys.control.sim._aging.traffic import Traffic
from labrys.control.sim.base_environment import BaseEnvironment
from labrys.control.sim.clock import EPOCH_MS
from labrys.control.sim.simulator import MS_NS, SECOND_NS

_STEP_MIN_NS: Final = 2 * SECOND_NS
_STEP_SHARE: Final = 40
_FINE_STEP_NS: Final = SECOND_NS // 2
_LISTED_EVERY: Final = 10
"""All deadlines are listed only at every tenth step, because that is slow on the Python guest."""
_SETTLE_S: Final = 0.003
_SETTLES_MAX: Final = 10
_EVENTS_MAX: Final = 200_000
"""A program that catches up on every missed tick makes time expensive, so skipping ends here."""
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
_STOPS_WITHIN_NS: Final = 90 * SECOND_NS
"""After this much time in the history, the rest is skipped without further stops."""


class Passage:
    """One fault `age`."""

    def __init__(
        self,
        env: BaseEnvironment[Any],
        traffic: Traffic,
        hold_clients: Callable[[bool], None],
        revive: Callable[[], None],
    ) -> None:
        """`revive` starts the nodes that have exited meanwhile."""
        self._env, self._world = env, env.world
        self._traffic = traffic
        self._hold_clients = hold_clients
        self._revive = revive
        self._began_ns = self._world.now_ns
        self._skipped_ns = self._steps = self._events = self._visits = 0
        self._hops: list[tuple[int, int]] = []
        running = (each for each in env.machines.values() if each.process is not None)
        self._stops = Stops({-each._uptime_ns() for each in running})

    @property
    def _now_ns(self) -> int:
        return self._world.now_ns - self._began_ns + self._skipped_ns

    def run(self, length_ns: int) -> dict[str, Any]:
        """Let this much time pass, and return the evidence."""
        try:
            while stop := self._hop_to_stop(length_ns):
                self._visit(stop)
            self._await_fresh_writes(self._now_ns + LEAD_NS)
        finally:
            self._note_stall(is_stalled=False)
        return {
            "skipped_s": round(self._skipped_ns / SECOND_NS, 3),
            "steps": self._steps,
            "stops": self._visits,
            "was_cut_short": self._now_ns < length_ns,
            "wall_ns": (self._world._date_ms or EPOCH_MS) * MS_NS,
            "hops": self._hops,
        }

    def _hop_to_stop(self, end_ns: int) -> Stop | None:
        """Skip to shortly before the next stop and return it; None at the end."""
        with self._hop():
            self._list_deadlines()
            while self._now_ns < end_ns and self._events < _EVENTS_MAX:
                has_time = self._world.now_ns - self._began_ns < _STOPS_WITHIN_NS
                stop = self._stops.next(self._now_ns) if has_time else None
                until_ns = min(end_ns, stop.from_ns - LEAD_NS) if stop else end_ns
                if self._now_ns >= until_ns:
                    return stop
                self._step(until_ns, max(_STEP_MIN_NS, self._now_ns // _STEP_SHARE))
                if self._steps % _LISTED_EVERY:
                    self._stops.learn(self._now_ns, self._next_deadlines())
                else:
                    self._list_deadlines()
        return None

    def _visit(self, stop: Stop) -> None:
        """Let the clients write fresh objects before a timer fires, and read them afterwards."""
        traffic = self._traffic
        self._await_fresh_writes(stop.from_ns - _UNDER_LOAD_NS)
        self._note_stall(is_stalled=False)
        until_ns = stop.until_ns - _UNDER_LOAD_NS
        with self._hop():
            while self._now_ns < until_ns:
                self._step(until_ns, _FINE_STEP_NS)
        traffic.reset_counts()
        self._wait(lambda: False, stop.until_ns + _JOB_NS)
        traffic.fresh_reads = 0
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
            at_ns, before_ns = self._world.now_ns, self._skipped_ns
            yield
            if self._skipped_ns > before_ns:
                self._hops.append((at_ns, self._skipped_ns - before_ns))
            self._revive()
        finally:
            self._hold_clients(False)

    def _step(self, until_ns: int, least_ns: int) -> None:
        """Skip to the earliest deadline, but at least `least_ns`, and let the programs run."""
        world, machines = self._world, self._env._all_machines()
        due_ns = min((each._next_wait_ns() for each in machines), default=until_ns)
        step_ns = min(max(due_ns, least_ns), until_ns - self._now_ns)
        if step_ns - due_ns > SECOND_NS:
            self._note_stall(is_stalled=True)
        for machine in machines:
            machine._skip(step_ns)
        world._skipped_ns += step_ns
        self._skipped_ns += step_ns
        self._steps += 1
        for _ in range(_SETTLES_MAX):
            before = world._planned
            world.sleep(_SETTLE_S)
            planned = world._planned - before - 1  # The sleep itself is one.
            self._events += planned
            if not planned:
                break

    def _next_deadlines(self) -> list[int]:
        return [self._now_ns + each._next_wait_ns() for each in self._env.machines.values()]

    def _list_deadlines(self) -> None:
        waits = (wait for each in self._env.machines.values() for wait in each._waits_ns())
        self._stops.learn(self._now_ns, [self._now_ns + wait for wait in waits])

    def _note_stall(self, *, is_stalled: bool) -> None:
        """A step that passes deadlines looks like a stall, at which a watchdog may rightly exit."""
        for node in self._env.nodes:
            during = self._env.machines[node]._during
            (during.add if is_stalled else during.discard)(TIME_SKIP)
