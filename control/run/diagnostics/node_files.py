"""Reads the files below a folder, the smallest first, up to a size and for a limited time.

Its text is run on a node, so it uses only the standard library. There it prints them `packed`,
except those that have not changed for AGE seconds.

    python3 - FOLDER BYTES SECONDS AGE
"""

import base64
import json
import os
import stat
import sys
import time
import zlib
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from pathlib import Path
from typing import NamedTuple

FILES_MAX = 5000
TOO_LARGE, TOO_MANY, TOO_LATE = "over the limit", f"more than {FILES_MAX} files", "out of time"
UNCHANGED = "unchanged by the run"


class File(NamedTuple):
    """A file that may be kept."""

    path: str
    size: int
    read: Callable[[], bytes] | str
    """Or why it cannot be."""
    mode: int = 0o644


class Content(NamedTuple):
    """A file that was read."""

    data: bytes
    mode: int


class Copy(NamedTuple):
    """What was read of a folder."""

    files: dict[str, Content]
    left_out: list[tuple[str, int, str]]
    """Path, size and reason."""


def copy_of(files: Iterable[File], room_bytes: int, until_s: float) -> Copy:
    """Read whole files in this order, while they fit and the monotonic clock allows."""
    copy = Copy({}, [])
    for path, size, read, mode in files:
        try:
            if isinstance(read, str):
                copy.left_out.append((path, size, read))
            elif size > room_bytes or len(copy.files) >= FILES_MAX:
                copy.left_out.append((path, size, TOO_LARGE if size > room_bytes else TOO_MANY))
            elif time.monotonic() > until_s:
                copy.left_out.append((path, size, TOO_LATE))
            else:
                copy.files[path] = Content(read(), mode & 0o777)
                room_bytes -= size
        except OSError as error:
            copy.left_out.append((path, size, error.strerror or str(error)))
    return copy


def smallest_first(files: Iterable[File]) -> list[File]:
    """Return them in the order in which most of them fit."""
    return sorted(files, key=lambda file: (file.size, file.path))


def files_in(folder: Path, until_s: float, began_at: float = 0.0) -> Iterator[File]:
    """Yield all but the folders below this one; links are not followed. Raises OSError.

    Files that were last modified before the Unix time `began_at` cannot be read.
    """
    waiting = [folder]
    while waiting:
        place = waiting.pop()
        try:
            entries = [(entry, entry.stat(follow_symlinks=False)) for entry in os.scandir(place)]
        except OSError as error:
            if place == folder:
                raise
            yield File(f"{place.relative_to(folder)}/", 0, error.strerror or str(error))
            continue
        for entry, facts in entries:
            path = os.path.relpath(entry.path, folder)
            if stat.S_ISREG(facts.st_mode):
                read = partial(_read, entry.path, facts.st_size)
                is_old = is_older(facts.st_mtime, began_at)
                yield File(path, facts.st_size, UNCHANGED if is_old else read, facts.st_mode)
            elif not stat.S_ISDIR(facts.st_mode):
                yield File(path, 0, "a link" if entry.is_symlink() else "no regular file")
            elif time.monotonic() > until_s:
                yield File(f"{path}/", 0, TOO_LATE)
            else:
                waiting.append(Path(entry.path))


def is_older(modified_at: float, began_at: float) -> bool:
    """Whether a file is from before the run. Some file systems record only whole seconds."""
    return modified_at < int(began_at) - 1


def packed(copy: Copy) -> str:
    """Return it as text."""
    sizes = {path: (len(data), mode) for path, (data, mode) in copy.files.items()}
    head = json.dumps([sizes, copy.left_out]).encode()
    body = b"".join(data for data, _ in copy.files.values())
    return base64.b64encode(zlib.compress(head + b"\n" + body, 1)).decode()


def unpacked(text: str) -> Copy:
    """Undo `packed`."""
    head, _, rest = zlib.decompress(base64.b64decode(text)).partition(b"\n")
    sizes, left_out = json.loads(head)
    files, at = {}, 0
    for path, (size, mode) in sizes.items():
        files[path], at = Content(rest[at : at + size], mode), at + size
    return Copy(files, [(path, size, why) for path, size, why in left_out])


def _read(path: str, size: int) -> bytes:
    with open(path, "rb") as file:
        return file.read(size)


def _main(folder: str, room_bytes: str, seconds: str, age_s: str) -> None:
    until_s = time.monotonic() + float(seconds)
    try:
        files = smallest_first(files_in(Path(folder), until_s, time.time() - float(age_s)))
    except OSError as error:
        sys.exit(f"{folder}: {error.strerror}")
    print(packed(copy_of(files, int(room_bytes), until_s)))


if __name__ == "__main__":
    _main(*sys.argv[1:])
