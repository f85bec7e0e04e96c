"""What a check for distinct values can answer. It never guesses."""

from collections.abc import Sequence
from typing import NamedTuple, TypeAlias

from labrys.checkers import kinds
from labrys.checkers.history import Operation


class Linearizable(NamedTuple):
    """There is an order."""


class Violation(NamedTuple):
    """There is none, because of these few operations."""

    message: str
    """In a sentence."""
    ops: tuple[int, ...]
    """Indices of their invocations."""
    moment: int | None = None
    """Index of the event that matters most; None: the last answer of these operations."""
    sources: tuple[int, ...] = ()
    """Others that prove nothing, but without which `ops` would be wrong for another reason, too."""
    kind: str = kinds.NO_ORDER


class NotApplicable(NamedTuple):
    """The history is none that this check can judge, and why: a search has to."""

    reason: str


Outcome: TypeAlias = Linearizable | Violation | NotApplicable


def invoked_at(operations: Sequence[Operation], index: int) -> Operation:
    """Return the operation that was invoked at `index`."""
    return next(operation for operation in operations if operation.call == index)
