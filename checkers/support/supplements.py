"""Checkers that supplement the checker of a workload's model with what that one does not look at.

They are skipped once the history is known to be invalid: they would only report the same bug again,
in less fitting words.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterable
from typing import Any

from labrys.checkers.checker import KeyChecker
from labrys.checkers.verdict import CheckResult, Verdict


class Supplement(ABC):
    """The base of such a checker, which is also a `KeyChecker`."""

    @abstractmethod
    def for_file(self, initial: Any) -> KeyChecker | None:
        """Return the checker for a history file whose objects start with `initial`; None if a
        file does not have what it needs."""


def is_needless(checker: object, so_far: Iterable[CheckResult]) -> bool:
    """Return whether a checker is a supplement, and the results so far make it needless."""
    return isinstance(checker, Supplement) and any(one.verdict is Verdict.INVALID for one in so_far)
