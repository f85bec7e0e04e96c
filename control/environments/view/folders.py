"""What a system needs of the nodes' view of this machine's files."""

from collections.abc import Callable, Iterable
from pathlib import Path
from typing import NamedTuple

from labrys.control.errors import UsageError


class Folders(NamedTuple):
    """The folders of this machine that a system needs in a particular way."""

    project: tuple[Path, ...] = ()
    """They must be writable in the view, wherever they are."""
    shared: tuple[Path, ...] = ()
    """Changes to them reach the machine."""
    read_only: tuple[Path, ...] = ()
    """They get no overlay, because the system mounts its own and Linux stacks only two."""


def gathered(needs: Iterable[Callable[[], Folders]]) -> Folders:
    """Return the folders of all roles, and create the shared ones. Raises UsageError."""
    each = [need() for need in needs]
    folders = Folders(*(sum(field, ()) for field in zip(*each, strict=True)))
    for folder in folders.shared:
        if folder.resolve() == Path("/"):
            raise UsageError("shared_folder: / would share the whole machine; name one folder")
        try:
            folder.mkdir(parents=True, exist_ok=True)
        except OSError as error:
            raise UsageError(f"shared_folder: cannot create {folder}: {error.strerror}") from error
    return folders
