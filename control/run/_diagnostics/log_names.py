"""Finds log files by their names, which a rotation changes.

Its text is run on a node, so it uses only the standard library.
"""

import fnmatch
import os
import re
from collections.abc import Iterable
from contextlib import suppress

_ROTATED = re.compile(r"([._-]\d[\d._T-]*|\.old)?(\.(gz|bz2|xz|zip|zst))?$")
"""What a rotation appends to a name."""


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
    return any(fnmatch.fnmatchcase(each, pattern) for each in (name, _ROTATED.sub("", name)))


def stem_of(path: str) -> str:
    """Return how the names begin that a file gets when it is rotated."""
    return re.split(r"(?<=.)\.", os.path.basename(path), maxsplit=1)[0]


def _files_in(folder: str) -> list[str]:
    with suppress(OSError), os.scandir(folder) as entries:  # It may not exist yet.
        return [entry.path for entry in entries if entry.is_file(follow_symlinks=False)]
    return []


def similar(origin: str) -> list[str]:
    """Return the files that a file may have been rotated to."""
    return [path for path in _files_in(os.path.dirname(origin)) if is_similar(path, origin)]


def is_similar(path: str, origin: str) -> bool:
    """Whether a file may have been rotated to this path."""
    return os.path.basename(path).startswith(stem_of(origin))
