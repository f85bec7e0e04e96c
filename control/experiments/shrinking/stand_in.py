"""Finds a run that fails like the given one, but is cheaper to shrink: simulated, or short."""

import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from labrys.control.base.interruption import Interruption
from labrys.control.experiments.causes.cause_search import NoCause
from labrys.control.experiments.late_failures import short_tests
from labrys.control.experiments.shrinking import real
from labrys.control.experiments.shrinking.in_simulator import simulated_twin
from labrys.control.experiments.trials import Over
from labrys.control.judging.failures.names import Failure
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.stored import spec_of
from labrys.control.store.run_directory import RunDirectory


def stand_in_for(
    run: RunDirectory,
    failure: Failure,
    runs_dir: Path,
    interruption: Interruption,
    say: Callable[[str], None],
    *,
    simulated_s: float,
    real_s: float,
) -> RunDirectory | None:
    """Return such a run, if one begins within these times, and say what has been tried."""
    spec, is_long = spec_of(run), run.is_long()
    is_real, found = not Scenario(spec).backend.is_simulated, None
    if is_long:
        say("long run   trying the operations and faults around the failure")
    if is_real or is_long:
        with suppress(NoCause):
            found, _ = simulated_twin(run, failure, runs_dir, interruption.asked, simulated_s)
    if is_real and found is not None:
        say("simulator  shows the failure too, so it is shrunk there")
    elif is_real and not interruption.count:
        say(f"simulator  does not show the failure, so it is shrunk in {spec.env}")
        if is_long:
            found = _on_real_nodes(run, failure, runs_dir, interruption, real_s)
    return found


def _on_real_nodes(
    run: RunDirectory, failure: Failure, runs_dir: Path, interruption: Interruption, seconds: float
) -> RunDirectory | None:
    runs, until_s = real.Runs(failure, runs_dir, interruption), time.monotonic() + seconds
    with suppress(Over):
        for spec in short_tests(run, failure):
            if runs.attempt(spec) is not None or time.monotonic() > until_s:
                break
    return runs.failed
