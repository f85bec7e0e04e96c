"""The runs that the workers of a command have begun. It removes those and no others."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from labrys.checkers.text import counted
from labrys.checkers.verdict import Verdict
from labrys.control.base.temporary import temporary_folder
from labrys.control.experiments.work import counts_of
from labrys.control.store.results import Results
from labrys.control.store.run_directory import RunDirectory


@contextmanager
def unfinished_runs(command: str) -> Iterator[Path]:
    """Yield a folder for links to runs; remove those that are still linked at the end."""
    with temporary_folder(command) as begun:
        try:
            yield begun
        finally:
            remove_runs(begun)


def remove_runs(begun: Path, *, but: Path | None = None) -> None:
    """Remove the linked runs, except for that of one link."""
    for link in {*begun.iterdir()} - {but}:
        if (run := taken(link)) is not None:
            run.remove()


def linked_runs(begun: Path) -> dict[int, Path]:
    """Return the directories of the runs that are linked under the numbers of their seeds."""
    return {int(link.name): link.readlink() for link in begun.iterdir()}


def taken(link: Path) -> RunDirectory | None:
    """Return the run of a link, if there is one; it stays from now on."""
    run = RunDirectory(link.readlink()) if link.exists() else None
    link.unlink(missing_ok=True)
    return run


def tried_until_stop(results: Results) -> str:
    """Say what a run that was stopped had tried, given that it is not a finding."""
    operations, faults = counts_of(results)
    if not results.checkers:
        return "it was stopped before anything could be checked"
    if not (operations or faults):
        return "it had not sent any operation yet"
    kinds = ", ".join(f"{kind} {count}" for kind, count in faults.items())
    tried = f"{counted(operations, 'operation')} and {counted(sum(faults.values()), 'fault')}"
    found = "no violation was found so far, but the final checks were not completed"
    if results.verdict is Verdict.INVALID:
        found = "it has failed only in a way that may be a known bug"
    return f"{tried}{f' ({kinds})' * bool(kinds)}; {found}"
