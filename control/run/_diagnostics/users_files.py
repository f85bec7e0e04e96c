"""Recognizes the user's own files among the data of a node."""

import os
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import Final

from labrys.control._secrets import sources
from labrys.control.run._diagnostics.node_files import UNCHANGED, Content
from labrys.control.store._provenance.ignored import ignored

IGNORED: Final = "ignored by git"
_HEAD_BYTES: Final = 4096


def users_files(files: Mapping[str, Content], folder: str, read: Iterable[str]) -> dict[str, str]:
    """Return the paths in a node's `folder` that must not be stored, each with the reason.

    These are copies of the files that the system has `read`, and whatever has grown from a file
    that git ignores, such as the developer's own database.
    """
    given = [Path(file).absolute() for file in read if os.path.isfile(file)]
    by_size: dict[int, list[Path]] = {}
    for file in given:
        by_size.setdefault(file.stat().st_size, []).append(file)
    origins = {
        path: _origins(PurePosixPath(folder, path), data, given)
        for path, (data, _) in files.items()
    }
    private = ignored({file for its in origins.values() for file in its})
    found = {path: IGNORED for path, its in origins.items() if not private.isdisjoint(its)}
    for path, (data, _) in files.items():
        if data and any(_head(file, len(data)) == data for file in by_size.get(len(data), ())):
            found[path] = UNCHANGED
    return found


def _origins(path: PurePosixPath, data: bytes, given: Iterable[Path]) -> list[Path]:
    """Return the files of this machine that a node's file may have begun as."""
    ends = [PurePosixPath(*path.parts[at:]) for at in range(len(path.parts))]
    found = [top / end for top in sources.mounted for end in ends]
    found += (file for file in (*given, *sources.mounted) if file.name == path.name)
    # A script may have copied any file of the project, but a like name alone could be chance.
    alike = (Path.cwd() / end for end in ends)
    found += (file for file in alike if data.startswith(_head(file, _HEAD_BYTES)))
    return [file for file in found if _head(file, 1)]


def _head(file: Path, size_bytes: int) -> bytes:
    with suppress(OSError):
        if file.is_file():
            with file.open("rb") as content:
                return content.read(size_bytes)
    return b""
