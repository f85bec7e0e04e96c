"""Sets of times, as sorted intervals that do not touch."""

from bisect import bisect_right
from collections.abc import Iterable, Iterator

Interval = tuple[int, int]
"""Its start and its end, in nanoseconds."""


class Times:
    """A set of times."""

    def __init__(self, intervals: Iterable[Interval] = ()) -> None:
        self._starts_ns: list[int] = []
        self._ends_ns: list[int] = []
        for start_ns, end_ns in sorted(intervals):
            self.append(start_ns, end_ns)

    def append(self, start_ns: int, end_ns: int) -> None:
        """Add an interval that starts no earlier than any other."""
        if self._ends_ns and start_ns <= self._ends_ns[-1]:
            self._ends_ns[-1] = max(self._ends_ns[-1], end_ns)
        elif start_ns < end_ns:
            self._starts_ns.append(start_ns)
            self._ends_ns.append(end_ns)

    def __iter__(self) -> Iterator[Interval]:
        return zip(self._starts_ns, self._ends_ns, strict=True)

    def __bool__(self) -> bool:
        return bool(self._ends_ns)

    @property
    def length_ns(self) -> int:
        """The sum of its intervals."""
        return sum(self._ends_ns) - sum(self._starts_ns)

    @property
    def extent(self) -> Interval:
        """Its first and its last moment. Raises IndexError if it is empty."""
        return self._starts_ns[0], self._ends_ns[-1]

    def within(self, *intervals: Interval) -> "Times":
        """Return its part in these intervals."""
        return Times(part for each in intervals for part in self._clipped(*each))

    def without(self, other: "Times") -> "Times":
        """Return its part outside another set."""
        rest = Times()
        for start_ns, end_ns in self:
            from_ns = start_ns
            for cut_ns, resumed_ns in other._clipped(start_ns, end_ns):
                rest.append(from_ns, cut_ns)
                from_ns = resumed_ns
            rest.append(from_ns, end_ns)
        return rest

    def _clipped(self, start_ns: int, end_ns: int) -> Iterator[Interval]:
        for place in range(bisect_right(self._ends_ns, start_ns), len(self._ends_ns)):
            if self._starts_ns[place] >= end_ns:
                break
            yield max(self._starts_ns[place], start_ns), min(self._ends_ns[place], end_ns)
