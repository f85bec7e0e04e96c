"""The states of registers that are out of use, in about a tenth of the memory of a dict."""

from collections import defaultdict
from typing import Final

import msgspec

from labrys.checkers.long.register import Rest

_BUCKETS: Final = 1 << 13
_Value = int | str | tuple[str, str]
"""What `as_key` returns."""
_encode: Final = msgspec.json.Encoder().encode
_decode: Final = msgspec.json.Decoder(
    tuple[tuple[_Value, ...], tuple[_Value, ...], tuple[tuple[_Value, _Value], ...]]
).decode


class Shelf:
    """A hash table of lines with a key, a tab and a state. JSON escapes both separators."""

    def __init__(self) -> None:
        self._buckets: defaultdict[int, bytes] = defaultdict(lambda: b"\n")
        self.count = 0

    def put(self, key: str | None, rest: Rest) -> None:
        """Add a key that is not on the shelf."""
        self._buckets[hash(key) % _BUCKETS] += b"%b\t%b\n" % (_encode(key), _encode(rest))
        self.count += 1

    def take(self, key: str | None) -> Rest | None:
        """Remove a key and return its state, if it is on the shelf."""
        if (number := hash(key) % _BUCKETS) not in self._buckets:
            return None
        before, found, after = self._buckets[number].partition(b"\n%b\t" % _encode(key))
        if not found:
            return None
        end = after.index(b"\n")
        self._buckets[number] = before + after[end:]
        self.count -= 1
        return Rest(*_decode(after[:end]))
