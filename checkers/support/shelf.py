"""A mapping for very many operations, of which few are looked up again."""

import pickle
import zlib
from collections.abc import Iterator, Mapping
from typing import Final, TypeVar

from labrys.checkers.history import Operation

_Key = TypeVar("_Key")
_BLOCK: Final = 500


class Shelf(Mapping[_Key, Operation]):
    """Keeps all but the newest operations compressed."""

    def __init__(self) -> None:
        self._places: dict[_Key, int] = {}
        self._blocks: list[bytes] = []
        self._newest: list[Operation] = []
        self._opened: tuple[int | None, list[Operation]] = None, []
        """The block that was last looked into, with its number."""

    def __setitem__(self, key: _Key, operation: Operation) -> None:
        if len(self._newest) == _BLOCK:
            self._blocks.append(zlib.compress(pickle.dumps(self._newest), 1))
            self._newest = []
        self._places[key] = len(self._blocks) * _BLOCK + len(self._newest)
        self._newest.append(operation)

    def __getitem__(self, key: _Key) -> Operation:
        number, place = divmod(self._places[key], _BLOCK)
        if number == len(self._blocks):
            return self._newest[place]
        if number != self._opened[0]:
            self._opened = number, pickle.loads(zlib.decompress(self._blocks[number]))
        return self._opened[1][place]

    def __contains__(self, key: object) -> bool:
        return key in self._places

    def __iter__(self) -> Iterator[_Key]:
        return iter(self._places)

    def __len__(self) -> int:
        return len(self._places)
