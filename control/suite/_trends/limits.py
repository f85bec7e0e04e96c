"""The limits that a suite states for its figures. No other figure fails a suite."""

from collections.abc import Iterator, Mapping
from typing import Final

import msgspec

from labrys.checkers.verdict import Verdict
from labrys.control.spec._project.tested import some
from labrys.control.suite._trends.kinds import KINDS, kind_of, noun_of
from labrys.control.suite._trends.nights import Measured

LIMITS: Final = {
    f"{'min' if kind.is_more_better else 'max'}_{name}": name for name, kind in KINDS.items()
}
"""The kind of figure that each key in a suite file limits."""

Limits = dict[str, dict[str, float]]
"""By test and key."""


class Broken(msgspec.Struct, frozen=True):
    """A figure beyond its limit."""

    test: str
    figure: str
    value: float
    key: str
    limit: float

    @property
    def sentence(self) -> str:
        value = KINDS[LIMITS[self.key]].text(self.value, digits=5)
        limit = f"{self.key}: {self.limit:g}"
        return f"{self.test}: the {noun_of(self.figure)} is {value}, but the suite sets {limit}"


def broken_limits(tests: Mapping[str, Measured], limits: Limits) -> list[Broken]:
    """Return the figures of complete runs that break a limit."""
    return [
        Broken(name, figure, value, key, limit)
        for name, test in tests.items()
        for key, limit in limits.get(name, {}).items()
        for figure, value in _limited(test, key).items()
        if (value < limit if KINDS[LIMITS[key]].is_more_better else value > limit)
    ]


def with_limits(tests: Mapping[str, Measured], limits: Limits) -> dict[str, Measured]:
    """Return the tests, of which those that break a limit are invalid."""
    return dict(tests) | {
        each.test: msgspec.structs.replace(tests[each.test], verdict=Verdict.INVALID)
        for each in broken_limits(tests, limits)
    }


def unchecked_limits(tests: Mapping[str, Measured], limits: Limits) -> Iterator[str]:
    """Yield a sentence for each limit whose figure some test lacks."""
    for key in LIMITS:
        limited = (name for name in tests if key in limits.get(name, ()))
        if names := [name for name in limited if not _limited(tests[name], key)]:
            yield f"{key} was not checked for {some(names)}: no complete run measured that figure"


def _limited(test: Measured, key: str) -> dict[str, float]:
    figures = {} if test.is_partial else test.figures
    return {name: value for name, value in figures.items() if kind_of(name) == LIMITS.get(key)}
