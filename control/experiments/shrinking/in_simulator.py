"""Tries a failure of real nodes in the simulator, where experiments are exact and much faster."""

import math
import shlex
import time
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from threading import Event
from typing import Final

from msgspec.structs import replace

from labrys.checkers.run.raft_status import RaftStatus
from labrys.checkers.text import counted
from labrys.control.base.interruption import Deadline, Interruption
from labrys.control.base.secrets.masking import masked
from labrys.control.base.temporary import temporary_folder
from labrys.control.base.terminal import status
from labrys.control.environments.backends import SIM, backend_for
from labrys.control.errors import LabrysError
from labrys.control.experiments.causes.cause_search import NoCause
from labrys.control.experiments.causes.needed_faults import (
    INTERRUPTED,
    borrow_cause,
    needs_in_words,
)
from labrys.control.experiments.late_failures import can_be_loaded, short_tests
from labrys.control.experiments.listed import in_environment, with_played_moves
from labrys.control.experiments.replay.replay import as_recorded
from labrys.control.experiments.runner import Runner, runner_for
from labrys.control.experiments.second_run import Repetition
from labrys.control.experiments.shrinking.examination import Examined, examine
from labrys.control.experiments.shrinking.regression import RegressionTest
from labrys.control.experiments.trials import Over
from labrys.control.experiments.workers import Workers
from labrys.control.judging.failures.conclusion import from_current_folder
from labrys.control.judging.failures.names import Failure, failures_of
from labrys.control.scenario.resolve import fetch_for, resolve
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.spec_file import read_spec
from labrys.control.scenario.stored import spec_of
from labrys.control.sim.programs import scripts
from labrys.control.spec.spec import Spec
from labrys.control.store.run_directory import REGRESSION, RunDirectory
from labrys.control.systems.user_code.file_names import is_file

_ROUNDS: Final = 2
_ROUNDS_OF_PARTS: Final = 10
"""A part of a long run meets other leaders and other timing than the run did."""
_ROUNDS_OF_MOVES: Final = 3
_SEEDS_OF_MOVES: Final = 4
"""In each round. The seed decides who wins each election, and a list is cheap to play."""
_MOVES: Final = 40
"""A list is also repeated up to about this length, so that its moves meet other leaders."""
_SEARCH_S: Final = 30.0
_SEARCH_MAX_S: Final = 120.0
"""No simulated run of a finding begins after the first time, or goes on after the second."""


def examine_in_simulator(
    run: RunDirectory,
    name: str,
    interruption: Interruption,
    say: Callable[[str], None],
    until_s: float = math.inf,
) -> Examined:
    """Give a failure of real nodes its cause and its regression test, if the simulator shows it.

    No search goes on after `until_s`, monotonic.
    """
    failure = _to_simulate(run, name)
    stop = Deadline(interruption.asked, min(until_s, time.monotonic() + _SEARCH_MAX_S))
    spec = spec_of(run)
    # A script that was written for other machines would mistake this one's ports for its node's.
    is_foreign = is_file(spec.system) and not Scenario(spec).backend.shares_files
    with temporary_folder("twin") as folder, scripts.offline(is_foreign):
        try:
            with status("trying the failure in the simulator"):
                twin, like = simulated_twin(run, failure, folder, stop, _SEARCH_S, or_related=True)
        except NoCause as error:
            return _unexamined(run, INTERRUPTED if interruption.count else str(error), say)
        shown = next(filter(like.is_shown_by, failures_of(twin.stored_results())))
        which = "the same" if like == failure else "a related"
        say(f"  simulator  shows {which} failure, {shown.name}; its cause and test follow")
        idle = Workers(lambda *_: None, folder, interruption, 1, on_own_cores=False)
        with closing(idle) as workers:
            examined = examine(twin, shown.name, workers, say, may_repeat=False, real=run)
        if cause := needs_in_words(twin.stored_results(), shown.name):
            borrow_cause(run, failure, cause)
    # Whether the twin repeats exactly says nothing about the real run.
    return examined._replace(repetition=Repetition(), instead=failure.name)


def _to_simulate(run: RunDirectory, name: str) -> Failure:
    """Return the failure with this name, or one of the same run that the simulator can show."""
    failures = [*failures_of(run.stored_results())]
    if _has_invariants(run):  # They replace the status, which only real nodes are asked for.
        failures = [each for each in failures if each.checker != RaftStatus.name] or failures
    return max(failures, key=lambda each: (_needs_black_box(run, each), each.name == name))


def _needs_black_box(run: RunDirectory, failure: Failure) -> bool:
    """Whether an invariant would end a simulated run before its clients could see this failure."""
    of_nodes = (each.name for each in Scenario(spec_of(run)).system.checkers())
    return _has_invariants(run) and failure.checker not in (*of_nodes, RaftStatus.name)


def _has_invariants(run: RunDirectory) -> bool:
    """Whether the simulator sees the inner state of the run's system."""
    scenario = Scenario(spec_of(run))
    return not backend_for(SIM.env, scenario.spec.system, scenario.system).runs_programs


def _unexamined(run: RunDirectory, why: str, say: Callable[[str], None]) -> Examined:
    again = shlex.join(["labrys", "replay", from_current_folder(run.path), "--count", "10"])
    say(f"  cause      not determined, and no test written, because {why}")
    say(f"  repeat it  {again}")
    return Examined(why, RegressionTest(why_not=why), Repetition())


def simulated_twin(
    run: RunDirectory,
    failure: Failure,
    runs_dir: Path,
    stop: Event,
    seconds: float,
    *,
    or_related: bool = False,
) -> tuple[RunDirectory, Failure]:
    """Return a simulated run that begins within these seconds, and the failure that it shares.

    With `or_related`, another symptom of the same bug is the second choice. Raises NoCause if there
    is no such run.
    """
    until_s, tries = time.monotonic() + seconds, 0
    runner_of = partial(runner_for, runs_dir=runs_dir, jobs=1, stop=stop, to_the_end=False)
    related: dict[Failure, Spec] = {}
    try:
        with runner_of(failure) as runner:
            for spec in _simulated_tests(run, failure):
                fetch_for(spec)
                if twin := _failed_run(runner, spec):
                    return twin, failure
                if or_related and (other := runner.related_to(spec)):
                    related.setdefault(other, spec)
                tries += 1
                if time.monotonic() > until_s:
                    break
        for other, spec in related.items():
            with runner_of(other) as runner:
                if twin := _failed_run(runner, spec):
                    return twin, other
    except LabrysError as error:
        why = masked(str(error)).partition("; ")[0]
        raise NoCause(f"the simulator cannot run this test: {why}") from error
    except Over:
        raise NoCause("there was no time to simulate it") from None
    raise NoCause(f"the simulator did not show this failure in {counted(tries, 'run')}")


def _failed_run(runner: Runner, spec: Spec) -> RunDirectory | None:
    """Return the run of a test if it shows the runner's failure. Raises NoCause after an error."""
    if runner.attempt_all([spec]) != [None] and (run := runner.take_failed()):
        return run
    if runner.error is not None:
        raise NoCause(f"the simulator cannot run this test: {runner.error}")
    return None


def _simulated_tests(run: RunDirectory, failure: Failure) -> Iterator[Spec]:
    """Yield the moves of a run, its recorded steps and its own test, with a few seeds each.

    Of a long run, parts are tried first. Raises UsageError.
    """
    spec = spec_of(run)
    with suppress(LabrysError):  # The run itself is still there to begin with.
        if (file := run.path / REGRESSION).exists():
            yield resolve(read_spec(file))
    listed, rounds = None, _ROUNDS
    if run.is_long():
        rounds = _ROUNDS_OF_PARTS
        tests = [in_environment(each, SIM.env) for each in short_tests(run, failure)]
    else:
        tests = [as_recorded(run, SIM.env), in_environment(spec, SIM.env)]
        listed = with_played_moves(run, SIM.env)
    if listed and isinstance(once := listed.moves, list):
        repeated = replace(listed, moves=once * max(2, _MOVES // len(once)))
        tests, rounds = [*[listed, repeated] * _SEEDS_OF_MOVES, tests[0]], _ROUNDS_OF_MOVES
    is_real = not Scenario(spec).backend.is_simulated
    is_unwatched = spec.no_invariants or (is_real and _needs_black_box(run, failure))
    for turn in range(rounds):
        for place, each in enumerate(tests):
            number = turn * len(tests) + place if listed else turn
            yield replace(each, seed=(spec.seed or 0) + number, no_invariants=is_unwatched)
    if is_real and run.is_long() and can_be_loaded(run):
        yield replace(as_recorded(run, SIM.env), no_invariants=is_unwatched)
