"""Loops whose work grows with the history, and which end when their budget does."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, compress, repeat
from typing import Final, TypeVar

from labrys.checkers.budget import Budget
from labrys.checkers.checker import Limits
from labrys.checkers.history import Operation

T = TypeVar("T")

_PIECE_MOVES: Final = 512
"""So much is walked between two looks at the budget."""
_ITEMS_PER_POLL: Final = 256


def unlimited() -> Budget:
    """Return a budget that never ends."""
    return Budget(Limits())


def polled(items: Iterable[T], budget: Budget) -> Iterator[T]:
    """Yield the items, also those that a list gains meanwhile. Raises `BudgetSpent` between them.

    No moves are counted: only searches have to be bounded alike on every machine.
    """
    return compress(items, chain.from_iterable(_stretches(budget)))


def _stretches(budget: Budget) -> Iterator[Iterable[bool]]:
    while True:
        budget.poll()
        yield repeat(True, _ITEMS_PER_POLL)


def paced(items: Iterable[T], budget: Budget) -> tuple[T, ...]:
    """Return `items` as a tuple; this call, and any loop over it, may raise `BudgetSpent`.

    An item costs one move, and an operation one more for each member of its value.
    """
    pieces: list[list[T]] = [[]]
    piece, moves = pieces[0], 0
    for item in items:
        piece.append(item)
        moves += 1
        if isinstance(item, Operation) and isinstance(value := item.value, list | dict):
            moves += len(value)
        if moves >= _PIECE_MOVES:
            budget.poll()
            piece, moves = [], 0
            pieces.append(piece)
    budget.spend(moves)
    if len(pieces) == 1:
        return tuple(piece)
    whole = _Paced(chain.from_iterable(pieces))
    whole.pieces, whole.budget = pieces, budget
    return whole


class _Paced(tuple[T, ...]):
    pieces: Sequence[Sequence[T]]
    budget: Budget

    def __iter__(self) -> Iterator[T]:
        return chain.from_iterable(self._polled(self.pieces))

    def __reversed__(self) -> Iterator[T]:
        return chain.from_iterable(map(reversed, self._polled(reversed(self.pieces))))

    def _polled(self, pieces: Iterable[Sequence[T]]) -> Iterator[Sequence[T]]:
        for piece in pieces:
            self.budget.poll()
            yield piece
