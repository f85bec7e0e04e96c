"""The search for the smallest test on real nodes, where a run may not fail each time."""

import math
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from labrys.control.base.interruption import Interruption
from labrys.control.experiments.attempt import run_forked
from labrys.control.experiments.shrinking import smaller
from labrys.control.experiments.shrinking.search import AFTER_S, Search
from labrys.control.experiments.shrinking.size import size_of_spec, tries_text
from labrys.control.experiments.sightings import Sighting, sighting_of
from labrys.control.experiments.trials import Attempt, Found, Over, Trials
from labrys.control.experiments.written import as_written
from labrys.control.judging.failures.names import Failure
from labrys.control.spec.spec import Spec
from labrys.control.store.run_directory import RunDirectory

REPLAYS_MAX: Final = 6
FAILURES_MAX: Final = 2
"""After this number of failures a run is replayed no more."""
OVERLOOKED_MAX: Final = 0.1
"""How probable it may be that a test which fails at times is considered to pass."""


class Rate(NamedTuple):
    """How often a run failed when it was replayed."""

    failed: int
    replayed: int
    seconds: float
    """The mean time for one."""

    @property
    def tries(self) -> int:
        """How many times a test has to pass until it is considered to pass."""
        # By the rule of succession, since a few replays cannot show that a run always fails.
        passes = 1 - (self.failed + 1) / (self.replayed + 2)
        return math.ceil(math.log(OVERLOOKED_MAX) / math.log(passes))


class Runs:
    """Runs tests until their first violation, and keeps the directory of the last that failed.

    A search removes things only from a test that fails, so that is the run of the smallest one.
    """

    def __init__(self, failure: Failure, runs_dir: Path, interruption: Interruption) -> None:
        self._failure = failure
        self._runs_dir = runs_dir
        self._interruption = interruption
        self.failed: RunDirectory | None = None
        self.errors: list[str] = []
        """Why each try that has no results ended."""

    def attempt(self, spec: Spec) -> Sighting | None:
        """Run a test; return the failure if it is the same. Raises Over when interrupted."""
        ended = run_forked(as_written(spec), self._runs_dir, self._interruption, to_the_end=False)
        run = None if ended.path is None else RunDirectory(Path(ended.path))
        results = None if run is None else run.read_results()
        if self._interruption.count:
            if run is not None and results is not None:
                run.remove()
            raise Over
        if run is None or results is None:
            self.errors.append(ended.why)
            return None  # its process died: what it left is for `labrys heal`
        sighting = sighting_of(self._failure, run, results)
        if sighting is None:
            run.remove()
            return None
        if self.failed is not None:
            self.failed.remove()
        self.failed = run
        return sighting


class _Trials(Trials):
    """Trials whose result ends at the failure."""

    def search(self, spec: Spec, tries: int) -> Found | None:
        found = super().search(spec, tries)
        return None if found is None else until_failure(found)


def until_failure(found: Found) -> Found:
    """Return the test without what came after its failure, and so did not cause it.

    That needs no try, other than in the simulation, where it changes random draws.
    """
    failed_s = found.sighting.ended_s
    end_s = round(failed_s + AFTER_S, 3)
    if not 0 < end_s < found.spec.time_limit:
        return found
    spec = smaller.until(found.spec, end_s)
    sent = [each for each in smaller.operations_of(spec) if each.at_s <= failed_s]
    return Found(smaller.with_operations(spec, sent), found.sighting)


def search(
    attempt: Attempt,
    spec: Spec,
    interruption: Interruption,
    *,
    tries_max: int,
    until_s: float,
    say: Callable[[str], None],
    show: Callable[[str], None],
) -> tuple[Search | None, int]:
    """Return the search for a smaller `spec` when it has ended, and the number of tries.

    There is none if the test does not fail in this way again. No run begins after `until_s`, by the
    monotonic clock. `say` gets each result, `show` what goes on.
    """

    def left() -> str:
        return f"{max(0.0, until_s - time.monotonic()):.0f} s left"

    def is_over() -> bool:
        return interruption.count > 0 or time.monotonic() > until_s

    def replayed(tried: Spec) -> Sighting | None:
        show(f"replaying the run, {left()}")
        sighting = attempt(tried)
        how = "did not fail" if sighting is None else f"failed after {sighting.ended_s:.1f} s"
        say(f"replay     {how}; {left()}")
        return sighting

    def shrunk(tried: Spec) -> Sighting | None:
        sighting = attempt(tried)
        if sighting is not None:
            smallest = until_failure(Found(tried, sighting)).spec
            say(f"smaller    {size_of_spec(smallest)}; {tries_text(trials.count)}, {left()}")
        return sighting

    found, rate = replay(spec, replayed, is_over)
    if found is None:
        return None, rate.replayed
    tries = min(tries_max, rate.tries)
    say(
        f"replayed   {rate.failed} of {rate.replayed} failed, {rate.seconds:.0f} s each. Each "
        f"smaller test will be tried up to {tries} times"
    )
    trials = _Trials(
        shrunk, is_over=is_over, tell=lambda: show(f"{tries_text(trials.count)}, {left()}")
    )
    searched = Search(until_failure(found), trials, tries_max=tries)
    with suppress(Over):
        searched.run()
    return searched, rate.replayed + trials.count


def replay(
    spec: Spec, attempt: Attempt, is_over: Callable[[], bool] = lambda: False
) -> tuple[Found | None, Rate]:
    """Repeat a test until it is clear how often it fails, or the time is over; return its last
    failure, if any."""
    found: Found | None = None
    failed = replayed = 0
    began_s = time.monotonic()
    with suppress(Over):
        while failed < FAILURES_MAX and replayed < REPLAYS_MAX and not is_over():
            sighting = attempt(spec)
            replayed += 1
            if sighting is not None:
                failed += 1
                found = Found(spec, sighting)
    return found, Rate(failed, replayed, (time.monotonic() - began_s) / max(1, replayed))
