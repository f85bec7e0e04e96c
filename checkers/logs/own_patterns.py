"""The patterns that a system gives for the lines of its logs.

Checkers see the real lines. A pattern that was copied from a stored log may have a label such as
`[masked:SHOP_TOKEN]` instead of a credential, so it is also matched against the masked line.
"""

import re
from collections.abc import Callable, Iterable
from functools import partial
from typing import Final

Mask = Callable[[str], str]
Search = Callable[[str], re.Match[str] | None]

_LABEL: Final = "masked:"
_NUMBERED: Final = re.compile(rf"(?<={_LABEL})\d+")
"""The number of such a label depends on the earlier lines."""


def searches(patterns: Iterable[str], mask: Mask) -> tuple[Search, ...]:
    """Return the search function of each pattern."""
    return tuple(_search_of(re.compile(pattern), mask) for pattern in patterns)


def _search_of(pattern: re.Pattern[str], mask: Mask) -> Search:
    if _LABEL not in pattern.pattern:
        return pattern.search
    any_number = re.compile(_NUMBERED.sub("[0-9]+", pattern.pattern), pattern.flags)
    return partial(_search_both, any_number, mask)


def _search_both(pattern: re.Pattern[str], mask: Mask, line: str) -> re.Match[str] | None:
    return pattern.search(line) or pattern.search(mask(line))
