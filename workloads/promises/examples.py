"""Takes the values of a parameter from a Hypothesis strategy.

Hypothesis is optional, and is imported only when a strategy has to produce values. It hands out
examples only to a test, so each batch comes from a small test with a fixed seed.
"""

import os
import random
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import cached_property
from pathlib import Path
from typing import Any, Final

from labrys.checkers.promises.promise import PromiseError

_BATCH: Final = 60
"""The number of examples that are generated at once."""
_STORAGE: Final = "HYPOTHESIS_STORAGE_DIRECTORY"


def is_strategy(values: object) -> bool:
    """Whether this is a Hypothesis strategy."""
    return any(
        each.__name__ == "SearchStrategy" and each.__module__.startswith("hypothesis.")
        for each in type(values).__mro__
    )


class Examples:
    """A strategy, as a function that takes a `random.Random`."""

    def __init__(self, name: str, strategy: Any, assert_usable: Callable[[Any], None]) -> None:
        """`assert_usable` raises TypeError for a value that a method cannot be given."""
        self._name = name
        self._strategy = strategy
        self._assert_usable = assert_usable

    def __call__(self, rng: random.Random) -> Any:
        """Return one example of the first batch."""
        return rng.choice(self.first_batch)

    @cached_property
    def first_batch(self) -> list[Any]:
        """The examples of seed 0. Raises PromiseError if there are none, or one is not JSON."""
        try:
            examples = _generate(self._strategy, 0)
        except Exception as error:  # A strategy can run any code of the user.
            raise PromiseError(f"{self._name}: the strategy gives no values: {error}") from None
        try:
            for each in examples:
                self._assert_usable(each)
        except TypeError as error:
            raise PromiseError(
                f"{self._name}: {error}; the values of a strategy must be JSON, so restrict it or "
                "convert them with .map()"
            ) from None
        return examples

    def batch(self, seed: int) -> list[Any]:
        """Return the examples of a seed, the simplest first, without any that are not JSON."""
        return [*filter(self._is_usable, _generate(self._strategy, seed))] or self.first_batch

    def _is_usable(self, value: Any) -> bool:
        try:
            self._assert_usable(value)
        except TypeError:
            return False
        return True


def _generate(strategy: Any, seed: int) -> list[Any]:
    import hypothesis

    found: list[Any] = []

    @hypothesis.seed(seed)
    @hypothesis.settings(
        max_examples=_BATCH,
        phases=[hypothesis.Phase.generate],
        database=None,
        deadline=None,
        derandomize=False,
        verbosity=hypothesis.Verbosity.quiet,
        suppress_health_check=list(hypothesis.HealthCheck),
    )
    @hypothesis.given(strategy)
    def collect(value: Any) -> None:
        found.append(value)

    with _isolated():
        collect()
    return found


@contextmanager
def _isolated() -> Iterator[None]:
    """Keep Hypothesis from writing to the project, and from using the constants of its modules.

    Each command of labrys imports other modules, so with their constants a seed would not give the
    same values in a hunt and in its replay.
    """
    from unittest.mock import patch

    from hypothesis import configuration
    from hypothesis.internal.conjecture import providers

    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    home = Path(os.environ.get(_STORAGE) or cache / "labrys" / "hypothesis")
    with ExitStack() as stack:
        stack.enter_context(
            patch.object(configuration, "__hypothesis_home_directory", home, create=True)
        )
        if constants := getattr(providers, "Constants", None):
            stack.enter_context(patch.object(providers, "_get_local_constants", constants))
        if cached := getattr(providers, "CONSTANTS_CACHE", None):
            stack.enter_context(patch.object(providers, "CONSTANTS_CACHE", type(cached)(1024)))
        yield
