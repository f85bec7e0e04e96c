"""Finds the older parts of a log whose names no pattern matches.

Its text is run on a node, so it uses only the standard library and what `node_logs` provides.

A log can rotate several times between two looks. Only its first part then continues known lines.
That part shows how the program names the others, so they are followed too.
"""

import glob
import os
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from typing import IO

from labrys.control.run.logs.log_names import (
    files_below,
    in_series,
    is_match,
    is_similar,
    series_of,
)
from labrys.control.run.logs.log_streams import Stream, open_regular, signature_of, stamp_of


class Rotations:
    """What is known about where a program puts the older parts of its logs."""

    def __init__(self, copies: str) -> None:
        """Nothing is looked for in the folder `copies`."""
        self._copies = copies
        self._series: set[tuple[str, str]] = set()
        self._older: set[tuple[int, bytes, bytes]] = set()
        self._older_stamps: set[tuple[int, int, int]] = set()

    def skip(self, origins: Collection[str]) -> None:
        """Regard the present parts of these logs as older than the run."""
        folders = {*map(os.path.dirname, origins)}
        for path in {path for folder in folders for path in self._around(folder)}:
            with suppress(OSError):  # It cannot be read later either.
                self._older_stamps.add(stamp_of(os.lstat(path)))
                if any(is_similar(path, origin) for origin in origins):
                    with open_regular(path) as file:
                        self._older.add(signature_of(file))

    def is_older(self, file: IO[bytes]) -> bool:
        """Whether a part was skipped, even if it has been renamed or copied since."""
        is_untouched = stamp_of(os.fstat(file.fileno())) in self._older_stamps
        return is_untouched or signature_of(file) in self._older

    def parts(self) -> set[str]:
        """Return the files that are named like a known part of a log."""
        return in_series(self._series)

    def learn(self, path: str, origin: str) -> None:
        """Note that the log `origin` has been rotated to this path."""
        name = glob.escape(os.path.basename(origin))
        if os.path.dirname(path) != os.path.dirname(origin) or not is_match(
            os.path.basename(path), name
        ):
            self._series.add(series_of(path))

    def look_in_subfolders(self, origins: Iterable[str]) -> None:
        """Learn of parts by their names alone, in case no look has seen their lines."""
        for origin in origins:
            name, paths = os.path.basename(origin), self._similar(origin)
            for path in paths:
                folder, own = os.path.split(path)
                if is_match(own, glob.escape(name)) and os.path.join(folder, name) not in paths:
                    self.learn(path, origin)

    def candidates(self, stream: Stream) -> list[str]:
        """Return the files that a stream may have been rotated to."""
        return [*self._similar(stream.origin), *self._renamed(stream)]

    def _similar(self, origin: str) -> list[str]:
        nearby = files_below(os.path.dirname(origin), self._copies)
        return [path for path in nearby if is_similar(path, origin)]

    def _renamed(self, stream: Stream) -> list[str]:
        """Find its file by the inode, under any name and also in a neighbouring folder."""
        folder, name = os.path.split(stream.origin)
        for path in self._around(folder) if stream.offset else ():
            with suppress(OSError):  # It has just been removed.
                if os.lstat(path).st_ino == stream.inode:
                    # With the same name, it is a new log that has reused the inode.
                    return [] if os.path.basename(path) == name else [path]
        return []

    def _around(self, folder: str) -> Iterator[str]:
        yield from files_below(folder, self._copies)
        if (parent := os.path.dirname(folder)) != "/":
            yield from files_below(parent, self._copies)
