"""Tells maintenance from the routine of a program, and goes through its places in turn.

The problem. Compactions, checkpoints and snapshots come once in hundreds of writes, and labrys
knows nothing about the program but its operations on files.

The idea. A kind of operation is a verb with a file name, such as `write log`. The kinds that come
again and again with the first writes are the routine; all others are maintenance. A crash can fall
right after each of those, or after the routine's next flush, which may make half of the maintenance
durable. Maintenance comes round again, so each fault takes the first place that none has taken.

The first round of maintenance has no earlier results that it could destroy. So each place is taken
once more, after the program has got past it and many more writes have come.
"""

import math
import re
from collections import Counter, defaultdict
from typing import Any, Final, NamedTuple

from labrys.control.nemesis.disks.places import without_numbers

_ROUTINE_TIMES: Final = 3
_ROUTINE_WRITES: Final = 40
"""A kind is routine if it comes with `_ROUTINE_TIMES` of the first `_ROUTINE_WRITES` writes."""
_WRITES_MIN: Final = 16
"""Before that the routine is not known, and no fault falls."""
_TRAIL_MAX: Final = 16
"""The number of routine operations after which maintenance is over."""
_AGAIN: Final = 1.5
"""A place gets a second crash when the number of writes has grown by this factor."""
_TOLD_MAX: Final = 40
_TEMPORARY: Final = re.compile(r"(?<=tmp)\w{6,8}\b")
"""The random part of the name of a temporary file."""


class _Trail(NamedTuple):
    """What a node has done since its last operation of maintenance."""

    last: str
    flush: str = ""
    length: int = 0


_Place = tuple[str, str, str]
"""The trail's operation and flush, and the next operation if that is maintenance too."""


class MaintenancePlaces:
    """What the faults of one run have seen. Only what happens while a fault waits is counted."""

    def __init__(self) -> None:
        self.writes = 0
        """How many writes have been acknowledged; the caller counts them."""
        self._first_writes: defaultdict[str, set[int]] = defaultdict(set)
        """By kind: with which of the first writes it came."""
        self._crashes: Counter[str] = Counter()
        self._again_at: dict[_Place, float] = {}
        """The places that were taken: from how many writes on they may be taken again."""
        self._left_behind: set[_Place] = set()
        """Those that the program has passed since."""
        self._due: set[_Place] = set()
        """Places that are not preferred, but need not wait any longer."""

    def begin(self, matching: str | None, prefer: str | None) -> None:
        """Begin a wait; see the options of the same names."""
        self._matching = matching or ""
        self._prefer = "" if matching else prefer or ""
        self._trails: dict[str, _Trail] = {}
        self._passed: dict[_Place, int] = {}
        """The places that were not preferred in this wait, with the writes until then."""

    def chosen(self, node: str, verb: str, name: str) -> str | None:
        """Note an operation that is about to begin; return the place if the fault falls here."""
        step = f"{verb} {without_numbers(_TEMPORARY.sub('#', name))}".strip()
        times = self._first_writes[step]
        if self.writes < _ROUTINE_WRITES:
            times.add(self.writes)
        is_routine, trail = self._is_routine(step), self._trails.pop(node, None)
        if self.writes < _WRITES_MIN:
            return None
        if not is_routine:
            self._trails[node] = _Trail(step)
        elif trail is not None and not trail.flush and trail.length < _TRAIL_MAX:
            self._trails[node] = _Trail(trail.last, step * (verb == "flush"), trail.length + 1)
        if trail is None:
            return None
        place = (trail.last, trail.flush, "" if is_routine else step)
        words = f"before {step}, after {' and '.join(filter(None, place[:2]))}"
        if not self._is_next(place, words):
            return None
        self._again_at[place] = math.inf if place in self._again_at else _AGAIN * self.writes
        self._crashes[trail.last] += 1
        return words

    def facts(self) -> dict[str, Any]:
        """Return the kinds of operations so far, and the crashes at each maintenance operation."""
        routine = [step for step in self._first_writes if self._is_routine(step)]
        others = [step for step in self._first_writes if step not in routine]
        return {
            "routine": routine[:_TOLD_MAX],
            "maintenance": {step: self._crashes[step] for step in others[:_TOLD_MAX]},
        }

    def _is_routine(self, step: str) -> bool:
        return len(self._first_writes[step]) >= _ROUTINE_TIMES

    def _is_next(self, place: _Place, words: str) -> bool:
        if not re.search(self._matching, words):
            return False
        if place in self._again_at and (
            place not in self._left_behind or self.writes < self._again_at[place]
        ):
            self._left_behind.add(place)
            return False
        if re.search(self._prefer, words):
            return True
        if self._passed.setdefault(place, self.writes) + _WRITES_MIN <= self.writes:
            self._due.update(self._passed)  # it has come round without a preferred place
        return place in self._due
