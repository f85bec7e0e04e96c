"""Forked workers that keep their snapshots from a search for the experiments that follow it."""

import math
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from itertools import takewhile
from pathlib import Path
from typing import Any, Final, Generic, TypeVar

from labrys.control.base.forking import Died, Pool
from labrys.control.base.interruption import Interruption
from labrys.control.base.terminal import Progress
from labrys.control.experiments.own_errors import told_by_line
from labrys.control.experiments.player import Player
from labrys.control.run.branches.shared_stop import SharedStop

_R = TypeVar("_R")
_T = TypeVar("_T")

STOPPED_WITHIN_S: Final = 5.0
"""How long a run that was told to stop may take to check what it has recorded."""


class Workers(Generic[_R]):
    """Even a single worker is forked, because a run may die or hang."""

    def __init__(
        self,
        play: Callable[[int, Player, Interruption], _R],
        runs_dir: Path,
        interruption: Interruption,
        jobs: int,
        *,
        on_own_cores: bool,
    ) -> None:
        """`play` runs one seed."""
        self._play, self._interruption, self._stop = play, interruption, SharedStop()
        self._player = Player(runs_dir)  # Each worker's copy has snapshots that end with it.
        self._pool = Pool(self._serve, jobs, on_own_cores=on_own_cores)

    def play(self, seeds: Iterable[int], stop: threading.Event) -> Iterator[_R | Died[int]]:
        """Yield the results of the seeds as they end.

        After `stop`, the runs under way end in order. Those that take too long are killed.
        """
        overdue = _Overdue(stop, self._stop, self._interruption)
        due = takewhile(lambda _: not self._stop.count, seeds)
        try:
            yield from self._pool.map(due, ordered=False, stop=overdue)
        finally:
            self._stop.asked.clear()

    def call(self, work: Callable[[Player], _T], doing: str) -> _T | Died[Any] | None:
        """Return the result of `work` in a worker that has snapshots, or None after a signal.

        `doing` is shown in the meantime.
        """
        began_s = time.monotonic()
        progress = Progress(lambda: f"{doing} ({time.monotonic() - began_s:.0f} s)")
        try:
            results = [*self._pool.map([work], stop=_Showing(self._interruption.asked, progress))]
        finally:
            progress.clear()
        return next(iter(results), None)

    def close(self) -> None:
        """End the workers."""
        self._pool.close()

    def _serve(self, item: Any) -> Any:
        with told_by_line():
            return (
                item(self._player) if callable(item) else self._play(item, self._player, self._stop)
            )


class _Showing(threading.Event):
    """A request to stop. A pool looks at it several times a second, which shows the progress."""

    def __init__(self, asked: threading.Event, progress: Progress) -> None:
        super().__init__()
        self._asked, self._progress = asked, progress

    def is_set(self) -> bool:
        self._progress.show()
        return self._asked.is_set()


class _Overdue(threading.Event):
    """Passes a request to stop on to the runs, and is set once their time for that is over."""

    def __init__(self, asked: threading.Event, of_runs: SharedStop, signals: Interruption) -> None:
        super().__init__()
        self._asked, self._of_runs, self._signals = asked, of_runs, signals
        self._until_s = math.inf

    def is_set(self) -> bool:
        if self._asked.is_set() and not self._of_runs.count:
            self._of_runs.asked.set()
            self._until_s = time.monotonic() + STOPPED_WITHIN_S
        return self._signals.impatient or time.monotonic() >= self._until_s
