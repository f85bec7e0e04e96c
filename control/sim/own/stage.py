"""The backend of a run whose nodes are simulated programs of the user; see `run.stage`."""

import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from labrys.control.clients.worker import Crew
from labrys.control.environments.base import Environment, rule_addresses, side_by_side
from labrys.control.nemesis.nemesis import build_packages
from labrys.control.nemesis.storage.corrupt import Corrupt
from labrys.control.sim._fence import fenced
from labrys.control.sim.faults.registry import SIM_PACKAGES
from labrys.control.sim.own.environment import OwnEnvironment
from labrys.control.sim.own.system import simulated_system
from labrys.control.sim.simulator import World
from labrys.control.sim.worker_pool import GreenletCrew
from labrys.control.spec.spec import Spec
from labrys.control.systems.file_names import split
from labrys.reaching import REACHED

_ON_FILES: Final = {Corrupt.kind: Corrupt}
"""Faults that change real files, which simulated programs have, too."""


class OwnStage:
    """Simulated programs, greenlets, and virtual time. Implements `Stage`."""

    is_real = False

    def __init__(self, spec: Spec, say: Callable[[str], None]) -> None:
        """Create and enter it in the same greenlet."""
        assert spec.seed is not None, "only a resolved spec can be run"
        now = datetime.now(UTC)
        # As in `SimStage`: logs have milliseconds.
        self.started_at = now.replace(microsecond=now.microsecond // 1000 * 1000)
        self.world = World(spec.seed)
        self._say = say
        file = Path(split(spec.system)[0])
        self._env = env = OwnEnvironment(self.world, spec.node_names, self.started_at, file.parent)
        self.env: Environment = env
        self.system = simulated_system(spec.system)(
            env, seed=spec.seed, bug=spec.bug, options=spec.system_options
        )
        self.packages = build_packages(
            spec.fault_options, self.env, self.system, packages={**SIM_PACKAGES, **_ON_FILES}
        )

    @contextmanager
    def entered(self) -> Iterator[None]:
        """See `Stage`."""
        began_s = time.perf_counter()
        token = side_by_side.set(self.world.all_of)
        try:
            with fenced(self.world, rule_addresses(self.env)):
                yield
        finally:
            side_by_side.reset(token)
        self._say(self.world.pace(time.perf_counter() - began_s))

    def clock_ns(self) -> int:
        """See `Stage`."""
        return self.world.now_ns

    def sleep(self, seconds: float) -> None:
        """See `Stage`."""
        self.world.sleep(seconds)

    def crew(self) -> Crew:
        """See `Stage`."""
        return GreenletCrew(self.world)

    def has_not_recovered(self, try_again: Callable[[], object]) -> None:
        """See `Stage`: nothing to do; why it did not recover, only the program knows."""

    def await_rest(self) -> None:
        """See `Stage`: the program does not tell."""

    def probes(self) -> dict[str, int]:
        """See `Stage`: the states that the program named with `labrys.reached`."""
        logs = (machine.log for machine in self._env.own_machines.values())
        found = (REACHED.search(line) for log in logs for _, line in log)
        return dict(Counter(state[1] for state in found if state is not None))

    def versions(self) -> dict[str, str]:
        """See `Stage`."""
        return {"files of the program": self._env.checksum}
