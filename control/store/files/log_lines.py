"""The lines of a node's logs, which a long run does not hold in memory."""

from array import array
from bisect import bisect_right
from collections.abc import Iterator, Sequence
from itertools import chain, islice
from pathlib import Path
from typing import IO, Final, overload

from labrys.checkers.logs.marks import ASSERTIONS, UNFLUSHED

LONG_BYTES: Final = 4 << 20
"""Longer logs are read whenever needed."""
_STEP: Final = 1 << 17
"""The lines are read in blocks of about this many bytes, whose places are known."""
_LINE_BYTES_MAX: Final = 1 << 20
"""A longer line is read as several."""


def log_lines(files: Sequence[Path]) -> Sequence[str]:
    """Return the lines of all files, one after the other. Raises OSError.

    A last line says if a file of assertions is not whole, which its own lines cannot show.
    """
    last = UNFLUSHED if any(map(_is_unflushed, files)) else None
    if sum(file.stat().st_size for file in files) > LONG_BYTES:
        return LogLines(files, last)
    lines = [line for file in files for line in file.read_text(errors="replace").splitlines()]
    return lines if last is None else [*lines, last]


def _is_unflushed(file: Path) -> bool:
    if not file.name.startswith(ASSERTIONS):
        return False
    with file.open("rb") as content:
        content.seek(max(0, file.stat().st_size - 1))
        return content.read() not in (b"\n", b"}")


class LogLines(Sequence[str]):
    """Lines that are read from files each time."""

    def __init__(self, files: Sequence[Path], last: str | None = None) -> None:
        """Look for the lines in `files`, after which comes `last`. Raises OSError."""
        self._last = () if last is None else (last,)
        self._files = files
        self._numbers, self._starts, self._firsts = array("q"), array("q"), array("q")
        """For each block: its file, where it begins there, and the index of its first line."""
        self._count = 0
        for number, file in enumerate(files):
            with file.open("rb") as content:
                while block := _block(content):
                    self._add_block(number, content.tell() - len(block))
                    self._count += block.count(b"\n") + (not block.endswith(b"\n"))
        self._add_block(len(files), 0)
        self._count += len(self._last)

    def _add_block(self, number: int, start: int) -> None:
        self._numbers.append(number)
        self._starts.append(start)
        self._firsts.append(self._count)

    def __len__(self) -> int:
        return self._count

    def __iter__(self) -> Iterator[str]:
        return chain.from_iterable(self._blocks_from(0, 0))

    @overload
    def __getitem__(self, place: int) -> str: ...
    @overload
    def __getitem__(self, place: slice) -> list[str]: ...
    def __getitem__(self, place: int | slice) -> str | list[str]:
        if isinstance(place, slice):
            start, stop, step = place.indices(self._count)
            return list(islice(self._lines_from(start), 0, max(0, stop - start), step))
        if not -self._count <= place < self._count:
            raise IndexError(place)
        return next(self._lines_from(place % self._count))

    def _lines_from(self, place: int) -> Iterator[str]:
        if place >= self._count:
            return iter(())
        block = bisect_right(self._firsts, place) - 1
        blocks = self._blocks_from(self._numbers[block], self._starts[block])
        return islice(chain.from_iterable(blocks), place - self._firsts[block], None)

    def _blocks_from(self, number: int, start: int) -> Iterator[Sequence[str]]:
        for file in self._files[number:]:
            with file.open("rb") as content:
                content.seek(start)
                while block := _block(content):
                    lines = block.decode(errors="replace").removesuffix("\n").split("\n")
                    yield [line.rstrip("\r") for line in lines] if b"\r" in block else lines
            start = 0
        yield self._last


def _block(content: IO[bytes]) -> bytes:
    return content.read(_STEP) + content.readline(_LINE_BYTES_MAX)
