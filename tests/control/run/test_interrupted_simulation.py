"""A signal during the set-up of a simulated run."""

import os
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from labrys.control.base.interruption import Interruption
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve
from labrys.control.sim.simulator import World

NTH = 5
"""Some nodes run by then."""


class Interrupting(list[Any]):
    """Gets a signal when a greenlet has just become idle."""

    count = 0

    def append(self, item: Any) -> None:
        super().append(item)
        self.count += 1
        if self.count == NTH:
            os.kill(os.getpid(), signal.SIGINT)


@pytest.mark.integration
@pytest.mark.timeout(60)
def test_a_signal_between_two_steps_of_the_simulation_ends_the_run_in_order(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    real = World.spawn

    def spawn(self: World, work: Callable[[], object]) -> None:
        if not isinstance(self._idle, Interrupting):
            self._idle = Interrupting(self._idle)
        real(self, work)

    monkeypatch.setattr(World, "spawn", spawn)
    with Interruption().installed() as interruption:
        spec = resolve({"env": "sim", "nodes": 3, "time_limit": 5, "seed": 1})
        outcome = run_test(spec, tmp_path, RunOptions(interruption=interruption))
    assert outcome.exit_code == 130
    assert outcome.results.interrupted
