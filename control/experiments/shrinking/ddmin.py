"""Delta debugging: finds a small part of a list that still fails.

After Zeller and Hildebrandt, Simplifying and Isolating Failure-Inducing Input (2002), section 3:
try the list without each of its parts, then without parts of half the size. Unlike there, no part
is tried alone, and a success does not start the round again: a try costs a whole run.
"""

from collections.abc import Callable, Sequence
from typing import TypeVar

T = TypeVar("T")


def ddmin(
    items: Sequence[T], fails: Callable[[list[T]], bool], *, parts_max: int | None = None
) -> list[T]:
    """Return a part of `items` that fails, in the same order; `items` themselves are known to fail.

    If `fails` always gives the same answer for the same list, no single item of the result can be
    left out, unless the search ends early because there are more than `parts_max` parts. Earlier
    parts are left out first: the relevant ones are near the failure.
    """
    rest = list(items)
    if rest and fails([]):
        return []
    size = len(rest)
    while len(rest) > 1:
        size = (min(size, len(rest)) + 1) // 2
        if parts_max is not None and len(rest) > size * parts_max:
            break
        before, start = len(rest), 0
        while start < len(rest):
            without = rest[:start] + rest[start + size :]
            if without and fails(without):
                rest = without
            else:
                start += size
        if size == 1 and len(rest) == before:
            break
    return rest
