"""Trials: whether a test still fails in the same way, with one of a few seeds.

Removing something changes all later random draws, so one seed says little about a smaller test:
several are tried before it is considered to pass.
"""

from collections.abc import Callable, Iterable, Sequence
from hashlib import sha256

import msgspec

from labrys.control.errors import UsageError
from labrys.control.experiments.sightings import Sighting
from labrys.control.scenario.resolve import resolve
from labrys.control.spec.spec import Spec

Attempt = Callable[[Spec], Sighting | None]
"""Runs a test; returns the failure if it is the same, otherwise None."""


class Found(msgspec.Struct, frozen=True):
    """A test that fails in the same way."""

    spec: Spec
    sighting: Sighting


class Over(Exception):
    """There is no time for another attempt."""


class Trials:
    """Runs tests until one fails in the same way, and remembers which it has run."""

    def __init__(
        self,
        attempt: Attempt,
        *,
        run_all: Callable[[Attempt, Sequence[Spec]], Iterable[Sighting | None]] = map,
        at_once: int = 1,
        is_over: Callable[[], bool] = lambda: False,
        tell: Callable[[], None] = lambda: None,
    ) -> None:
        """`run_all` makes `at_once` attempts at a time, after which `tell` is called.

        There are no more attempts when `is_over` returns true.
        """
        self._attempt = attempt
        self._run_all = run_all
        self._at_once = at_once
        self._is_over = is_over
        self._tell = tell
        self._passed: dict[bytes, set[int]] = {}
        """The seeds with which a test did not fail, by its digest."""
        self.count = 0
        """The number of attempts."""

    def search(self, spec: Spec, tries: int) -> Found | None:
        """Return the test with the first of `tries` seeds, beginning with its own, with which it
        fails.

        Raises Over.
        """
        assert spec.seed is not None, "only a resolved spec can be run"
        self._assert_not_over()
        try:
            resolve(msgspec.to_builtins(spec))
        except UsageError:
            return None  # the test is invalid without the removed part
        passed = self._passed.setdefault(_digest(spec), set())
        seeds = [seed for seed in range(spec.seed, spec.seed + tries) if seed not in passed]
        for start in range(0, len(seeds), self._at_once):
            self._assert_not_over()
            some = seeds[start : start + self._at_once]
            specs = [msgspec.structs.replace(spec, seed=seed) for seed in some]
            self.count += len(some)
            sightings = list(self._run_all(self._attempt, specs))
            self._tell()
            for tried, sighting in zip(specs, sightings, strict=True):
                if sighting is not None:
                    return Found(tried, sighting)
            passed.update(some)
        return None

    def _assert_not_over(self) -> None:
        if self._is_over():
            raise Over


def _digest(spec: Spec) -> bytes:
    """Return what distinguishes a test from all others, without its seed."""
    return sha256(msgspec.json.encode(msgspec.structs.replace(spec, seed=None))).digest()
