"""The seeds of a hunt on real nodes: each run has a process, and is never killed."""

import itertools
import math
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers.verdict import Verdict
from labrys.control.hunt._strategies.full import WRITING_MAX_S
from labrys.control.hunt._workers.under_way import of_first
from labrys.control.hunt._workers.watch import Watch
from labrys.control.hunt.trial import FINDINGS, Hunted, RunAll, Trial
from labrys.control.interruption import Interruption
from labrys.control.run.attempt import Ended, Forked, wait_forked
from labrys.control.store.run_directory import RunDirectory

_POLL_S: Final = 0.2


@contextmanager
def real_pool(
    jobs: int, trial: Trial, runs_dir: Path, interruption: Interruption, stop: Watch
) -> Iterator[RunAll]:
    """Yield a function that runs `jobs` seeds at a time.

    Runs that are under way at the end undo their faults and remove their nodes first. Those that
    `stop` has ended count only if they are invalid.
    """
    under_way: dict[Forked, int] = {}
    preload_s = math.inf if trial.spec.preload else WRITING_MAX_S
    stop.doing = lambda: of_first(
        {seed: path for run, seed in under_way.items() if (path := run._directory())}
    )

    def run_all(seeds: Sequence[int]) -> Iterator[Hunted]:
        to_do = iter(seeds)
        while not stop.is_set():
            for seed in itertools.islice(to_do, jobs - len(under_way)):
                spec = trial.spec_of(seed)
                run = Forked(
                    spec,
                    runs_dir,
                    lambda _: True,
                    to_the_end=trial._goes_on,
                    _draw=False,
                    _preload_s=preload_s,
                )
                under_way[run] = seed
            if not under_way:
                return
            for run in wait_forked([*under_way], _POLL_S):
                yield _hunted(trial, under_way.pop(run), run.ended())
        for seed, ended in _ended(under_way, interruption):
            if ended.verdict is not Verdict.ERROR and ended.path is not None:
                yield _hunted(trial, seed, ended)
            else:
                _remove(ended)

    try:
        yield run_all
    finally:
        for _, ended in _ended(under_way, interruption):
            _remove(ended)


def _hunted(trial: Trial, seed: int, ended: Ended) -> Hunted:
    if ended.verdict not in FINDINGS and ended.path is None:
        return Hunted(seed, ended.verdict, 0.0, ended.why)
    run = None if ended.path is None else RunDirectory(Path(ended.path))
    results = None if run is None else run.read_results()
    if run is None or results is None:  # what a dead process left is for `labrys heal`
        return msgspec.structs.replace(trial.failed(seed, ended.why), path=ended.path)
    hunted = trial._hunted(seed, run, results)
    if hunted.path is None:
        run.remove()
    return hunted


def _ended(runs: dict[Forked, int], interruption: Interruption) -> Iterator[tuple[int, Ended]]:
    """Interrupt the runs, again at each further signal; yield each with its seed as it ends."""
    while runs:
        for run in runs:
            run._interrupt_up_to(max(1, interruption.count))
        for run in wait_forked([*runs], _POLL_S):
            yield runs.pop(run), run.ended()


def _remove(ended: Ended) -> None:
    if ended.path is not None and (left := RunDirectory(Path(ended.path))).results.exists():
        left.remove()
