"""A list that holds its items as compressed JSON, in a small fraction of their memory."""

import zlib
from collections.abc import Iterator, Sequence
from itertools import chain
from typing import Any, Final, TypeVar, overload

import msgspec

T = TypeVar("T")
_BLOCK: Final = 64
"""The number of items that are compressed together."""


class PackedList(Sequence[T]):
    """Items that JSON does not change. Reading them in order is much faster than jumping."""

    def __init__(self, kind: Any) -> None:
        """`kind` is the type of a list of the items."""
        self._decode = msgspec.json.Decoder(kind).decode
        self._blocks: list[bytes] = []
        self._newest: list[T] = []
        self._last_read: tuple[int, list[T]] = -1, []

    def append(self, item: T) -> None:
        """Add an item at the end."""
        self._newest.append(item)
        if len(self._newest) == _BLOCK:
            self._blocks.append(zlib.compress(msgspec.json.encode(self._newest), 1))
            self._newest = []

    def __len__(self) -> int:
        return len(self._blocks) * _BLOCK + len(self._newest)

    def __iter__(self) -> Iterator[T]:
        return chain.from_iterable(map(self._block, range(len(self._blocks) + 1)))

    @overload
    def __getitem__(self, place: int) -> T: ...
    @overload
    def __getitem__(self, place: slice) -> list[T]: ...
    def __getitem__(self, place: int | slice) -> T | list[T]:
        if isinstance(place, slice):
            return [self[each] for each in range(len(self))[place]]
        number, within = divmod(range(len(self))[place], _BLOCK)
        return self._block(number)[within]

    def _block(self, number: int) -> list[T]:
        if number == len(self._blocks):
            return self._newest
        if self._last_read[0] != number:
            self._last_read = number, self._decode(zlib.decompress(self._blocks[number]))
        return self._last_read[1]
