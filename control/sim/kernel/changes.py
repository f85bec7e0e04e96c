"""The changes of one real file that are not durable, and what a power failure leaves of them.

The problem. `nemesis.disks.volume` knows what survives, but holds the whole file in memory,
and the log of a database may reserve 64 MB in its first second.

The idea. Each change is noted with the bytes that it replaced, and a flush forgets the changes
before it. At a power failure the rest is undone in a copy of the part of the file that has changed,
and then done again on a `volume.File`, which decides.

A flush of some pages, as by O_DSYNC, is noted among the changes as long as other pages are dirty.
So is a commit of the journal, which makes only truncations and extensions durable.

What a failed flush has lost depends on all later writes and flushes. So from then on nothing is
forgotten, and flushes are noted among the changes.
"""

import os
import random
import zlib
from bisect import bisect_right, insort_right
from operator import attrgetter
from pathlib import Path
from typing import Final, NamedTuple

from labrys.control.nemesis.disks import losses, volume

Part = tuple[int, int]
"""The start and the end of some bytes of a file."""
_NUMBER: Final = attrgetter("number")


class Change(NamedTuple):
    """A write, or a change of the size."""

    number: int
    size: int
    """Of the file before the change."""
    at: int
    """Where the write began, or the new size."""
    written: int
    """0 for a change of the size."""
    old: bytes
    """What stood at `at`; zeros that were cut off may be left out."""


class _Flush(NamedTuple):
    number: int
    """Of the last change before it began."""
    has_failed: bool
    part: Part | None


class _Commit(NamedTuple):
    number: int
    """Of the last change before it."""


class _Write(NamedTuple):
    at: int
    data: bytes
    """Empty for a change of the size."""


class Changes:
    """What has happened to a file since it was last durable as a whole."""

    def __init__(self) -> None:
        self.has_failed = False
        """Whether a flush has failed."""
        self._steps: list[Change | _Flush | _Commit] = []
        self._dirty: dict[int, int] = {}
        """By each page that waits for a flush: the number of the last write to it."""

    def __bool__(self) -> bool:
        return bool(self._steps)

    @property
    def is_dirty(self) -> bool:
        """Whether a flush would have something to write."""
        return bool(self._dirty) or (bool(self._steps) and isinstance(self._steps[-1], Change))

    @property
    def flushed_size(self) -> int:
        """The size before the first of them."""
        return self._changes()[0].size

    def add(self, change: Change) -> None:
        """Note a change."""
        self._steps.append(change)
        for page in _pages(change.at, change.at + change.written):
            self._dirty[page] = change.number

    def flush(self, last: int, *, fails: bool, part: Part | None = None) -> None:
        """Make the changes up to this number durable, or lose them; with a `part`, in its pages."""
        for page in list(self._dirty) if part is None else _pages(*part):
            if self._dirty.get(page, 0) <= last:
                self._dirty.pop(page, None)
        covered = bisect_right(self._steps, last, key=_NUMBER)
        self.has_failed |= fails and covered > 0
        if self.has_failed or (covered and part is not None and self._dirty):
            insort_right(self._steps, _Flush(last, fails, part), key=_NUMBER)
        else:
            del self._steps[:covered]
            while self._steps and not isinstance(self._steps[0], Change):
                del self._steps[0]

    def commit(self) -> None:
        """Make the truncations and extensions so far durable."""
        if self._steps:
            self._steps.append(_Commit(self._steps[-1].number))

    def fingerprint(self, path: Path) -> tuple[int, int]:
        """Return what differs once somebody else has touched the part that has changed."""
        low, high = self._part()
        with path.open("rb", buffering=0) as real:
            part = os.pread(real.fileno(), high - low, low)
        return path.stat().st_size, zlib.crc32(part)

    def lose(
        self, path: Path, unsynced: str, rng: random.Random, *, is_size_lost: bool
    ) -> tuple[int, bool, list[losses.Loss]]:
        """Leave what survives; return how many bytes are lost, whether it is torn, and its loss."""
        low, high = self._part()
        facts = path.stat()
        sizes = _Sizes(low, high, {facts.st_size, *(each.size for each in self._changes())})
        path.chmod(facts.st_mode | 0o600)
        with path.open("r+b", buffering=0) as real:
            now = os.pread(real.fileno(), high - low, low).ljust(sizes.inside(facts.st_size), b"\0")
            file = self._redone(now, sizes)
            file.is_size_lost = is_size_lost
            content, lost_bytes, is_torn = volume.surviving(file, unsynced, rng)
            os.pwrite(real.fileno(), content[: high - low], low)
            left = real.truncate(sizes.outside(len(content)))
        path.chmod(facts.st_mode)
        os.utime(path, ns=(facts.st_atime_ns, facts.st_mtime_ns))
        parts = now[: high - low], content[: high - low]
        loss = losses.of_content(str(path), *parts, (facts.st_size, left), low)
        return lost_bytes, is_torn, [*loss]

    def _changes(self) -> list[Change]:
        return [step for step in self._steps if isinstance(step, Change)]

    def _part(self) -> tuple[int, int]:
        """Return the pages outside of which only the size has changed."""
        changes, page = self._changes(), volume.PAGE_BYTES
        low = min(min(each.at, each.size) for each in changes) // page * page
        ends = (each.at + size for each in changes if (size := max(each.written, len(each.old))))
        return low, (max(ends, default=low) // page + 1) * page

    def _redone(self, now: bytes, sizes: "_Sizes") -> volume.File:
        """Return the part as `volume` would have it after the same steps."""
        disk, file = volume.Volume(), volume.File(0, 0, 0, 0)
        file.links = 0  # it takes no room
        file.content = content = bytearray(now)
        undone: list[_Write | _Flush | _Commit] = []
        for step in reversed(self._steps):
            if not isinstance(step, Change):
                undone.append(step)
                continue
            at, size = step.at - sizes.low, sizes.inside(step.size)
            data = bytes(content[at : at + step.written])
            undone.append(_Write(at if data else len(content), data))
            content[size:] = bytes(max(0, size - len(content)))
            content[at : at + len(step.old)] = step.old
        file.sync()
        for again in reversed(undone):
            if isinstance(again, _Commit):
                file.commit_size()
            elif isinstance(again, _Flush):
                if again.part is None:
                    (file.fail_to_sync if again.has_failed else file.sync)()
                else:
                    flush = file.fail_to_sync_pages if again.has_failed else file.sync_pages
                    flush(*sizes.part_inside(again.part))
            elif again.data:
                disk.write(file, again.at, again.data)
            else:
                disk.resize(file, again.at)
        return file


class _Sizes:
    """Translates sizes of the file to sizes of the part, where each larger one is a page more."""

    def __init__(self, low: int, high: int, sizes: set[int]) -> None:
        self.low = low
        self._high = high
        self._larger = sorted(size for size in sizes if size > high)

    def inside(self, size: int) -> int:
        pages = bisect_right(self._larger, size)
        return min(size, self._high) - self.low + pages * volume.PAGE_BYTES

    def part_inside(self, part: Part) -> Part:
        return max(part[0], self.low) - self.low, min(part[1], self._high) - self.low

    def outside(self, size: int) -> int:
        pages = (size + self.low - self._high) // volume.PAGE_BYTES
        return self._larger[pages - 1] if pages > 0 else min(size + self.low, self._high)


def _pages(low: int, high: int) -> range:
    return (
        range(low // volume.PAGE_BYTES, -(-high // volume.PAGE_BYTES)) if high > low else range(0)
    )
