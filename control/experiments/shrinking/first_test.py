"""Finds the test from which the shrinking of a simulated run begins."""

from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from typing import Final

import msgspec

from labrys.control.errors import UsageError
from labrys.control.experiments.causes.cause_search import variant_of
from labrys.control.experiments.causes.needed_faults import (
    needs_of,
)
from labrys.control.experiments.excerpts import Excerpts, has_excerpts
from labrys.control.experiments.player import with_set_up_of
from labrys.control.experiments.runner import Runner
from labrys.control.experiments.shrinking import smaller
from labrys.control.experiments.shrinking.moves import MoveSearch
from labrys.control.experiments.shrinking.search import Search, cut_at_failure
from labrys.control.experiments.sightings import Sighting
from labrys.control.experiments.trials import Found, Trials
from labrys.control.judging.failures.names import failures_of
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.spec_file import read_spec
from labrys.control.scenario.stored import spec_of
from labrys.control.spec.spec import Spec
from labrys.control.store.run_directory import (
    REGRESSION,
    RunDirectory,
)

_FEW_ROUNDS: Final = 4
_SHORT_TRIES: Final = 30
"""A run of many rounds is also tried with few rounds, for this many seeds."""


def search_from(
    runs: Runner, run: RunDirectory, sighting: Sighting, trials: Trials, tries: int
) -> Search | MoveSearch | None:
    """Return a search that has a first failing test, or None if nothing fails. Raises Over."""
    needs, found = needs_of(run.stored_results(), runs.failure), _of_hunt(run, trials)
    if spec_of(run).moves is not None:
        if found is not None:
            return MoveSearch(found, trials, runs.failed, tries_max=tries)
        return MoveSearch.begin(run, sighting, trials, runs.failed, tries_max=tries, needs=needs)
    if (found := found or _first_found(runs, run, sighting, trials, tries)) is None:
        return None
    anew = partial(_in_few_rounds, with_set_up_of(run, spec_of(run)), runs, trials)
    return Search(
        found, trials, tries_max=tries, anew=anew, needs_faults=bool(needs and needs.kinds)
    )


def _of_hunt(run: RunDirectory, trials: Trials) -> Found | None:
    """Return the regression test that a hunt has written, if it shows this failure."""
    with suppress(UsageError):  # The run itself is still there to begin with.
        if (file := run.path / REGRESSION).exists():
            return trials.search(resolve(read_spec(file)), 1)
    return None


def _as_lists(run: RunDirectory, sighting: Sighting, trials: Trials, tries: int) -> Found | None:
    """Return a test with lists that fails like the run."""
    spec = with_set_up_of(run, exact := smaller.explicit(run))
    found = trials.search(cut_at_failure(spec, sighting.ended_s), 1) or trials.search(spec, tries)
    # A shared set-up is not yet prepared for power failures, which a program can notice.
    return found or trials.search(exact, 1)


def _first_found(
    runs: Runner, run: RunDirectory, sighting: Sighting, trials: Trials, tries: int
) -> Found | None:
    """Return the same, if possible with only the steps that the failure seems to need."""
    results, whole = run.stored_results(), with_set_up_of(run, smaller.explicit(run))
    finding = failures_of(results)[runs.failure]
    if (needs := needs_of(results, runs.failure)) is not None:
        guesses = [variant_of(run, whole, finding, needs)]
    elif has_excerpts(whole):
        guesses = [*Excerpts(run, whole, finding, sighting.ended_s).likeliest()]
    else:
        guesses = []
    found = (trials.search(spec, 1) for spec in guesses)
    return next(filter(None, found), None) or _as_lists(run, sighting, trials, tries)


def _in_few_rounds(spec: Spec, runs: Runner, trials: Trials) -> Iterator[Found]:
    """Yield the lists of a run with a few rounds and another seed that fails in the same way.

    A list keeps its times when faults go, and the elections between them do not. Rounds follow the
    cluster, so this is the likelier way to lose the first of many faults.
    """
    if spec.fault_rounds is None or spec.fault_rounds <= _FEW_ROUNDS:
        return
    short = trials.search(msgspec.structs.replace(spec, fault_rounds=_FEW_ROUNDS), _SHORT_TRIES)
    if short is not None:
        # At once, since its run has taken the place of the one before, and time may be up.
        yield Found(smaller.explicit(runs.failed), short.sighting)
        yield from filter(None, [_as_lists(runs.failed, short.sighting, trials, 1)])
