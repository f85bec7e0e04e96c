"""Reads files of a run, which other programs may have changed."""

import errno
import fcntl
import os
from pathlib import Path


def versions(made_by: str | None) -> str:
    """Return what to add to a refusal if another version of labrys made the file: that may be why.

    `made_by` is that version, or None if it is not known.
    """
    from labrys.node.storage.version import RELEASE  # here, so that a check loads no node

    if made_by in (None, RELEASE):
        return ""
    return f" (made by labrys {made_by}, and this is labrys {RELEASE})"


def read_stored(path: Path) -> bytes:
    """Return the content of a file. Raises OSError, also for anything that is not a regular
    file."""
    assert_file(path)
    return path.read_bytes()


def assert_file(path: Path) -> None:
    """Raise OSError for a folder, a pipe or a device: opening a pipe could block for ever.

    A missing file is left to the caller.
    """
    if path.exists() and not path.is_file():
        raise OSError(errno.EINVAL, f"{path.name} is not a regular file", str(path))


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
