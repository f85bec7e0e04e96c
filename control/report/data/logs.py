"""The lines of the nodes' logs for the page: when, how loud, and which could not be read."""

import re
from collections.abc import Sequence
from typing import Any, Final

from labrys.checkers.verdict import Finding
from labrys.control.report.schema import LogData
from labrys.control.store.run_files import NodeLog, begins_with_time

INFO, WARNING, ERROR, RAW = range(4)
"""How loud a line is; raw: it has no time of its own, so nobody knows what it is."""

_ERROR: Final = re.compile(
    r"\b(?:ERROR|FATAL|CRITICAL|SEVERE|PANIC)\b|\bevent=(?:fatal|violation)\b"
    r"|Traceback \(most recent call last\)|\bpanic: |\bAssertionError\b"
)
_WARNING: Final = re.compile(
    r"\bWARN(?:ING)?\b|\bevent=(?:stop|recovered|disk-full)\b|\bstate=(?:down|unreachable)\b"
)


def level(text: str) -> int:
    """Return how loud a line is."""
    if _ERROR.search(text):
        return ERROR
    if not begins_with_time(text):
        return RAW
    return WARNING if _WARNING.search(text) else INFO


def log_data(log: NodeLog) -> LogData:
    """Return a log as the page has it."""
    return LogData(
        name=log.name,
        at=[None if at is None else at // 1000 for at, _ in log.lines],
        level=[level(text) for _, text in log.lines],
        text=[text for _, text in log.lines],
    )


def line_named(finding: Finding, logs: Sequence[NodeLog]) -> tuple[int, int] | None:
    """Return log and place in it of the line that a finding names; None: none, or it is cut."""
    return line_at(finding.data.get("node"), finding.data.get("line"), logs)


def line_at(node: Any, number: Any, logs: Sequence[NodeLog]) -> tuple[int, int] | None:
    """Return log and place in it of line `number` of a node's log; None if it is not there."""
    if not isinstance(number, int):
        return None
    for place, log in enumerate(logs):
        row = number - 1 - log.cut_lines
        if log.name == node and log.cut_lines >= 0 and 0 <= row < len(log.lines):
            return place, row
    return None
