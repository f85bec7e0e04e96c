"""Recognizes a pending timer from one look to the next by its deadline."""

from bisect import bisect_left
from collections.abc import Sequence
from typing import Final

from labrys.control.sim.simulator import MS_NS, SECOND_NS

SAME_NS: Final = 3 * MS_NS
"""A wait that is interrupted and begins again moves by this much, since it counts milliseconds."""
WATCHED_MAX_NS: Final = 61 * SECOND_NS
"""It would cost too much to simulate every tick during longer waits, most of which are sleeps."""


def near(deadlines: Sequence[int], deadline_ns: int) -> int | None:
    """Return the deadline in a sorted list that is the same as this one, if there is any."""
    place = bisect_left(deadlines, deadline_ns - SAME_NS)
    is_near = place < len(deadlines) and deadlines[place] <= deadline_ns + SAME_NS
    return deadlines[place] if is_near else None
