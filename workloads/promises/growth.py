"""Lets one object grow, so that it passes the sizes of pages, batches and caches."""

import random
from collections.abc import Sequence
from typing import Final

from labrys.workloads.promises.marks import Mark

_FAILURES_MAX: Final = 4
"""After this many failures in a row, the object grows with the next operation."""


class Growth:
    """Repeats a single operation, because another one may remove what it adds."""

    def __init__(self, operations: Sequence[Mark], writes: int) -> None:
        self._operations = [*operations]
        self._writes_left = writes
        self._failures = 0
        self._is_shuffled = False

    @property
    def is_over(self) -> bool:
        """Whether the object has had its writes, or no operation can add any."""
        return self._writes_left <= 0 or not self._operations

    def operation(self, rng: random.Random) -> Mark:
        """Return the operation of the next write."""
        if not self._is_shuffled:
            rng.shuffle(self._operations)
            self._is_shuffled = True
        return self._operations[0]

    def ended(self, *, is_ok: bool) -> None:
        """Count a write."""
        self._writes_left -= is_ok
        self._failures = 0 if is_ok else self._failures + 1
        if self._failures >= _FAILURES_MAX:
            self._operations, self._failures = self._operations[1:], 0
