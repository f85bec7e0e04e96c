"""What the backends of simulated runs share: virtual time and greenlets; see `run.stage`."""

import calendar
import gc
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from datetime import UTC, datetime
from typing import Final

from labrys.control.clients.worker import Crew
from labrys.control.environments.base import Environment, side_by_side
from labrys.control.report._wording.progress import Routine
from labrys.control.sim._fence import fenced
from labrys.control.sim.base_environment import simulated
from labrys.control.sim.simulator import World
from labrys.control.sim.worker_pool import GreenletCrew
from labrys.control.spec.spec import Spec
from labrys.reaching import REACHED

COLLECT_EVERY: Final = 100_000
"""How many new objects trigger a garbage collection. A simulation creates reference cycles only
for a process or a connection, so collections can be rare."""
_spectator: "ContextVar[Callable[[BaseStage], None]]" = ContextVar("spectator")
"""Is called before the first step of a run, so that a replay can trace or stop it."""


class BaseStage:
    """Implements `Stage`, once a subclass has added environment, system and faults."""

    env: Environment
    is_real = False

    def __init__(self, spec: Spec, say: Callable[[str], None]) -> None:
        """Create and enter it in the same greenlet."""
        assert spec.seed is not None, "only a resolved spec can be run"
        now = datetime.now(UTC)
        # Logs have milliseconds; without microseconds their times match the run's clock exactly.
        self.started_at = now.replace(microsecond=now.microsecond // 1000 * 1000)
        self.world = World(spec.seed)
        if spec.date is not None:
            self.world._date_ms = calendar.timegm(spec.date.timetuple()) * 1000
        self._say = say

    @contextmanager
    def entered(self) -> Iterator[None]:
        """See `Stage`."""
        began_s = time.perf_counter()
        token = side_by_side.set(self.world.all_of)
        threshold = gc.get_threshold()
        gc.set_threshold(COLLECT_EVERY, *threshold[1:])
        try:
            if (spectator := _spectator.get(None)) is not None:
                spectator(self)
            with fenced(self.world, {node: self.env.address(node) for node in self.env.nodes}):
                yield
        finally:
            gc.set_threshold(*threshold)
            side_by_side.reset(token)
        self._say(Routine(self.world.pace(time.perf_counter() - began_s)))

    def clock_ns(self) -> int:
        """See `Stage`."""
        return self.world.now_ns

    def sleep(self, seconds: float) -> None:
        """See `Stage`."""
        self.world.sleep(seconds)

    def crew(self) -> Crew:
        """See `Stage`."""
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

    def _needs_native(self) -> bool:
        return False
