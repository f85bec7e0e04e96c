"""Recognizes the user's own files among the data of a node."""

import os
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import Final

from labrys.control.base.secrets import sources
from labrys.control.run.diagnostics.node_files import UNCHANGED, Content
from labrys.control.store.provenance.ignored import ignored
from labrys.control.store.provenance.imports import is_installed

IGNORED: Final = "ignored by git"
_HEAD_BYTES: Final = 4096


def users_files(files: Mapping[str, Content], folder: str, read: Iterable[str]) -> dict[str, str]:
    """Return the paths in a node's `folder` that must not be stored, each with the reason.

    These are copies of the files that the system has `read`, and whatever has grown from a file
    that git ignores, such as the developer's own database.
    """
    given = _existing(read)
    by_size: dict[int, list[Path]] = {}
    for file in given:
        by_size.setdefault(file.stat().st_size, []).append(file)
    heads = {path: data for path, (data, _) in files.items()}
    found = dict.fromkeys(_of_ignored(heads, folder, given), IGNORED)
    for path, data in heads.items():
        if data and any(_head(file, len(data)) == data for file in by_size.get(len(data), ())):
            found[path] = UNCHANGED
    return found


def remove_ignored(copy: Path, read: Iterable[str]) -> None:
    """Remove what has grown from ignored files from a copy of a node's home. Raises OSError."""
    heads = {str(file.relative_to(copy)): _head(file) for file in copy.rglob("*") if file.is_file()}
    for path in _of_ignored(heads, "", _existing(read)):
        (copy / path).unlink()


def _of_ignored(heads: Mapping[str, bytes], folder: str, given: Iterable[Path]) -> list[str]:
    own = {file: head for file in given if not is_installed(file) and (head := _head(file))}
    origins = {path: _origins(PurePosixPath(folder, path), its, own) for path, its in heads.items()}
    private = ignored({file for its in origins.values() for file in its})
    return [path for path, its in origins.items() if not private.isdisjoint(its)]


def _origins(path: PurePosixPath, head: bytes, own: Mapping[Path, bytes]) -> list[Path]:
    """Return the files of this machine that a node's file may have begun as."""
    ends = [PurePosixPath(*path.parts[at:]) for at in range(len(path.parts))]
    found = [top / end for top in sources.mounted for end in ends]
    found += (file for file in sources.mounted if file.name == path.name)
    found += (file for file in own if file.name == path.name or head.startswith(own[file]))
    # A script may have copied any file of the project, but a like name alone could be chance.
    found += (file for end in ends if head.startswith(_head(file := Path.cwd() / end)))
    return [file for file in found if _head(file, 1)]


def _existing(paths: Iterable[str]) -> list[Path]:
    return [Path(path).absolute() for path in paths if os.path.isfile(path)]


def _head(file: Path, size_bytes: int = _HEAD_BYTES) -> bytes:
    with suppress(OSError):
        if file.is_file():
            with file.open("rb") as content:
                return content.read(size_bytes)
    return b""
