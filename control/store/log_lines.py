"""The lines of a node's logs, which a long run does not hold in memory."""

from collections.abc import Iterator, Sequence
from itertools import islice
from pathlib import Path
from typing import Final, overload

from labrys.checkers.run._logs.marks import ASSERTIONS, UNFLUSHED

LONG_BYTES: Final = 4 << 20
"""Longer logs are read whenever needed."""
_STEP: Final = 200
"""The place of one line in so many is known."""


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
        self._places: list[tuple[int, int]] = []
        """The file of one line in so many, and where it begins there."""
        self._count = 0
        for number, file in enumerate(files):
            start = 0
            with file.open("rb") as lines:
                for line in lines:
                    if self._count % _STEP == 0:
                        self._places.append((number, start))
                    self._count += 1
                    start += len(line)
        self._places.append((len(files), 0))
        self._count += len(self._last)

    def __len__(self) -> int:
        return self._count

    def __iter__(self) -> Iterator[str]:
        return self._from(0, 0)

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
        return islice(self._from(*self._places[place // _STEP]), place % _STEP, None)

    def _from(self, number: int, start: int) -> Iterator[str]:
        for file in self._files[number:]:
            with file.open("rb") as lines:
                lines.seek(start)
                for line in lines:
                    yield line.decode(errors="replace").rstrip("\r\n")
            start = 0
        yield from self._last
