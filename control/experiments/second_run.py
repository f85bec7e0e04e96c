"""Plays a simulated run again from nothing, as a replay does, to see whether it repeats."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple

from labrys.control.base.interruption import Interruption
from labrys.control.base.temporary import temporary_folder
from labrys.control.experiments.player import Player
from labrys.control.experiments.replay.replay import difference_between
from labrys.control.run.lifecycle import RunOutcome
from labrys.control.scenario.stored import spec_of
from labrys.control.store.files.digests import DIGESTS
from labrys.control.store.run_directory import RunDirectory


class Repetition(NamedTuple):
    """Whether a second run was the same, and otherwise where it differed. None: there was none."""

    is_repeatable: bool | None = None
    difference: str | None = None

    def lines(self) -> Iterator[str]:
        """Yield it for people."""
        if self.is_repeatable:
            yield "  repeatable: a second run made the same system calls"
        elif self.difference:
            yield f"  NOT repeatable: a second run differs: {self.difference}"


def can_be_compared(run: RunDirectory) -> bool:
    """Whether a run has recorded its system calls. Only such a run can begin from a snapshot."""
    return (run.path / DIGESTS).exists()


def repetition_of(
    run: RunDirectory, stop: Interruption | None = None, *, to_the_end: bool | None = None
) -> Repetition:
    """Compare a run with a second one, unless it cannot be compared or either is interrupted."""
    results = run.read_results()
    if results is None or results.interrupted or not can_be_compared(run):
        return Repetition()
    goes_on = not results.ended_at_violation if to_the_end is None else to_the_end
    with from_nothing(run, stop, to_the_end=goes_on, is_judged=False) as again:
        if again.results.interrupted:
            return Repetition()
        difference = difference_between(run, again.run)
    return Repetition(difference is None, difference)


@contextmanager
def from_nothing(
    run: RunDirectory, stop: Interruption | None = None, *, to_the_end: bool, is_judged: bool
) -> Iterator[RunOutcome]:
    """Yield a temporary run of the same test, which has used no snapshot."""
    with temporary_folder("again") as folder:
        yield Player(folder, has_snapshots=False).play(
            spec_of(run), stop or Interruption(), to_the_end=to_the_end, is_judged=is_judged
        )
