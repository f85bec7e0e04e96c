"""Reads and prepares the files of a run, which other programs or people may have changed."""

import errno
import fcntl
import glob
import os
import re
from pathlib import Path
from typing import Final

from labrys.control.errors import UsageError

_ONLY_EXPORTED: Final = re.compile(r"(?!(report|diagram)\.html$).*\.(html|md|edn|csv|sqlite)")
"""The names that a run's folder has only if the user has put an export there."""


def versions(made_by: str | None) -> str:
    """Return what to add to a refusal if another version of labrys made the file: that may be why.

    `made_by` is that version, or None if it is not known.
    """
    from labrys.node.storage.version import RELEASE  # here, so that a check loads no node

    if made_by in (None, RELEASE):
        return ""
    return f" (made by labrys {made_by}, and this is labrys {RELEASE})"


def release_comment() -> str:
    """Return the line by which a later release can tell what a generated file was meant to say."""
    from labrys.node.storage.version import RELEASE

    return f"# Written by labrys {RELEASE}.\n"


def read_stored(path: Path) -> bytes:
    """Return the content of a file. Raises OSError, also for anything that is not a regular
    file."""
    from labrys.checkers.formats.packed import read_text

    assert_file(path)
    return read_text(path)


def assert_file(path: Path) -> None:
    """Raise OSError for a folder, a pipe or a device: opening a pipe could block for ever.

    A missing file is left to the caller.
    """
    if path.exists() and not path.is_file():
        raise OSError(errno.EINVAL, f"{path.name} is not a regular file", str(path))


def is_stored_run(folder: Path) -> bool:
    """Whether a folder is a run, and not merely a project that has a `test.yaml`."""
    specs, records = ("test.yaml", "cluster.yaml"), ("tested.json", "results.json", "faults.jsonl")
    return all(any(os.path.exists(folder / name) for name in names) for names in (specs, records))


def detach(path: Path) -> None:
    """Make it safe to write to a file or folder of a run, and below it. Raises OSError.

    Symbolic links are removed, and a file with hard links is replaced by a copy.
    """
    import shutil

    waiting = [path]
    while waiting:
        each = waiting.pop()
        if each.is_symlink():
            each.unlink()
        elif each.is_dir():
            waiting += each.iterdir()
        elif each.is_file() and each.stat().st_nlink > 1:
            copy = each.with_name(f".{each.name}-{os.getpid()}")
            copy.unlink(missing_ok=True)
            shutil.copy(each, copy)
            copy.replace(each)


def assert_no_link_in_run(folder: Path, flag: str) -> None:
    """Raise UsageError if the path of a folder, given by `flag`, has a link that is in a run."""
    for link in filter(os.path.islink, (folder, *folder.parents)):
        if _is_in_run(link.parent):
            raise UsageError(
                f"{link}: labrys refuses to write to a link inside a run directory; choose another "
                f"path with {flag}"
            )


def assert_no_file_of_run(file: Path, flag: str) -> None:
    """Raise UsageError if writing to a path, given by `flag`, would replace a file of a run.

    A file with the name of a compressed one would hide it.
    """
    for each in (file, file.resolve()):
        is_export = is_stored_run(each.parent) and _ONLY_EXPORTED.fullmatch(each.name)
        is_taken = each.exists() or any(each.parent.glob(f"{glob.escape(each.name)}.*"))
        if is_taken and not is_export and _is_in_run(each.parent):
            raise UsageError(
                f"{flag} {file}: this would overwrite a file of a run; choose another path"
            )


def _is_in_run(folder: Path) -> bool:
    place = folder.resolve()
    return any(map(is_stored_run, (place, *place.parents)))


def is_locked(path: Path) -> bool:
    """Whether a living process holds the lock of a file or folder. Raises OSError."""
    descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    finally:
        os.close(descriptor)
    return False
