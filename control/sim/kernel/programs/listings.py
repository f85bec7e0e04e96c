"""Lists folders, and reads one again only if it may have changed.

A database can have thousands of files and flush after every commit, and each flush needs all names.
"""

import os
import time
from typing import Final, NamedTuple

_SECOND_NS: Final = 1_000_000_000
_TICK_NS: Final = _SECOND_NS // 20
"""Two changes can get the same timestamp within a tick of the kernel, which is less than this."""
_COARSE_TICK_NS: Final = 3 * _SECOND_NS
"""The same for a file system that stores only whole seconds."""


class Listing(NamedTuple):
    """The entries of one folder. Its dictionaries are shared, and must not be changed."""

    inodes: dict[str, int]
    """By name."""
    paths: dict[int, str]
    """By inode."""
    folders: list[int]
    """The inodes of the entries that are folders."""


class Listings:
    """Remembers each listing with the change time of its folder."""

    def __init__(self) -> None:
        self._known: dict[str, tuple[tuple[int, int, int], Listing]] = {}

    def of(self, path: str) -> Listing:
        """Return the present entries of a folder. The result never depends on the clock."""
        now_ns, facts = time.time_ns(), os.stat(path)
        stamp = facts.st_dev, facts.st_ino, facts.st_ctime_ns
        if (known := self._known.get(path)) is not None and known[0] == stamp:
            return known[1]
        listing = _read(path)
        tick_ns = _TICK_NS if facts.st_ctime_ns % _SECOND_NS else _COARSE_TICK_NS
        if now_ns - facts.st_ctime_ns > tick_ns:  # then the next change gets another timestamp
            self._known[path] = stamp, listing
        return listing


def _read(path: str) -> Listing:
    listing = Listing({}, {}, [])
    for entry in os.scandir(path):
        listing.inodes[entry.name] = inode = entry.inode()
        listing.paths[inode] = entry.path
        if entry.is_dir(follow_symlinks=False):
            listing.folders.append(inode)
    return listing
