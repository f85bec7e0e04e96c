"""Finds log files by their names, which a rotation changes.

Its text is run on a node, so it uses only the standard library.
"""

import fnmatch
import os
import re
from collections.abc import Collection, Iterable
from contextlib import suppress

_ROTATED = re.compile(r"([._-]\d[\d._T-]*|\.old)?(\.(gz|bz2|xz|zip|zst))?$")
"""What a rotation appends to a name."""
_DATED = re.compile(r"[._-]\d{4}-?\d\d-?\d\d[\d._T-]*(?=\.[a-z]+$)")
"""A date that a rotation puts before the extension. A mere number may belong to another log."""
_PACKED = re.compile(r"\.(gz|bz2|xz|zip|zst)$")
DEPTH_MAX = 2
"""How many folders below a log its older parts are looked for."""
_FOLDERS_MAX = 100


def matching(patterns: Iterable[str]) -> set[str]:
    """Return the regular files whose names match the last part of a pattern."""
    return {
        path
        for folder, name in map(os.path.split, patterns)
        for path in _files_in(folder)
        if is_match(os.path.basename(path), name)
    }


def is_match(name: str, pattern: str) -> bool:
    """Whether the name of a file matches a pattern as in a shell, or did before a rotation."""
    if name[:1] == "." != pattern[:1]:
        return False
    plain = _ROTATED.sub("", name)
    return any(fnmatch.fnmatchcase(each, pattern) for each in {name, plain, _DATED.sub("", plain)})


def stem_of(path: str) -> str:
    """Return how the names begin that a file gets when it is rotated."""
    return re.split(r"(?<=.)\.", os.path.basename(path), maxsplit=1)[0]


def _files_in(folder: str) -> list[str]:
    with suppress(OSError), os.scandir(folder) as entries:  # It may not exist yet.
        return [entry.path for entry in entries if entry.is_file(follow_symlinks=False)]
    return []


def files_below(folder: str, skipped: str) -> list[str]:
    """Return the files of a folder and of its nearest subfolders, except the folder `skipped`."""
    folders = [(folder, 0)]
    for parent, depth in folders:
        if depth < DEPTH_MAX and len(folders) < _FOLDERS_MAX:
            with suppress(OSError), os.scandir(parent) as entries:  # It may have been removed.
                below = sorted(one.path for one in entries if one.is_dir(follow_symlinks=False))
                folders += [(path, depth + 1) for path in below if path != skipped]
    return [path for each, _ in folders[:_FOLDERS_MAX] for path in _files_in(each)]


def series_of(path: str) -> tuple[str, str]:
    """Return what the older parts of a log have in common: the folder and the form of the name."""
    folder, name = os.path.split(path)
    return folder, re.sub(r"\d+", "0", _PACKED.sub("", name))


def in_series(series: Collection[tuple[str, str]]) -> set[str]:
    """Return the files that belong to one of these series."""
    folders = {folder for folder, _ in series}
    return {path for folder in folders for path in _files_in(folder) if series_of(path) in series}


def is_similar(path: str, origin: str) -> bool:
    """Whether a file may have been rotated to this path."""
    return os.path.basename(path).startswith(stem_of(origin))
