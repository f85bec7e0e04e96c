"""What is remembered of a night: its commit, and the verdict and figures of each test."""

from collections.abc import Iterable, Sequence
from statistics import median
from typing import Annotated, Final

import msgspec

from labrys.checkers.verdict import Verdict
from labrys.control.store.figures import Figures
from labrys.control.suite.expectation import outcome
from labrys.control.suite.trends.kinds import KINDS, TRENDS, kind_of

AGAIN: Final = "-again"
"""Ends the name under which a test repeats the seeds that failed last night."""
COMMIT_DIGITS: Final = 10

Contention = Annotated[float, msgspec.Meta(ge=1, le=1e9)]
"""The factor by which waiting for a core slowed labrys down during a run on real nodes."""


class Past(msgspec.Struct, frozen=True):
    """What a later night needs of a run in `summary.json`."""

    cell: str
    verdict: Verdict
    path: str | None = None
    interrupted: bool = False
    expect: Verdict | None = None
    is_accepted: bool = False
    seed: int | None = None
    seeds: int = 1
    causes: dict[str, str] = {}
    known_bugs: list[str] = []
    figures: Figures = {}
    is_partial: bool = False
    settings: str = ""
    contention: Contention | None = None
    system: str = ""
    bug: str | None = None
    replaced_figures: list[Figures] = []

    @property
    def tested(self) -> str:
        """The system, with its deliberate bug if it has one."""
        return " ".join(filter(None, (self.system, self.bug)))

    @property
    def _counts_as(self) -> Verdict:
        return Verdict.VALID if self.is_accepted else self.verdict


class Measured(msgspec.Struct, frozen=True):
    """One test in one night."""

    verdict: Verdict
    runs: int
    figures: Figures
    """The medians over its complete runs, or over all runs if none was complete."""
    is_partial: bool
    """Whether all runs ended early, so that the figures cannot be compared."""
    settings: str
    contention: float = 1
    peaks: Figures = {}
    """The highest values in any run."""

    def source_of(self, figure: str) -> str:
        """Return the figure from which a trend takes its value: a latency includes timeouts."""
        fuller = figure.replace("_ms:", "_with_timeouts_ms:", 1)
        return fuller if fuller in self.figures else figure

    @property
    def trends(self) -> Figures:
        """The values that are compared across nights."""
        names = map(_without_timeouts, self.figures)
        return {n: self.figures[self.source_of(n)] for n in names if kind_of(n) in TRENDS}


class Remembered(msgspec.Struct, frozen=True):
    """One night, with all of its shards."""

    folder: str
    started_at: str
    commit: str | None
    dirty: bool | None
    tests: dict[str, Measured]
    named: frozenset[str] = frozenset()
    """The tests in which its summary has named a regression."""

    @property
    def when(self) -> str:
        """The UTC time of its start, to the minute."""
        return self.started_at[:16].replace("T", " ") or self.folder

    @property
    def label(self) -> str:
        """Its time and commit."""
        at = f", commit {commit_text(self.commit, self.dirty)}" if self.commit else ""
        return self.when + at


def commit_text(commit: str, dirty: bool | None) -> str:
    """Return a commit as people read it."""
    return commit[:COMMIT_DIGITS] + (" with uncommitted changes" if dirty else "")


def by_test(runs: Iterable[Past]) -> dict[str, list[Past]]:
    """Group the runs that were not interrupted."""
    tests: dict[str, list[Past]] = {}
    for run in runs:
        if not run.interrupted:
            tests.setdefault(run.cell, []).append(run)
    return tests


def verdict_of(runs: Sequence[Past]) -> Verdict:
    """Return the verdict of the test that had these runs."""
    return outcome(runs[0].expect, [run._counts_as for run in runs])


def measured(runs: Iterable[Past]) -> dict[str, Measured]:
    """Return the verdict and the figures of each test."""
    return {test: _measured(its) for test, its in by_test(runs).items()}


def _measured(runs: Sequence[Past]) -> Measured:
    complete = [run for run in runs if not run.is_partial]
    values = _values([run.figures for run in complete or runs])
    figures = {figure: round(median(its), 6) for figure, its in values.items()}
    everything = _values([each for run in runs for each in (run.figures, *run.replaced_figures)])
    peaks = {figure: max(its) for figure, its in everything.items() if ":" not in figure}
    busy = round(median(run.contention or 1 for run in complete or runs), 2)
    verdict = verdict_of(runs)
    return Measured(verdict, len(runs), figures, not complete, runs[0].settings, busy, peaks)


def _values(runs: Sequence[Figures]) -> dict[str, list[float]]:
    """Return the values of each figure. A later release may have more kinds."""
    names = dict.fromkeys(name for run in runs for name in run if kind_of(name) in KINDS)
    return {name: [it for run in runs if (it := _value(run, name)) is not None] for name in names}


def _value(run: Figures, name: str) -> float | None:
    """Only a run with timeouts has the figures about them."""
    if kind_of(name) == "timeouts":
        return run.get(name, 0)
    return run.get(name, run.get(_without_timeouts(name)))


def _without_timeouts(figure: str) -> str:
    return figure.replace("_with_timeouts_ms:", "_ms:", 1)
