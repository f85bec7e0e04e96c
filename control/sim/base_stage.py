"""What the backends of simulated runs share: virtual time and greenlets; see `run.stage`."""

import calendar
import gc
import math
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from datetime import UTC, datetime
from typing import Any, Final

from labrys.control.base.node_names import by_role
from labrys.control.clients.worker import Crew
from labrys.control.environments.base import Environment, side_by_side
from labrys.control.nemesis.faults.age import Age
from labrys.control.report.terminal.progress import Routine
from labrys.control.scenario import set_up
from labrys.control.sim.base_environment import simulated
from labrys.control.sim.clock import EPOCH_MS
from labrys.control.sim.fence import fenced
from labrys.control.sim.simulator import SECOND_NS, World
from labrys.control.sim.worker_pool import GreenletCrew
from labrys.control.spec.spec import Spec
from labrys.reaching import REACHED

COLLECT_EVERY: Final = 100_000
"""How many new objects trigger a garbage collection. A simulation creates reference cycles only
for a process or a connection, so collections can be rare."""
_TIMERS_NS: Final = range(30 * SECOND_NS, 8 * 86400 * SECOND_NS)
"""The waits that are reported as timers. Longer ones are a way to sleep for ever."""
_AGE_OFFSET_MS: Final = 20_000
"""When time is skipped, the clocks start this much after midnight. Timers with round periods then
do not fire at a full minute, when quotas may be reset."""
_IDLE_STEP_S: Final = 2.0
SPECTATOR: "ContextVar[Callable[[BaseStage], None]]" = ContextVar("spectator")
"""Is called before the first step of a run, so that a replay can trace or stop it."""


class BaseStage:
    """Implements `Stage`, once a subclass has added environment, system and faults."""

    env: Environment
    is_real = False

    def __init__(self, spec: Spec, say: Callable[[str], None]) -> None:
        """Create and enter it in the same greenlet."""
        assert spec.seed is not None, "only a resolved spec can be run"
        self._note_start()
        self.world = World(set_up.seed_of(spec))
        if spec.date is not None:
            self.world.date_ms = calendar.timegm(spec.date.timetuple()) * 1000
        if Age.kind in spec.fault_kinds:
            self.world.date_ms = (self.world.date_ms or EPOCH_MS) + _AGE_OFFSET_MS
        self._say = say

    def _note_start(self) -> None:
        now = datetime.now(UTC)
        # Logs have milliseconds; without microseconds their times match the run's clock exactly.
        self.started_at = now.replace(microsecond=now.microsecond // 1000 * 1000)

    @contextmanager
    def entered(self) -> Iterator[None]:
        began_s = time.perf_counter()
        token = side_by_side.set(self.world.all_of)
        threshold = gc.get_threshold()
        gc.set_threshold(COLLECT_EVERY, *threshold[1:])
        try:
            if (spectator := SPECTATOR.get(None)) is not None:
                spectator(self)
            with fenced(self.world, {node: self.env.address(node) for node in self.env.nodes}):
                yield
        finally:
            gc.set_threshold(*threshold)
            side_by_side.reset(token)
        self._say(Routine(self.world.pace(time.perf_counter() - began_s)))

    def clock_ns(self) -> int:
        return self.world.now_ns

    def sleep(self, seconds: float) -> None:
        self.world.sleep(seconds)

    def crew(self) -> Crew:
        return GreenletCrew(self.world)

    def has_not_recovered(self, try_again: Callable[[], object] | None = None) -> None:
        """See `Stage`: by default only the program knows why."""

    def await_rest(self) -> None:
        """See `Stage`: by default the program does not tell."""

    def probes(self) -> dict[str, int]:
        """See `Stage`: by default the states that the program logged with `labrys.reached`."""
        logs = (machine.log for machine in simulated(self.env).machines.values())
        found = (REACHED.search(line) for log in logs for _, line in log)
        return dict(Counter(state[1] for state in found if state is not None))

    def logs_so_far(self) -> dict[str, list[str]]:
        env = simulated(self.env)
        return {node: [*env.log_lines(machine)] for node, machine in env.machines.items()}

    def timers(self) -> dict[str, Any]:
        """See `Stage`. A timer was reached if the fault `age` skipped at least as much time."""
        machines, found = simulated(self.env).machines, {}
        for role, nodes in by_role(self.env.nodes).items():
            waits_ns = (wait for node in nodes for wait in machines[node].waits_ns())
            if longest_ns := max((each for each in waits_ns if each in _TIMERS_NS), default=0):
                found[role] = {
                    "longest_s": round(longest_ns / SECOND_NS, 1),
                    "was_reached": longest_ns <= self.world.skipped_ns,
                }
        return found

    def idle(self, seconds: float, events_max: float) -> float:
        world, waited_s = self.world, 0.0
        last_event = world.planned + events_max
        while waited_s < seconds and world.planned < last_event:
            world.sleep(step_s := min(_IDLE_STEP_S, seconds - waited_s))
            waited_s += step_s
        return waited_s

    def retransmits_for_s(self) -> float:
        return math.inf

    def note_write(self, *, has_succeeded: bool) -> None:
        """See `Stage`."""

    def note_job(self, *, is_done: bool) -> None:
        """See `Stage`."""

    def reseed(self, spec: Spec) -> None:
        self.world.seed = spec.seed or 0
        simulated(self.env).network.rng = self.world.stream("network")

    def end_delays(self) -> None:
        """See `Stage`."""

    def needs_native(self) -> bool:
        return False
