"""Chooses the place at which a fault interrupts a brief activity, such as a repair.

Such an activity passes each of its places once and then ends, so a fault cannot wait for a place to
come round again. Instead, each place is taken with a chance in proportion to its share of the
places that are still ahead. Those are known from earlier waits. Until one wait has seen the
activity end, as many more places are assumed to follow the known ones.
"""

from typing import Final

from labrys.control.nemesis.disks.places import Places

_UNKNOWN_MIN: Final = 3
"""The number of places that the first wait expects."""
_LONG_GROWTH: Final = 3
"""A long activity gets only a few waits, so each expects this many more for every known place."""
_FIRST_ROUND: Final = 0.15
"""After this part of the wait, a fault also takes a place that it has let pass before."""


class PlacesOfActivity(Places):
    """The places of one activity of one role."""

    def __init__(self, *, repeats: bool = False, is_long: bool = False) -> None:
        """If the activity `repeats`, as requests do, its first pass is only watched."""
        super().__init__()
        self._repeats = repeats
        self._growth = _LONG_GROWTH if is_long else 1
        self._known: dict[str, None] = {}
        self._passed: set[str] = set()
        """The places of the current wait."""
        self._has_fallen = False
        self._has_seen_end = False

    def begin(self, within_s: float, matching: str | None, seed: str) -> None:
        super().begin(within_s, matching, seed)
        if self._passed and not self._has_fallen:
            self._has_seen_end = True
            self._known = {place: None for place in self._known if place in self._passed}
        self._passed, self._has_fallen = set(), False
        self._unknown = (
            0 if self._has_seen_end else max(_UNKNOWN_MIN, self._growth * len(self._known))
        )

    def chooses(self, place: str, waited_s: float, *, is_poor: bool = False) -> bool:
        if self._matching is not None:
            return super().chooses(place, waited_s)
        if is_poor and waited_s < self._choosy_s:  # The activity has not changed anything yet.
            return False
        is_due = waited_s >= self._choosy_s * _FIRST_ROUND
        if place in self._passed:  # Another request has come, or the program polls.
            self._has_seen_end |= is_due
            total = sum(self._weight(each) for each in self._known if each in self._passed)
            self._has_fallen = is_due and self._rng.random() * total < 2 * self._weight(place)
        else:
            self._unknown = max(0, self._unknown - (place not in self._known))
            self._known[place] = None
            ahead = sum(self._weight(each) for each in self._known if each not in self._passed)
            is_drawn = self._rng.random() * (ahead + self._unknown) < self._weight(place)
            self._has_fallen = is_drawn and (is_due or self._has_seen_end or not self._repeats)
            self._passed.add(place)
        self._falls[place] += self._has_fallen
        return self._has_fallen
