"""Chooses the place of a program at which a fault falls, each place as likely as any other.

The problem. A program appends to its log a thousand times for each snapshot that it renames, so a
fault at a random operation would never meet the rename.

The idea. The chance of a pass is in proportion to the time since that place was last passed. So in
each second every place has the same chance, however often it is passed. The chances grow towards
the end of the wait, and shrink for a place at which a fault has fallen.

This file runs on the nodes too, so it uses only the standard library.
"""

import random
import re
from collections import Counter, deque

CAN_TEAR = "across sectors"
"""In the place of a flush: the file has grown into another sector, so it can be torn."""
_CHANCE_MAX = 1 / 6
"""Of one pass. Or of some rare operations in a row only the first would be chosen."""
_CHOOSY = 0.8
"""After this part of the wait, any place will do."""
_STEPS = 3
_NUMBER = re.compile(r"[0-9a-f]{8,}|(?<![0-9a-f])[0-9a-f]*\d[0-9a-f]*(?![a-z])|\d+")
_TEMPORARY = re.compile(r"(?<=tmp)[a-z0-9_]{8}(?![a-z0-9])")
"""The random part of a name from `tempfile`."""


def without_numbers(text: str) -> str:
    """Return a name or a line with # for each number: all segments of a log are one place."""
    return _NUMBER.sub("#", _TEMPORARY.sub("#", text))


class Steps:
    """The last operations of one node on its files."""

    def __init__(self) -> None:
        self._last: deque[str] = deque(maxlen=_STEPS)

    @property
    def is_first(self) -> bool:
        """Whether nothing is known before the last one. Such a place only seems rare."""
        return len(self._last) == 1

    def before(self, verb: str, name: str, *, can_tear: bool = False) -> str:
        """Note an operation that is about to begin, and return the place."""
        self._last.append(f"{verb} {without_numbers(name)}".strip())
        *done, step = self._last
        step += f" {CAN_TEAR}" if can_tear else ""
        return f"before {step}" + (f", after {' and '.join(done)}" if done else "")


class Places:
    """The places that the faults of one run have seen. Time counts only while a fault waits."""

    def __init__(self, chance_max: float = _CHANCE_MAX) -> None:
        self._chance_max = chance_max
        self._passed_s: dict[str, float] = {}
        self._falls: Counter[str] = Counter()
        self._weights = 0.0
        """The sum for all places."""
        self._now_s = 0.0

    def begin(self, within_s: float, matching: str | None, seed: str) -> None:
        """Begin a wait. With `matching`, it is for the first place that has this pattern."""
        self._began_s = self._now_s
        self._choosy_s = within_s * _CHOOSY
        self._matching = matching
        self._rng = random.Random(seed)

    def chooses(self, place: str, waited_s: float, *, is_poor: bool = False) -> bool:
        """Note that a place is passed so long after `begin`; return whether the fault falls.

        One that `is_poor` is chosen only when any will do.
        """
        if self._matching is not None:
            return bool(re.search(self._matching, place))
        if is_poor and waited_s < self._choosy_s:
            return False
        if place not in self._passed_s:
            self._weights += 1
        self._now_s = self._began_s + waited_s
        gap_s = self._now_s - self._passed_s.get(place, 0.0)
        self._passed_s[place] = self._now_s
        left_s, weight = self._choosy_s - waited_s, self._weight(place)
        if left_s > 0:
            chance = min(gap_s * weight / self._weights / left_s, self._chance_max)
            if self._rng.random() >= chance:
                return False
        self._falls[place] += 1
        self._weights += self._weight(place) - weight
        return True

    def _weight(self, place: str) -> float:
        return 1 / (1 + self._falls[place]) ** 2
