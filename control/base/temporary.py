"""Folders for the time of one thing, which `labrys heal` finds if the process was killed."""

import fcntl
import os
import shutil
import stat
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import Final

from labrys.control.base.stored_file import is_locked

MEMORY: Final = Path("/dev/shm")
"""Where files are in memory, for folders that are not to touch a disk."""
_DISK: Final = Path("/var/tmp")
_COMMAND: Final = os.urandom(4).hex()
"""In the names of the folders of this process, and of those that it forks."""


@contextmanager
def temporary_folder(purpose: str, place: Path | None = None) -> Iterator[Path]:
    """Make an empty folder that ends with the block, in `place` or the usual one."""
    prefix = f"labrys-{purpose}-{_COMMAND}-{os.getpid()}-"
    with tempfile.TemporaryDirectory(prefix=prefix, dir=place) as name:
        # Held for as long as this process lives, or one that it forked.
        held = os.open(name, os.O_RDONLY)
        try:
            fcntl.flock(held, fcntl.LOCK_EX)
            # Only now may others see it: without the lock they would take it for left behind.
            folder = Path(name).rename(f"{name}.tmp")
            try:
                yield folder
            finally:
                # Under its first name, nobody would find what a kill leaves of it.
                shutil.rmtree(folder, ignore_errors=True)
                with suppress(FileNotFoundError):
                    folder.rename(name)
        finally:
            os.close(held)


def on_disk() -> Path | None:
    """Return the `place` for files that may grow large, if the usual one is in memory."""
    is_usual = tempfile.gettempdir() == "/tmp"
    return _DISK if is_usual and _is_tmp_in_memory() and os.access(_DISK, os.W_OK) else None


def folders_for(purpose: str, owner: str = "") -> list[Path]:
    """Return the folders with this purpose, by default those of any process."""
    places = {Path(tempfile.gettempdir()), MEMORY, on_disk() or MEMORY}
    return [path for place in places for path in place.glob(f"labrys-{purpose}-{owner}*.tmp")]


def remove_left_folders(*, only_own: bool = False, purpose: str = "*") -> list[str]:
    """Remove what killed processes of this user left, and return their names.

    With `only_own`, only what those left that this process forked.
    """
    removed = []
    for path in folders_for(purpose, _COMMAND if only_own else ""):
        with suppress(OSError):  # another user's, or somebody else removes it
            facts = path.lstat()
            if not stat.S_ISDIR(facts.st_mode) or facts.st_uid != os.getuid() or is_locked(path):
                continue
            shutil.rmtree(path)
            removed.append(str(path))
    return removed


def is_any_in_use(pid: int) -> bool:
    """Whether a folder of this forked process is still locked, by it or by a descendant."""
    for path in folders_for("*", f"{_COMMAND}-{pid}-"):
        with suppress(OSError):  # somebody else removes it
            if is_locked(path):
                return True
    return False


@cache
def _is_tmp_in_memory() -> bool:
    with suppress(OSError):
        return b" /tmp tmpfs " in Path("/proc/self/mounts").read_bytes()
    return False
