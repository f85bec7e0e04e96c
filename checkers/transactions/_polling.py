"""Loops whose work grows with the history, and which end when time or memory do."""

from collections.abc import Iterable, Iterator
from itertools import chain, compress, repeat
from typing import Final, TypeVar

from labrys.checkers.budget import Budget
from labrys.checkers.checker import Limits

_T = TypeVar("_T")

_ITEMS_PER_POLL: Final = 256


def _unlimited() -> Budget:
    """Return a budget that never ends."""
    return Budget(Limits())


def _polled(items: Iterable[_T], budget: Budget) -> Iterator[_T]:
    """Yield the items, also those that a list gains meanwhile. Raises `BudgetSpent` between them.

    No moves are counted: only searches have to be bounded alike on every machine.
    """
    return compress(items, chain.from_iterable(_stretches(budget)))


def _stretches(budget: Budget) -> Iterator[Iterable[bool]]:
    while True:
        budget.poll()
        yield repeat(True, _ITEMS_PER_POLL)
