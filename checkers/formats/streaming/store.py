"""Where events are kept while they are put in order: in memory, or on disk (see spool.py)."""

from collections.abc import Iterable, Iterator
from operator import itemgetter
from typing import Final, Protocol, TypeAlias

from labrys.checkers.op import Op

Entry: TypeAlias = tuple[Op, int]
"""An op with its line."""
Ranked: TypeAlias = tuple[tuple[int, int], Entry]
"""An entry with what it is sorted by."""


class Store(Protocol):
    """Keeps entries, so that they can be gone through again and again."""

    def keep(self, entries: Iterable[Entry]) -> Iterable[Entry]:
        """Return the entries in their order."""

    def sort(self, ranked: Iterable[Ranked]) -> Iterable[Entry]:
        """Return the entries by their ranks; those of one rank stay in their order."""


class _InMemory:
    def keep(self, entries: Iterable[Entry]) -> list[Entry]:
        return list(entries)

    def sort(self, ranked: Iterable[Ranked]) -> list[Entry]:
        return [entry for _, entry in sorted(ranked, key=itemgetter(0))]


IN_MEMORY: Final = _InMemory()


def clients_of(entries: Iterable[Entry]) -> Iterator[Op]:
    """Yield the clients' events."""
    return (op for op, _ in entries if type(op.process) is int)
