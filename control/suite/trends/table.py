"""The main figures of each test tonight, beside their usual values."""

from collections.abc import Sequence
from typing import Final, NamedTuple

from labrys.control.suite.trends.kinds import KINDS, kind_of
from labrys.control.suite.trends.nights import AGAIN, Remembered
from labrys.control.suite.trends.usual import points

_MAIN: Final = (
    "downtime_s", "longest_outage_s", "failover_s", "slowest_recovery_s", "rate", "p99_ms",
    "memory_mib",
)  # fmt: skip


class Entry(NamedTuple):
    """One figure."""

    value: str = ""
    usual: str = ""
    is_unusual: bool = False

    @property
    def text(self) -> str:
        return f"{self.value} (usually {self.usual})" if self.usual else self.value


class Table(NamedTuple):
    """Tests with an unusual figure come first."""

    heads: list[str]
    rows: list[tuple[str, list[Entry]]]


def main_figures(nights: Sequence[Remembered]) -> Table:
    """Return the table of the last night, without the columns that no test has."""
    rows = {
        f"{name} (ended early)" if test.is_partial else name: _entries(nights, name)
        for night in nights[-1:]
        for name, test in night.tests.items()
        if not name.endswith(AGAIN)
    }
    kinds = [kind for kind in _MAIN if any(kind in row for row in rows.values())]
    found = [
        (name, [row.get(kind, Entry()) for kind in kinds]) for name, row in rows.items() if row
    ]
    found.sort(key=lambda row: not any(entry.is_unusual for entry in row[1]))
    return Table([KINDS[kind].noun for kind in kinds], found)


def _entries(nights: Sequence[Remembered], name: str) -> dict[str, Entry]:
    """Return a test's entries by kind. The slowest operation stands for the others."""
    values, entries = nights[-1].tests[name].trends, {}
    highest = {kind_of(figure): figure for figure in sorted(values, key=values.__getitem__)}
    for kind in highest.keys() & _MAIN:
        *_, point = points(nights, name, highest[kind])
        text = KINDS[kind].text
        usual = text(point.usual.median) if point.usual else ""
        entries[kind] = Entry(text(point.value), usual, bool(point.changed))
    return entries
