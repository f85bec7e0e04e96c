"""Finds the few lines of a long log that need a closer look.

Matching each line against every pattern takes microseconds, which adds up to many minutes for a
gigabyte. Searching thousands of lines at once for a few words is much faster, and faster
still if the lines that differ only in their numbers and ids are searched just once.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import islice
from typing import Final

_BATCH_LINES: Final = 1_000
_LOWER: Final = bytes(range(256)).lower()
_HEX_DIGITS: Final = b"0123456789abcdefABCDEF"


def batches(lines: Iterable[str]) -> Iterator[list[str]]:
    """Yield the lines in lists that are short enough to be searched as one text."""
    rest = iter(lines)
    while batch := [*islice(rest, _BATCH_LINES)]:
        yield batch


def found_in(lines: Iterable[str], texts: Collection[str]) -> set[str]:
    """Return the texts that are part of some line."""
    joined = map("\n".join, batches(lines)) if texts else ()
    return {text for batch in joined for text in texts if text in batch}


def possibly_in(text: str, words: Iterable[str]) -> list[str]:
    """Return all of the words that a long text contains in any case, and perhaps a few more."""
    gist = b"\n".join({*_without_digits(text).split(b"\n")})
    return [word for word in words if "\n" in word or _without_digits(word) in gist]


def places_with(
    batch: Sequence[str],
    words: Collection[str],
    in_any_case: Collection[str],
    patterns: Iterable[re.Pattern[str]],
) -> set[int]:
    """Return the index of each line that contains one of the words or matches a pattern."""
    text = "\n".join(batch)
    if text.count("\n") != len(batch) - 1:
        return {*range(len(batch))}
    places: set[int] = set()
    for word in possibly_in(text, (*words, *in_any_case)):
        is_exact = word in words
        if word in (text if is_exact else text.lower()):
            lines = batch if is_exact else map(str.lower, batch)
            places.update(place for place, line in enumerate(lines) if word in line)
    for pattern in patterns:
        if pattern.search(text):
            places.update(place for place, line in enumerate(batch) if pattern.search(line))
    return places


def _without_digits(text: str) -> bytes:
    return text.encode(errors="replace").translate(_LOWER, _HEX_DIGITS)
