"""Which bytes of a file have room on the disk, so that a write to them succeeds on a full disk.

This file runs on the nodes, so it uses only the standard library.

Usually these are all bytes below the size. A hole has no room, and fallocate(2) can reserve room
beyond the size. Only these exceptions are stored, so the methods take the size before the change.
Holes consist of whole pages, because a write of one byte allocates the page around it.
"""

import sys
from bisect import bisect_left, bisect_right

_PAGE_BYTES = 4096
END = sys.maxsize


class Room:
    """The holes and the reservations of one file."""

    def __init__(self) -> None:
        self._holes = Ranges()
        self._reserved = Ranges()

    def taken_bytes(self, size: int) -> int:
        """Return how much room the file takes."""
        return size - self._holes.count(0, size) + self._reserved.count(size, END)

    def missing_bytes(self, size: int, low: int, high: int) -> int:
        """Return how many bytes from `low` to `high` have no room yet."""
        return sum(end - start for start, end in self._missing(size, low, high))

    def fitting_end(self, size: int, low: int, high: int, free_bytes: int) -> int:
        """Return how far a write from `low` to `high` gets on a disk with so many free bytes."""
        for start, end in self._missing(size, low, high):
            if end - start > free_bytes:
                return start + max(free_bytes, 0)
            free_bytes -= end - start
        return high

    def write(self, size: int, low: int, high: int) -> None:
        """Note a write."""
        if low > size:
            self._extend(size, low)
        if self._holes.end:
            self._holes.remove(page_down(low), page_up(high))

    def resize(self, size: int, new_size: int) -> None:
        """Note a truncation, which gives back reserved room, or an extension by a hole."""
        if new_size > size:
            self._extend(size, new_size)
        else:
            self._holes.remove(new_size, END)
            self._reserved.remove(new_size, END)

    def reserve(self, low: int, high: int) -> None:
        """Note a reservation."""
        self._reserved.add(low, high)
        self._holes.remove(page_down(low), page_up(high))

    def punch(self, size: int, low: int, high: int) -> None:
        """Note that the whole pages in a range have become a hole."""
        self._reserved.remove(page_up(low), page_down(high))
        self._holes.add(page_up(low), min(page_down(high), size))

    def fill_holes(self) -> None:
        """Forget the holes, after a power failure has changed the content."""
        self._holes = Ranges()

    def _extend(self, size: int, new_size: int) -> None:
        self._holes.add(page_up(size), new_size)
        for start, end in self._reserved.within(page_down(size), page_up(new_size)):
            self._holes.remove(page_down(start), page_up(end))

    def _missing(self, size: int, low: int, high: int) -> list[tuple[int, int]]:
        found = self._holes.within(low, min(high, size))
        at = max(low, size)
        for start, end in (*self._reserved.within(at, high), (high, high)):
            if at < start:
                found.append((at, start))
            at = end
        return found


class Ranges:
    """A set of bytes."""

    def __init__(self) -> None:
        self._borders: list[int] = []
        """The start and the end of each range, in ascending order."""

    @property
    def end(self) -> int:
        return self._borders[-1] if self._borders else 0

    def add(self, low: int, high: int) -> None:
        self._set(low, high, is_member=True)

    def remove(self, low: int, high: int) -> None:
        self._set(low, high, is_member=False)

    def within(self, low: int, high: int) -> list[tuple[int, int]]:
        if not self._borders or low >= high:
            return []
        first, last = bisect_right(self._borders, low), bisect_left(self._borders, high)
        borders = [low] * (first % 2) + self._borders[first:last] + [high] * (last % 2)
        return [(borders[at], borders[at + 1]) for at in range(0, len(borders), 2)]

    def count(self, low: int, high: int) -> int:
        return sum(end - start for start, end in self.within(low, high)) if self._borders else 0

    def _set(self, low: int, high: int, *, is_member: bool) -> None:
        if low < high:
            first, last = bisect_left(self._borders, low), bisect_right(self._borders, high)
            ends = ((low, first), (high, last))
            self._borders[first:last] = [at for at, index in ends if index % 2 != is_member]


def page_down(at: int) -> int:
    return at - at % _PAGE_BYTES


def page_up(at: int) -> int:
    return at + -at % _PAGE_BYTES
