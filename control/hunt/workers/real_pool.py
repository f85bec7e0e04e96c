"""The seeds of a hunt on real nodes: each run has a process, and is never killed."""

import itertools
import math
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers.verdict import Verdict
from labrys.control.base.interruption import Interruption
from labrys.control.environments.backends import DOCKER, backend_of
from labrys.control.experiments.attempt import Ended, Forked, wait_forked
from labrys.control.hunt.search.first_run import FIRST_RUN
from labrys.control.hunt.strategies.full import WRITING_MAX_S
from labrys.control.hunt.trial import FINDINGS, Hunted, RunAll, Trial
from labrys.control.hunt.workers.under_way import of_first
from labrys.control.hunt.workers.watch import HuntStop
from labrys.control.run.deployment.turn import Turn
from labrys.control.store.run_directory import RunDirectory

_POLL_S: Final = 0.2


@contextmanager
def real_pool(
    jobs: int, trial: Trial, runs_dir: Path, interruption: Interruption, stop: HuntStop
) -> Iterator[RunAll]:
    """Yield a function that runs `jobs` seeds at a time.

    Runs that are under way at the end undo their faults and remove their nodes first. Those that
    `stop` has ended count only if they are invalid.
    """
    pool = _Pool(jobs, trial, runs_dir, interruption, stop)
    try:
        yield pool.run_all
    finally:
        for _, ended in _ended(pool.under_way, interruption):
            _remove(ended)


class _Pool:
    """In Docker, one more seed than `jobs` is under way, and waits for its `Turn`."""

    def __init__(
        self, jobs: int, trial: Trial, runs_dir: Path, interruption: Interruption, stop: HuntStop
    ) -> None:
        self._trial, self._runs_dir = trial, runs_dir
        self._interruption, self._stop = interruption, stop
        self._takes_turns = backend_of(trial.spec.env) is DOCKER
        self._size = jobs + self._takes_turns
        self._turns: dict[int, Turn] = {}
        self.under_way: dict[Forked, int] = {}
        stop.doing = lambda: of_first(
            {seed: path for run, seed in self.under_way.items() if (path := run.directory())}
        )

    def run_all(self, seeds: Sequence[int]) -> Iterator[Hunted]:
        """See `RunAll`. After the first run, it expects the first seed."""
        under_way, is_first_run = self.under_way, seeds[:1] == [FIRST_RUN]
        ahead = [self._trial.spec.seed or 0] if is_first_run and self._takes_turns else []
        begun = {*under_way.values()}
        to_do = (seed for seed in itertools.chain(seeds, ahead) if seed not in begun)
        while not self._stop.is_set():
            while self._has_room() and (seed := next(to_do, None)) is not None:
                self._begin(seed)
            if not (due := [run for run, seed in under_way.items() if seed not in ahead]):
                return
            for run in wait_forked(due, _POLL_S):
                if turn := self._turns.get(seed := under_way.pop(run)):
                    turn.end()  # Its process may have died.
                yield _hunted(self._trial, seed, run.ended())
        for seed, ended in _ended(under_way, self._interruption):
            has_begun = seed not in self._turns or self._turns[seed].has_begun
            if ended.verdict is not Verdict.ERROR and ended.path and has_begun and seed in seeds:
                yield _hunted(self._trial, seed, ended)
            else:
                _remove(ended)

    def _has_room(self) -> bool:
        are_set_up = all(turn.is_set_up for turn in self._turns.values())
        return len(self.under_way) < self._size and are_set_up

    def _begin(self, seed: int) -> None:
        trial = self._trial
        if self._takes_turns:
            self._turns = {each: self._turns[each] for each in self.under_way.values()}
            self._turns[seed] = Turn(after=next(reversed(self._turns.values()), None))
        run = Forked(
            trial.spec_of(seed),
            self._runs_dir,
            lambda _: True,
            to_the_end=trial.goes_on,
            draw=False,
            preload_s=math.inf if trial.spec.preload else WRITING_MAX_S,
            turn=self._turns.get(seed),
        )
        self.under_way[run] = seed


def _hunted(trial: Trial, seed: int, ended: Ended) -> Hunted:
    if ended.verdict not in FINDINGS and ended.path is None:
        return Hunted(seed, ended.verdict, 0.0, ended.why)
    run = None if ended.path is None else RunDirectory(Path(ended.path))
    results = None if run is None else run.read_results()
    if run is None or results is None:  # what a dead process left is for `labrys heal`
        return msgspec.structs.replace(trial.failed(seed, ended.why), path=ended.path)
    hunted = trial.hunted(seed, run, results)
    if hunted.path is None:
        run.remove()
    return hunted


def _ended(runs: dict[Forked, int], interruption: Interruption) -> Iterator[tuple[int, Ended]]:
    """Interrupt the runs, again at each further signal; yield each with its seed as it ends."""
    while runs:
        for run in runs:
            run.interrupt_up_to(max(1, interruption.count))
        for run in wait_forked([*runs], _POLL_S):
            yield runs.pop(run), run.ended()


def _remove(ended: Ended) -> None:
    if ended.path is not None and (left := RunDirectory(Path(ended.path))).results.exists():
        left.remove()
