"""What a key has to hold in the end, so that the final reads know when to stop waiting.

The checkers of the level `eventual` demand the same, of whole histories. These values are made
event by event and stay small, because a long run has too many events to keep. They decide no
verdict: if the reads stop too soon, it is `unknown`.
"""

from collections.abc import Hashable
from typing import Any, Final, Protocol

import msgspec
from msgspec.structs import replace

from labrys.checkers.op import Op, OpType
from labrys.checkers.text import as_key, json_text

_BITS_MAX: Final = 1 << 16


class Owed(Protocol):
    """What one key has to hold. Immutable."""

    def after(self, event: Op) -> "Owed":
        """Return what is owed after one more event of the key."""

    def state(self, value: Any) -> Hashable | None:
        """Return what a read found, the same for nodes that agree; None if it lacks something."""


class OwedElements(msgspec.Struct, frozen=True):
    """The elements of a set that were acknowledged or read."""

    bits: int = 0
    """Those that are small numbers."""
    others: tuple[Any, ...] = ()
    unsure: tuple[Any, ...] = ()
    """Those that were sent, and are not owed so far."""

    def after(self, event: Op) -> "OwedElements":
        if event.f == "read":
            is_answer = event.type is OpType.OK and isinstance(event.value, list)
            return self._with([one for one in self.unsure if is_answer and one in event.value])
        if event.type is OpType.INVOKE:
            return replace(self, unsure=(*self.unsure, event.value))
        if event.type is OpType.FAIL:
            return replace(self, unsure=tuple(one for one in self.unsure if one != event.value))
        return self._with([event.value]) if event.type is OpType.OK else self

    def _with(self, elements: list[Any]) -> "OwedElements":
        return OwedElements(
            self.bits | _bits(elements),
            (*self.others, *(as_key(one) for one in elements if not _is_small(one))),
            tuple(one for one in self.unsure if one not in elements),
        )

    def state(self, value: Any) -> Hashable | None:
        if not isinstance(value, list):
            return json_text(value)  # no waiting repairs that
        found = frozenset(map(as_key, value))
        return found if not self.bits & ~_bits(value) and found.issuperset(self.others) else None


class OwedSum(msgspec.Struct, frozen=True):
    """The sums that have all acknowledged additions, and some of those with an unknown outcome."""

    low: int = 0
    high: int = 0
    possible: int = 1
    """Bit n: whether `low + n` is such a sum. -1: too many to keep, so all of them."""

    def after(self, event: Op) -> "OwedSum":
        if event.f == "read" or event.type not in (OpType.OK, OpType.INFO):
            return self
        by = event.value if type(event.value) is int else 1
        if event.type is OpType.OK:
            return OwedSum(self.low + by, self.high + by, self.possible)
        low, high = self.low + min(by, 0), self.high + max(by, 0)
        if high - low > _BITS_MAX:
            return OwedSum(low, high, -1)
        return OwedSum(low, high, self.possible | self.possible << abs(by))

    def state(self, value: Any) -> Hashable | None:
        if type(value) is not int:
            return json_text(value)  # no waiting repairs that
        is_whole = self.low <= value <= self.high and self.possible >> (value - self.low) & 1
        return json_text(value) if is_whole else None


class OwedValue(msgspec.Struct, frozen=True):
    """The values of a register that can still win: no node replaced them when it had them."""

    alive: tuple[Any, ...] = (None,)
    had: tuple[tuple[int | str, Any], ...] = ()
    """Which node has had which of them."""
    replacing: tuple[tuple[int | str, tuple[tuple[int | str, Any], ...]], ...] = ()
    """For each process that writes: what the nodes had when it began."""

    def after(self, event: Op) -> "OwedValue":
        place = event.node or event.process
        expected = None
        if event.f == "cas":
            expected, event = event.value[0], replace(event, value=event.value[1])
        if event.f == "read":
            return self._seen(place, event.value) if event.type is OpType.OK else self
        if event.type is OpType.INVOKE:
            replacing = (*self.replacing, (event.process, self.had))
            return OwedValue((*self.alive, event.value), self.had, replacing)
        before = dict(self.replacing).get(event.process, ())
        replacing = tuple(one for one in self.replacing if one[0] != event.process)
        if event.type is OpType.FAIL and event.f == "cas":  # These are too common to keep.
            alive = [*self.alive]
            if event.value in alive:
                alive.remove(event.value)
            return OwedValue(tuple(alive), self.had, replacing)
        if event.type is not OpType.OK:
            return replace(self, replacing=replacing)
        before += ((place, expected),)
        gone = [None, *(value for node, value in before if node == place and value != event.value)]
        return OwedValue(
            tuple(value for value in self.alive if value not in gone),
            tuple(one for one in self.had if one[1] not in gone),
            replacing,
        )._seen(place, event.value)

    def _seen(self, place: int | str, value: Any) -> "OwedValue":
        if value not in self.alive or (place, value) in self.had:
            return self
        return replace(self, had=(*self.had, (place, value)))

    def state(self, value: Any) -> Hashable | None:
        return json_text(value) if value in self.alive else None


def _bits(elements: list[Any]) -> int:
    return sum({1 << one for one in elements if _is_small(one)})


def _is_small(element: Any) -> bool:
    return type(element) is int and 0 <= element < _BITS_MAX
