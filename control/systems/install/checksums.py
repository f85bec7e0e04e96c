"""Checksums of files. A file is read only once for as long as it stays the same."""

import hashlib
import os
from contextlib import suppress
from pathlib import Path
from typing import BinaryIO, Final

from labrys.control.systems.install.packages import cache

DIGITS: Final = 16
"""A checksum is the beginning of what `sha256sum` prints."""
_LARGE_BYTES: Final = 16 << 20
"""The checksum of a larger file is kept for other processes: a suite has one for each run."""
_known: dict[str, str] = {}
"""By what changes when a file does."""


def file_hash(path: Path) -> str:
    """Return the checksum of the content of a file. Raises OSError."""
    with path.open("rb") as file:
        stat = os.fstat(file.fileno())
        key = f"{stat.st_ino}-{stat.st_size}-{stat.st_mtime_ns}-{stat.st_ctime_ns}"
        if key not in _known:
            is_large = stat.st_size > _LARGE_BYTES
            _known[key] = _cached(file, key) if is_large else _computed(file)
    return _known[key]


def _cached(file: BinaryIO, key: str) -> str:
    note = cache().with_name("checksums") / key
    with suppress(OSError, ValueError):  # there is none yet
        if len(found := note.read_text()) == DIGITS:
            return found
    found = _computed(file)
    with suppress(OSError):  # then it is computed again
        note.parent.mkdir(parents=True, exist_ok=True)
        note.write_text(found)
    return found


def _computed(file: BinaryIO) -> str:
    return hashlib.file_digest(file, "sha256").hexdigest()[:DIGITS]  # type: ignore[arg-type]
