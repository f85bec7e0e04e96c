"""Shortens a log without changing what the logs checker finds in it."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import Final

from labrys.checkers.logs.lives import LogReader
from labrys.checkers.logs.marks import NOT_STORED

_BEFORE_LINES: Final = 100
_AFTER_LINES: Final = 400
"""Enough for a stack trace, and for the lines that show that the process kept running."""


def excerpt(lines: Sequence[str], readers: Iterable[LogReader], last_lines: int) -> Iterator[str]:
    """Yield the last lines, and each earlier line that matters with the lines around it."""
    wanted = [(len(lines) - last_lines, len(lines))]
    for reader in readers:
        for life in reader.lives(lines, is_marked=True):
            entries = (*life.reports, life.mention, life.fatal, *[*life.last_lines][-1:])
            numbers = [entry.line for entry in entries if entry is not None]
            wanted += [(number - _BEFORE_LINES, number + _AFTER_LINES) for number in numbers]
            wanted += [(number - 1, number) for number in life.mark_lines]
    rest, place = iter(lines), 0
    for begin, end in sorted(wanted):
        if begin > place:
            yield f"{NOT_STORED}{begin - place}"
            next(islice(rest, begin - place - 1, None), None)
            place = begin
        yield from islice(rest, max(0, end - place))
        place = max(place, end)
