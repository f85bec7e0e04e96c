"""What a run knows of one object: its id, and the results that later calls can take."""

import itertools
import math
import random
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

from labrys.checkers.promises.promise import KEY
from labrys.checkers.promises.results import as_json
from labrys.workloads.promises.marks import Mark
from labrys.workloads.promises.values import draw, other_key, result_of

_RESULTS_MAX: Final = 16
_COMBINATIONS_MAX: Final = 16
_LATEST_SHARE: Final = 0.5
"""How often a call takes the latest result, so that several calls race for the same one."""


class Known:
    """One object."""

    __slots__ = ("_peers", "_results", "id", "key")

    def __init__(self, key: str | None, peers: "Callable[[], Sequence[Known]]" = tuple) -> None:
        """`peers` returns the existing objects that an argument may name."""
        self._peers = peers
        self.key = key
        """Its name in the history; None stands for the service as a whole."""
        self.id: Any = None
        """What the service calls it, if the service chose that."""
        self._results: dict[str, list[Any]] = {}

    def learn(self, mark: Mark, result: Any, marks: Mapping[str, Mark]) -> None:
        """Take the result of a successful call."""
        name = mark.method.name
        if mark.method.returns_id:
            self.id = result
        if result is not None and any(name in each.method.sources for each in marks.values()):
            results = self._results.setdefault(name, [])
            results.append(result)
            del results[:-_RESULTS_MAX]

    def allows(self, mark: Mark) -> bool:
        """Whether it has all results that a method takes, and enough other objects exist."""
        method = mark.method
        if method.others and len(self._others()) < len(method.others):
            return False
        return not method.sources or all(map(self._taken, mark.results().values()))

    def arguments(self, mark: Mark, rng: random.Random, numbers: Iterator[int]) -> dict[str, Any]:
        """Draw the arguments of one call. `numbers` are for `unique`."""
        drawn, count = {}, len(mark.method.others)
        others = rng.sample(self._others(), count) if count else []
        for name, values in mark.values.items():
            if isinstance(values, other_key):
                other = others.pop()
                drawn[name] = other.key if other.id is None else other.id
            elif isinstance(values, result_of):
                taken = self._taken(values)
                drawn[name] = taken[-1] if rng.random() < _LATEST_SHARE else rng.choice(taken)
            else:
                drawn[name] = as_json(draw(values, rng, next(numbers)))
        return self._with_id(mark, drawn)

    def all_arguments(
        self, mark: Mark, rng: random.Random, numbers: Iterator[int]
    ) -> list[dict[str, Any]]:
        """Return every combination of arguments if there are few, and otherwise some."""
        lists: list[Any] = [
            self._taken(each) if isinstance(each, result_of) else each
            for each in mark.values.values()
        ]
        is_listed = all(isinstance(each, Sequence) for each in lists)
        if is_listed and math.prod(map(len, lists)) <= _COMBINATIONS_MAX:
            combined = (zip(mark.values, each, strict=True) for each in itertools.product(*lists))
            return [self._with_id(mark, as_json(dict(each))) for each in combined]
        count = _COMBINATIONS_MAX if self.allows(mark) else 0
        return [self.arguments(mark, rng, numbers) for _ in range(count)]

    def _others(self) -> "list[Known]":
        return [each for each in self._peers() if each is not self]

    def _taken(self, values: result_of) -> list[Any]:
        found = map(values._value, self._results.get(values._method, ()))
        return [each for each in found if each is not None]

    def _with_id(self, mark: Mark, arguments: dict[str, Any]) -> dict[str, Any]:
        return (
            {KEY: self.id, **arguments}
            if mark.method.has_key and self.id is not None
            else arguments
        )
