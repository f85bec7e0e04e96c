"""Runs the experiments on one failure, in forked workers or in the worker of a hunt.

Shrinking and the search for a cause both ask whether a variant of a test still fails in the same
way. They get the same answer from here, no variant is run twice, and all their work is counted.
"""

import math
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from threading import Event
from typing import Final, NamedTuple

import msgspec

from labrys.checkers.kinds import CRASH, VIOLATION
from labrys.checkers.verdict import Verdict
from labrys.control.base.forking import Died, Pool
from labrys.control.base.interruption import Interruption
from labrys.control.errors import UsageError
from labrys.control.experiments.causes.strikes import Strike, strikes_of
from labrys.control.experiments.moments import has_overlap
from labrys.control.experiments.own_errors import told_by_line
from labrys.control.experiments.player import Player
from labrys.control.experiments.sightings import Sighting, sighting_of
from labrys.control.experiments.trials import Found, Over
from labrys.control.experiments.unfinished import remove_runs, taken, unfinished_runs
from labrys.control.experiments.work import work_of
from labrys.control.experiments.written import as_written, is_control
from labrys.control.judging.failures.causes import can_show_as
from labrys.control.judging.failures.names import Failure, findings_of, kinds_of
from labrys.control.run.lifecycle import RunOutcome
from labrys.control.scenario.stored import spec_of
from labrys.control.spec.spec import Spec
from labrys.control.store.run_directory import RunDirectory

_FINAL_S: Final = 2.0
"""How long a hasty try repeats final reads, which nodes that do not lead may refuse for ever."""
_SURE_AT_ONCE: Final = ("linearizable", "transactions", "logs", "properties")
"""The checkers whose findings no later read takes back."""


class Tried(NamedTuple):
    """The result of one variant. One that has neither failed nor passed proves nothing."""

    work: int = 0
    sighting: Sighting | None = None
    """The failure, if it has appeared again."""
    related: Failure | None = None
    """Otherwise a failure that the same bug can have, such as a missing write."""
    has_passed: bool = False
    """Whether the run came to its end, and was checked for the failure without showing it."""
    has_error: bool = False
    error: str = ""
    """The first line of its first error, if it has left results."""
    strikes: tuple[Strike, ...] = ()
    has_hurried: bool = False
    has_overlap: bool = False
    """Whether it has failed, and had requests that overlapped."""
    has_crashed: bool = False
    """Whether a process has crashed, with whatever message."""

    @property
    def has_failed(self) -> bool:
        """Whether it has shown the failure, or a related one."""
        return self.sighting is not None or self.related is not None


class _Job(NamedTuple):
    spec: Spec
    to_the_end: bool
    final_s: float = math.inf
    is_hasty: bool = False


class Runner:
    """Keeps the directory of the smallest test, so that Ctrl-C need not wait for another run."""

    def __init__(
        self,
        failure: Failure,
        runs_dir: Path,
        begun: Path,
        *,
        jobs: int,
        stop: Event,
        to_the_end: bool,
        player: Player | None = None,
    ) -> None:
        """`begun` is the folder of `unfinished_runs`.

        A process that is a worker itself passes its `player`, and runs all variants from its own
        snapshots.
        """
        self.failure = failure
        self._begun = begun
        self._failed = begun / "failed"
        self._failed_final_s = math.inf
        self._stop = stop
        self._to_the_end = to_the_end
        self._hasty_s = _FINAL_S if failure.checker in _SURE_AT_ONCE else math.inf
        self._player = Player(runs_dir) if player is None else player.in_folder(runs_dir)
        self._is_worker = player is not None
        self._pool = Pool(self._try, jobs)
        self._tried: dict[bytes, Tried] = {}
        self.work = 0
        """The work of all runs so far."""
        self.went_to_the_end = to_the_end
        """Whether the run of the last test that failed went on after its first violation."""
        self.is_hasty = False
        """Whether attempts cut the long waits of their final phase short."""
        self.has_hurried = False
        """Whether the last attempt that failed has done so. `complete` then has to confirm it."""
        self.errors: list[str] = []
        """What ended each try whose process died."""

    def examine(self, spec: Spec, *, is_hasty: bool = False) -> Tried:
        """Run a variant with all its final reads, and keep nothing. Raises Over when stopped."""
        job = _Job(spec, self._to_the_end, is_hasty=is_hasty)
        known = self._tried.get(_key_of(self._attempt_of(spec)))
        if known is not None and known.sighting is not None and not known.has_hurried:
            return known
        if (key := _key_of(job)) not in self._tried:
            self._run_all([job])
            remove_runs(self._begun, but=self._failed)
        return self._tried[key]

    def attempt_all(self, specs: Sequence[Spec]) -> list[Sighting | None]:
        """Try tests with different seeds, and keep the first run that fails. Raises Over."""
        return self._attempt_all([*map(self._attempt_of, specs)])

    def related_to(self, spec: Spec) -> Failure | None:
        """Return the related failure that an attempt of this test has shown instead, if any."""
        return self._tried[_key_of(self._attempt_of(spec))].related

    @property
    def error(self) -> str | None:
        """What has ended the first run that had an error, if any."""
        errors = (
            each.error or "its process died" for each in self._tried.values() if each.has_error
        )
        return next(errors, None)

    @property
    def failed(self) -> RunDirectory:
        """The run of the last attempt that failed."""
        return RunDirectory(self._failed)

    @property
    def is_cut(self) -> bool:
        """Whether that run has had only a part of its final phase."""
        timings = self.failed.stored_results().timings
        return self.has_hurried or timings.get("final_s", 0) >= self._failed_final_s

    def complete(self, found: Found) -> Found:
        """Run the smallest test as `labrys test` would, unless its stored run is such a run.

        If another violation then ends the run before the failure shows, the run goes on to its end
        instead. Raises Over when stopped.
        """
        is_whole = not self.is_cut and spec_of(self.failed).is_listed
        endings = [False] if self._to_the_end else []
        if not is_whole:
            endings.append(self._to_the_end)
        for ending in endings:
            (sighting,) = self._attempt_all([_Job(found.spec, ending)])
            if sighting is not None:
                return Found(found.spec, sighting)
        return found

    def take_failed(self) -> RunDirectory | None:
        """Return the run of the last attempt that failed, which then stays."""
        return taken(self._failed)

    def close(self) -> None:
        """End the workers, and with them their snapshots."""
        self._pool.close()

    def _attempt_of(self, spec: Spec) -> _Job:
        return _Job(spec, self._to_the_end, self._hasty_s, self.is_hasty)

    def _attempt_all(self, jobs: Sequence[_Job]) -> list[Sighting | None]:
        sightings = [each.sighting for each in self._run_all(jobs)]
        failed = [job for job, seen in zip(jobs, sightings, strict=True) if seen is not None]
        kept = self._link(failed[0].spec) if failed else self._failed
        remove_runs(self._begun, but=kept)
        if failed:
            kept.rename(self._failed)
            self.went_to_the_end, self._failed_final_s = failed[0].to_the_end, failed[0].final_s
            self.has_hurried = self._tried[_key_of(failed[0])].has_hurried
        return sightings

    def _run_all(self, jobs: Sequence[_Job]) -> list[Tried]:
        results: list[Tried | Died[_Job]]
        if self._is_worker:
            results = [self._try(job) for job in jobs if not self._stop.is_set()]
        else:
            results = list(self._pool.map(jobs, stop=self._stop))
        if len(results) < len(jobs):
            raise Over
        died = (each for each in results if isinstance(each, Died))
        self.errors += [f"the process of the run died: {each}" for each in died]
        tried = [Tried(has_error=True) if isinstance(each, Died) else each for each in results]
        self._tried.update(zip(map(_key_of, jobs), tried, strict=True))
        self.work += sum(each.work for each in tried)
        return tried

    def _try(self, job: _Job) -> Tried:
        """Run a variant in a worker."""
        with told_by_line():
            try:
                outcome = self._player.play(
                    as_written(job.spec),
                    Interruption(),
                    to_the_end=job.to_the_end,
                    link=self._link(job.spec),
                    final_s=job.final_s,
                    is_hasty=job.is_hasty,
                )
            except UsageError:
                return Tried()  # Some faults check their options only when they are created.
            return _matched(self.failure, job.spec, outcome)

    def _link(self, spec: Spec) -> Path:
        return self._begun / str(spec.seed)


@contextmanager
def runner_for(
    failure: Failure,
    runs_dir: Path,
    *,
    jobs: int,
    stop: Event,
    to_the_end: bool,
    player: Player | None = None,
) -> Iterator[Runner]:
    """Yield a runner. Its runs are removed at the end, except for one that was taken."""
    with unfinished_runs("experiments") as begun:
        runner = Runner(
            failure, runs_dir, begun, jobs=jobs, stop=stop, to_the_end=to_the_end, player=player
        )
        try:
            yield runner
        finally:
            runner.close()


def _matched(failure: Failure, spec: Spec, outcome: RunOutcome) -> Tried:
    results = outcome.results
    if is_control(spec):  # Its stored spec cannot be read, and nothing is shrunk from it.
        same = (finding for other, finding in findings_of(results) if failure.is_shown_by(other))
        sighting = next((Sighting(each.headline, each.key, 0.0) for each in same), None)
    else:
        sighting = sighting_of(failure, outcome.run, results)
    related = [
        (other, finding)
        for other, finding in findings_of(results)
        if (other.checker, other.kind) == (failure.checker, failure.kind)
        and can_show_as(failure.cause, other.cause)
    ]
    key = sighting.key if sighting else next((finding.key for _, finding in related), None)
    has_failed = sighting is not None or bool(related)
    return Tried(
        work_of(outcome.run, results),
        sighting,
        related[0][0] if related and sighting is None else None,
        has_passed=not has_failed and _could_have_shown(failure, outcome),
        has_error=bool(results.errors),
        error="".join(results.errors[:1]).partition("\n")[0],
        strikes=strikes_of(outcome.run, key, with_calls=has_failed),
        has_hurried=outcome.has_hurried,
        has_overlap=has_failed and has_overlap(outcome.run.read_history()),
        has_crashed=CRASH in kinds_of(results),
    )


def _could_have_shown(failure: Failure, outcome: RunOutcome) -> bool:
    """Whether a run without this failure came to its end, and was checked for the failure."""
    results = outcome.results
    if results.errors or results.ended_at_violation or VIOLATION in kinds_of(results):
        return False
    check = results.checkers.get(failure.checker)
    return check is None or check.is_vacuous or check.verdict in (Verdict.VALID, Verdict.INVALID)


def _key_of(job: _Job) -> bytes:
    return msgspec.json.encode(job)
