"""`arrivals.jsonl`: when the lines of each real node's output arrived."""

from array import array
from bisect import bisect_right
from pathlib import Path
from typing import Final, Literal

import msgspec

from labrys.control.store.files.samples import Amount, read_samples

ARRIVALS: Final = "arrivals.jsonl"


class Arrivals(msgspec.Struct, frozen=True):
    """One line of the file. At each of the times, the output of the node had that many lines."""

    version: Literal[1]
    """The format of the line. Lines in other formats are skipped."""
    node: str
    times: list[Amount]
    """Nanoseconds on the clock of the history."""
    lines: list[Amount]


class Arrived:
    """The times of one node's lines."""

    def __init__(self, run_dir: Path, node: str) -> None:
        self._times, self._lines = array("q"), array("q", [0])
        for each in read_samples(run_dir / ARRIVALS, Arrivals):
            for time_ns, lines in zip(each.times, each.lines, strict=False):
                if each.node == node and lines > self._lines[-1]:
                    self._times.append(time_ns)
                    self._lines.append(lines)

    def of(self, place: int) -> int | None:
        """Return when the line at this place, counted from 0, arrived; None if that is unknown."""
        found = bisect_right(self._lines, place) - 1
        return self._times[found] if found < len(self._times) else None
