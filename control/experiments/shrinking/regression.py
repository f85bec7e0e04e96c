"""Turns the finding of a hunt into a small regression test.

It shrinks like `labrys shrink`, but only until the test is small or a counted budget is used up.
The file is written only if its test has failed with all waits, and without any snapshot.
"""

import shlex
from collections.abc import Iterator
from contextlib import suppress
from threading import Event
from typing import Final

import msgspec

from labrys.control.base.secrets.masking import masked
from labrys.control.errors import LabrysError
from labrys.control.experiments.causes.cause_search import TOO_LONG, NoCause, is_affordable
from labrys.control.experiments.causes.needed_faults import (
    examinable,
    needs_in_words,
    needs_of,
    runner_of,
)
from labrys.control.experiments.haste import can_hurry, is_half_made
from labrys.control.experiments.player import Player
from labrys.control.experiments.runner import Runner
from labrys.control.experiments.second_run import Repetition, from_nothing, repetition_of
from labrys.control.experiments.shrinking.first_proof import at_first_proof
from labrys.control.experiments.shrinking.first_test import search_from
from labrys.control.experiments.shrinking.moves import MoveSearch
from labrys.control.experiments.shrinking.search import Search
from labrys.control.experiments.shrinking.size import Size, size_of_run
from labrys.control.experiments.shrinking.story import story
from labrys.control.experiments.shrinking.test_file import in_yaml, keep_command
from labrys.control.experiments.sightings import Sighting, sighting_of
from labrys.control.experiments.times import operations_of
from labrys.control.experiments.trials import Found, Over, Trials
from labrys.control.experiments.work import work_of
from labrys.control.judging.failures.conclusion import from_current_folder
from labrys.control.judging.failures.names import failures_of
from labrys.control.report.bug_report.case import keep_small_case
from labrys.control.scenario.plans import operations_in
from labrys.control.scenario.stored import spec_of
from labrys.control.store.run_directory import REGRESSION, RunDirectory, write_atomically

_WORK: Final = 6_000
"""The budget for making the first failing test smaller."""
_FEW_OPERATIONS: Final = 10
_FEW_FAULTS: Final = 2
_FEW_MOVES: Final = 3


class RegressionTest(msgspec.Struct, frozen=True):
    """A test file, or the reason why there is none."""

    path: str | None = None
    size: Size | None = None
    run: str | None = None
    keep: str | None = None
    """The commands that run it, and that copy it into the project."""
    why_not: str | None = None

    def lines(self) -> Iterator[str]:
        """Yield it for people."""
        if self.path is None:
            yield f"  test       not written, because {self.why_not}; try labrys shrink"
            return
        yield f"  test       {self.size}; reproduced from a fresh start"
        yield f"  run it     {self.run}"
        yield f"  keep it    {self.keep}"


def regression_test(
    run: RunDirectory, name: str, player: Player, real: RunDirectory | None = None
) -> tuple[RegressionTest, Repetition]:
    """Write the test for a failure into its run. Also return whether that test repeats exactly.

    If the run only stands in for a `real` one, that gets the test.
    """
    repetition = Repetition()
    try:
        results, failure = examinable(run, name)
        needs = needs_of(results, failure)
        has_excerpt = needs is not None and needs.excerpt is not None
        if not (has_excerpt or is_affordable(work_of(run, results))):
            raise NoCause(TOO_LONG)
        with runner_of(results, failure, Event(), player) as runs:
            sighting = _confirmed(runs, run).sighting
            small, to_the_end = RunDirectory(runs.failed.path.resolve()), runs.went_to_the_end
            # The same system calls and history give the same verdict.
            repetition = repetition_of(small, to_the_end=to_the_end)
            if repetition.difference:
                with from_nothing(small, to_the_end=to_the_end, is_judged=True) as again:
                    if sighting_of(failure, again.run, again.results) is None:
                        raise NoCause("it did not fail from a fresh start")
            sighting = at_first_proof(small, sighting)
            lines = story(small, small.stored_results(), sighting)
            if cause := needs_in_words(results, name):
                lines += ["", cause]
            if real is not None:
                lines += ["", f"The failure was found in {spec_of(real).env}, and then simulated."]
            file, size = (real or run).path / REGRESSION, size_of_run(small, sighting)
            write_atomically(file, in_yaml(spec_of(small), failure, size, lines).encode())
            for shown, finding in failures_of(small.stored_results()).items():
                if failure.is_shown_by(shown):
                    keep_small_case(run.path, small.path, failure.checker, finding, cause)
                    break
    except (NoCause, LabrysError) as error:
        return RegressionTest(why_not=masked(str(error))), repetition
    command = shlex.join(
        ["labrys", "test", from_current_folder(file), *["--to-the-end"] * to_the_end]
    )
    return RegressionTest(str(file), size, command, keep_command(file, failure)), repetition


def _confirmed(runs: Runner, run: RunDirectory) -> Found:
    """Return a small test that has failed with its whole final phase. Raises NoCause."""
    results = run.stored_results()
    finding, sighting = failures_of(results)[runs.failure], sighting_of(runs.failure, run, results)
    assert sighting is not None, "the run shows its failure"
    may_hurry = can_hurry(run, finding, sighting.ended_s) or is_half_made(run, finding)
    for is_hasty in (True, False) if may_hurry else (False,):
        runs.is_hasty = is_hasty
        if (found := _smaller(runs, run, sighting)) is not None:
            found = runs.complete(found)
            if not runs.is_cut:
                return found
    raise NoCause("the steps of the run did not fail again")


def _smaller(runs: Runner, run: RunDirectory, sighting: Sighting) -> Found | None:
    search: Search | MoveSearch | None = None

    def is_over() -> bool:
        return search is not None and (runs.work >= work_max or _is_small(search.best, runs.failed))

    trials = Trials(lambda spec: runs.attempt_all([spec])[0], is_over=is_over)
    if (search := search_from(runs, run, sighting, trials, 1)) is None:
        return None
    work_max = runs.work + _WORK
    with suppress(Over):
        search.run()
    return search.best


def _is_small(found: Found, run: RunDirectory) -> bool:
    """Calls that its run has skipped, for lack of a result, count as little as in its `Size`."""
    spec = found.spec
    if isinstance(spec.moves, list):
        return len(spec.moves) <= _FEW_MOVES
    if len(spec.fault_plan) > _FEW_FAULTS:
        return False
    listed = operations_of(spec)
    if len(listed) <= _FEW_OPERATIONS:
        return True
    later = sum(each.at_s > found.sighting.ended_s for each in listed)
    return len(operations_in(run)) + later <= _FEW_OPERATIONS
