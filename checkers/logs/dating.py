"""When a line of a log was written, compared with the faults of the run.

The simulation dates every line. On real nodes, the ledger says how long each log was when a fault
began. Without either, as in the runs of earlier releases, a line may be from any time.
"""

from collections.abc import Sequence
from datetime import datetime
from itertools import islice
from typing import Final, NamedTuple

from labrys.checkers.fault import FaultEvent
from labrys.checkers.logs.lives import Life
from labrys.checkers.logs.marks import LOG_TICK_NS, NOT_STORED, simulated_time_ns

OUTPUT: Final = "log"
"""The name of a node's output. Like other logs, it is named by its path in the node's folder."""


class Written(NamedTuple):
    """Where and when a line was written."""

    log: str
    line: int
    at_ns: int | None

    def is_before(self, story: Sequence[FaultEvent], node: str) -> bool:
        """Whether the line is known to be older than the fault with these events."""
        if self.at_ns is not None:
            waited_s: float = max(event.at.get("waited_s", 0) for event in story)
            # Both the time of the line and the length of the wait are rounded.
            return self.at_ns < story[0].time + waited_s * 1e9 - 2 * LOG_TICK_NS
        return any(self.line <= event.log_lines.get(node, {}).get(self.log, 0) for event in story)

    def is_after(self, time_ns: float) -> bool:
        """Whether the line is known to be newer. Lines for a file can wait long in a buffer."""
        return self.log == OUTPUT and self.at_ns is not None and self.at_ns > time_ns


class DatedLog(NamedTuple):
    """One log of a node."""

    name: str
    lines: Sequence[str]
    started_at: datetime | None

    def reports(self, life: Life) -> list[Written]:
        """Return when a process wrote each of its reports."""
        return [
            Written(self.name, self._unshortened(one.line), self._time_ns(life, one.line))
            for one in life.reports
        ]

    def end_ns(self, life: Life) -> int | None:
        """Return when a process ended by itself, if it did and the time is known."""
        if life.end is None or self.started_at is None:
            return None
        if life.end.at_ms is None:
            return self._time_ns(life, life.end_line)
        return (life.end.at_ms - round(self.started_at.timestamp() * 1000)) * 10**6

    def _time_ns(self, life: Life, number: int) -> int | None:
        """A real program may date its lines too, but only the simulation dates the start mark."""
        if life.start_line is None:
            return None
        start, line = self.lines[life.start_line - 1], self.lines[number - 1]
        if simulated_time_ns(start, self.started_at) is None:
            return None
        return simulated_time_ns(line, self.started_at)

    def _unshortened(self, number: int) -> int:
        """Return the number that a line had before its file was shortened."""
        earlier = () if self.name == OUTPUT else islice(self.lines, number)
        counts = (line.removeprefix(NOT_STORED) for line in earlier if line.startswith(NOT_STORED))
        return number + sum(int(count) - 1 for count in counts if count.isdecimal())
