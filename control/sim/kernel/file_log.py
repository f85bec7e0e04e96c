"""The last file operations of a node, which a bug report shows for a power failure.

Unlike `TracedFiles`, this listens in every run that plans a power failure, so it lists no folder
until the power fails. A guest does not report renames. They are noticed at the next flush or
response, when a recently written file no longer has its name.
"""

import os
from collections import Counter, deque
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from labrys.control.store.files.transcript import FileOperation

_KEPT_MAX: Final = 2_000
_WATCHED_MAX: Final = 4
_LAST_MAX: Final = 12
_PER_FILE_MAX: Final = 4


class FileLog:
    """It only listens, so a run is the same with it and without."""

    def __init__(self, home: Path, clock_ns: Callable[[], int], is_on: Callable[[], bool]) -> None:
        self.awaits_response = False
        """Whether a file operation has happened since the last response."""
        self._home = home
        self._clock_ns = clock_ns
        self._is_on = is_on
        self._entries: deque[tuple[int, Any, int, str]] = deque(maxlen=_KEPT_MAX)
        """Each has a time, a verb, an inode and a path."""
        self._watched: dict[int, str] = {}
        """The paths of the files that were written last, by inode."""

    def wrote(self, inode: int, path: bytes, home_inside: str) -> None:
        """Note a write to a path as the program sees it."""
        if self._is_on():
            name = path.decode(errors="replace").removeprefix(f"{home_inside.rstrip('/')}/")
            self._add("write", inode, name)
            self._watched.pop(inode, None)
            self._watched[inode] = name
            if len(self._watched) > _WATCHED_MAX:
                self._look_at(oldest := next(iter(self._watched)))
                self._watched.pop(oldest, None)

    def flushed(self, inode: int, *, has_failed: bool = False) -> None:
        """Note the end of a flush."""
        if self._is_on():
            self._add(
                "failed flush" if has_failed else "flush", inode, self._watched.get(inode, "")
            )

    def responded(self) -> None:
        """Note that the program has sent something to a client."""
        self.look_for_renames()
        self._add("respond", 0, "")

    def look_for_renames(self) -> None:
        """Note which of the files that were written last have lost their names."""
        for inode in [*self._watched]:
            self._look_at(inode)

    def paths(self) -> dict[int, str]:
        """Return the present path of each inode. The path of a folder ends with a slash."""
        self.look_for_renames()
        return dict(self._walk()) if self._entries else {}

    def take(self, paths: Mapping[int, str], lost: Collection[str]) -> tuple[FileOperation, ...]:
        """Return the last operations, also on each of the `lost` files, and begin anew."""
        found: list[FileOperation] = []
        counts: Counter[int] = Counter()
        for at_ns, verb, inode, name in reversed(self._entries):
            final = paths.get(inode, "")
            if verb == "rename" and final in ("", name):
                continue
            counts[inode] += 1
            if len(found) < _LAST_MAX or (final in lost and counts[inode] <= _PER_FILE_MAX):
                found.append(FileOperation(at_ns, verb, name or final, final))
            elif found[-1].verb != "gap":
                found.append(FileOperation(at_ns, "gap"))
        self._entries.clear()
        self._watched.clear()
        return tuple(reversed(found))

    def _add(self, verb: str, inode: int, name: str) -> None:
        self.awaits_response = verb != "respond"
        if not self._entries or self._entries[-1][1:] != (verb, inode, name):
            self._entries.append((self._clock_ns(), verb, inode, name))

    def _look_at(self, inode: int) -> None:
        name = self._watched[inode]
        with suppress(OSError):
            if name.startswith("/") or os.lstat(f"{self._home}/{name}").st_ino == inode:
                return
        self._add("rename", inode, self._watched.pop(inode))

    def _walk(self) -> Iterator[tuple[int, str]]:
        folders = [""]
        for folder in folders:  # The list grows.
            with suppress(OSError):
                for entry in os.scandir(f"{self._home}/{folder}"):
                    path = folder + entry.name
                    if entry.is_dir(follow_symlinks=False):
                        folders.append(path := f"{path}/")
                    yield entry.inode(), os.fsencode(path).decode(errors="backslashreplace")
