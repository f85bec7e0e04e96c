"""Finds the few lines of a long log that need a closer look.

Matching each line against every pattern takes microseconds, which adds up to many minutes for a
gigabyte. Searching thousands of lines at once for a few words is about a hundred times faster.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import islice
from typing import Final

_BATCH_LINES: Final = 500


def batches(lines: Iterable[str]) -> Iterator[list[str]]:
    """Yield the lines in lists that are short enough to be searched as one text."""
    rest = iter(lines)
    while batch := [*islice(rest, _BATCH_LINES)]:
        yield batch


def found_in(lines: Iterable[str], texts: Collection[str]) -> set[str]:
    """Return the texts that are part of some line."""
    joined = map("\n".join, batches(lines)) if texts else ()
    return {text for batch in joined for text in texts if text in batch}


def places_with(
    batch: Sequence[str],
    words: Iterable[str],
    in_any_case: Iterable[str],
    patterns: Iterable[re.Pattern[str]],
) -> set[int]:
    """Return the index of each line that contains one of the words or matches a pattern."""
    text = "\n".join(batch)
    if text.count("\n") != len(batch) - 1:
        return {*range(len(batch))}
    lower = text.lower()
    places: set[int] = set()
    for word in words:
        if word in text:
            places.update(place for place, line in enumerate(batch) if word in line)
    for word in in_any_case:
        if word in lower:
            places.update(place for place, line in enumerate(lower.split("\n")) if word in line)
    for pattern in patterns:
        if pattern.search(text):
            places.update(place for place, line in enumerate(batch) if pattern.search(line))
    return places
