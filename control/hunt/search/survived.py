"""The errors that the program survived in the seeds of a hunt: a bug often shows there first."""

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Any, Final

import msgspec

from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.logs.lives import group_of
from labrys.checkers.text import counted
from labrys.control.report.labels import one_line
from labrys.control.store.results import Results

_OF_SEED_MAX: Final = 20
_GROUPS_MAX: Final = 1000
_SHOWN_MAX: Final = 5


class Error(msgspec.Struct, frozen=True):
    """One group of the stack traces or error lines of a run."""

    error: str
    place: str | None
    """The program's own line, if there was a stack."""
    count: int


def errors_of(results: Results) -> tuple[Error, ...]:
    """Return the most frequent errors in the results of a run, those with a stack first."""
    data = results.data_of(LogPatterns.name)
    groups = [*data.get("survived", ()), *data.get("error_lines", ())]
    return msgspec.convert(groups[:_OF_SEED_MAX], tuple[Error, ...])


class Errors:
    """The survived errors of all seeds."""

    def __init__(self) -> None:
        self._first: dict[object, tuple[Error, int]] = {}
        """By group: its first error, and the seed of that."""
        self._counts: Counter[object] = Counter()
        self._seeds: Counter[object] = Counter()

    def add(self, seed: int, errors: Iterable[Error]) -> None:
        """Count the errors of one seed."""
        for error in errors:
            key = group_of(error.error, error.place)
            if key in self._first or len(self._first) < _GROUPS_MAX:
                self._first.setdefault(key, (error, seed))
                self._counts[key] += error.count
                self._seeds[key] += 1

    def facts(self) -> list[dict[str, Any]]:
        """Return the groups as JSON values: those with a place first, and of these the largest."""
        groups = [
            msgspec.structs.asdict(error)
            | {"count": self._counts[key], "seeds": self._seeds[key], "first_seed": seed}
            for key, (error, seed) in self._first.items()
        ]
        return sorted(groups, key=lambda each: (not each["place"], -each["count"], each["error"]))

    def lines(self) -> Iterator[str]:
        """Yield the first of them for people."""
        if groups := self.facts():
            yield "errors that the program survived:"
        for group in groups[:_SHOWN_MAX]:
            place = f" ({group['place']})" if group["place"] else ""
            yield f"  {one_line(group['error'])}{place}"
            yield (
                f"    {counted(group['count'], 'time')} in {counted(group['seeds'], 'seed')}, "
                f"first in seed {group['first_seed']}"
            )
        if (more := len(groups) - _SHOWN_MAX) > 0:
            yield f"  ... and {counted(more, 'other error')}; --json lists them"
