"""The runs that the workers of a command have begun, so that it removes those and no others."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from labrys.control.store.run_directory import RunDirectory
from labrys.control.temporary import temporary_folder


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
