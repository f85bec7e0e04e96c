"""The arguments that the main phase sends on purpose, instead of leaving them to chance.

The ends of a long range are where a service takes 0 for "missing", or overflows. Each is sent only
once, because a user may count on a long range never giving the same value twice. A Hypothesis
strategy gives its examples in its own order, which begins with the simplest.
"""

import itertools
import random
from collections.abc import Mapping, Sequence
from typing import Any, Final

from labrys.checkers.promises.results import as_json
from labrys.workloads.promises.examples import Examples
from labrys.workloads.promises.marks import Mark

_LONG: Final = 8
"""The ends of a list with more values than this are not left to chance."""
_REPEATING: Final = 1000
"""A range of up to this many values soon repeats one anyway, so its ends may be sent again."""


class EarlyValues:
    """What is left of these values in one run."""

    def __init__(self, marks: Mapping[str, Mark]) -> None:
        self._left = {
            (method, name): _ends(values)
            for method, mark in marks.items()
            for name, values in mark.values.items()
        }
        self._steps = itertools.count(1)

    def extreme(self, mark: Mark, rng: random.Random) -> dict[str, Any]:
        """Return one argument from an end of its range, or from close to the end of a long one."""
        ranges = [(name, its) for name, its in mark.values.items() if isinstance(its, range)]
        if not ranges:
            return {}
        name, values = rng.choice(ranges)
        inward = next(self._steps) if values[_REPEATING:] else 0
        if not values[2 * inward :]:
            return {}
        return {name: values[rng.choice((inward, -1 - inward))]}

    def take(self, mark: Mark, rng: random.Random) -> dict[str, Any]:
        """Return the arguments of the next call that replace drawn ones."""
        taken = {}
        for name, values in mark.values.items():
            left = self._left[mark.method.name, name]
            if not left and isinstance(values, Examples):
                left += values.batch(rng.getrandbits(32))
            # The ends of several ranges are not always sent together, as one may be refused.
            if left and (isinstance(values, Examples) or rng.random() < 0.5):
                taken[name] = as_json(left.pop(0))
        return taken

    def give_back(self, mark: Mark, taken: Mapping[str, Any]) -> None:
        """Send these arguments again, because the service did not get to them."""
        for name, value in taken.items():
            self._left[mark.method.name, name].append(value)


def _ends(values: object) -> list[Any]:
    if not isinstance(values, Sequence) or not values[_LONG : _LONG + 1]:
        return []
    has_zero = isinstance(values, range) and 0 in values[1:-1]
    return [values[0], values[-1], *([0] if has_zero else [])]
