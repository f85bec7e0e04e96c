"""Tries a failure of real nodes in the simulator, where it can be shrunk much faster."""

import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from labrys.control.environments._backends.table import SIM
from labrys.control.errors import LabrysError
from labrys.control.interruption import Interruption
from labrys.control.judging._failures.names import Failure
from labrys.control.run._experiments.listed import in_environment
from labrys.control.run._experiments.runner import runner_for
from labrys.control.run._experiments.trials import Over
from labrys.control.run.replay import as_recorded
from labrys.control.spec.spec import Spec, fetch_for
from labrys.control.store.run_directory import RunDirectory

_SEEDS: Final = 2


def simulated_twin(
    run: RunDirectory, failure: Failure, runs_dir: Path, interruption: Interruption, seconds: float
) -> RunDirectory | None:
    """Return a simulated run that fails in the same way, if one begins within these seconds."""
    until_s = time.monotonic() + seconds
    stop = interruption.asked
    with (
        runner_for(failure, runs_dir, jobs=1, stop=stop, to_the_end=False) as runner,
        suppress(LabrysError, Over),  # The simulator does not take every test.
    ):
        for spec in _simulated_tests(run):
            fetch_for(spec)
            if runner.attempt_all([spec]) != [None]:
                return runner.take_failed()
            if time.monotonic() > until_s or runner.has_met_error:
                break
    return None


def _simulated_tests(run: RunDirectory) -> Iterator[Spec]:
    """Yield the recorded steps and the original test, with a few seeds. Raises UsageError."""
    spec = run.spec()
    recorded = as_recorded(run, SIM.env)
    drawn = in_environment(spec, SIM.env)
    for number in range(_SEEDS):
        for each in (recorded, drawn):
            yield msgspec.structs.replace(each, seed=(spec.seed or 0) + number)
