"""The errors that a program survived, in words."""

from collections.abc import Iterable
from typing import Final

import msgspec

from labrys.checkers.text import counted
from labrys.checkers.verdict import CheckResult
from labrys.control.report.labels import one_line

_SHOWN_MAX: Final = 5


class _Group(msgspec.Struct):
    error: str
    place: str | None
    count: int
    nodes: list[str]


def survived_lines(checks: Iterable[CheckResult]) -> list[str]:
    """Return a line for each of the most frequent errors that these checkers found."""
    groups: list[_Group] = []
    for check in checks:
        try:
            groups += msgspec.convert(check.data.get("survived", []), list[_Group])
        except msgspec.ValidationError:  # a user's checker means something else by this word
            continue
    lines = [
        one_line(
            f"survived {counted(group.count, 'time')} on {', '.join(group.nodes)}: {group.error}"
            + (f" ({group.place})" if group.place else "")
        )
        for group in groups[:_SHOWN_MAX]
    ]
    if (more := len(groups) - _SHOWN_MAX) > 0:
        lines.append(f"... and {counted(more, 'other error')}, all in results.json")
    return lines
