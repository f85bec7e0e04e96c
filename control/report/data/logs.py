"""The lines of the nodes' logs for the page: when, how loud, and which could not be read."""

import re
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final

import msgspec

from labrys.checkers.long.events import events_of
from labrys.checkers.long.search import with_partners
from labrys.checkers.support.ranking import ranked_findings
from labrys.checkers.verdict import Finding
from labrys.control.report.schema import LogData
from labrys.control.store.run_files import RunFiles
from labrys.control.store.timed_logs import NodeLog, timed_logs

INFO, WARNING, ERROR, RAW = range(4)
"""How loud a line is; raw: it has no time of its own, so nobody knows what it is."""

_FINDINGS_MAX: Final = 10
_CLOCK: Final = re.compile(r".{0,40}?\d\d:\d\d:\d\d")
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
    if not _CLOCK.match(text):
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
        numbers = log.numbers or range(1, len(log.lines) + 1)
        if log.name == node and number in numbers:
            return place, numbers.index(number)
    return None


def with_logs_of_findings(run: RunFiles) -> RunFiles:
    """Add the lines around each finding to the logs of which only the end was read."""
    findings = [finding for _, finding in ranked_findings(run.results.checkers)[:_FINDINGS_MAX]]
    if not findings or not any(log.cut_lines for log in run.logs):
        return run
    moments = {index for finding in findings for index in _moments_of(finding)}
    found = with_partners(events_of(run.ops).batches, moments)
    moments_ns = [op.time for op in found if op.index in moments]
    moments_ns += [at for one in findings if isinstance(at := one.data.get("ended_ns"), int)]
    facts = [
        fact
        for finding in findings
        for fact in (finding.data, *(finding.data.get("proof") or ()))
        if isinstance(fact, dict) and isinstance(fact.get("line"), int)
    ]
    logs = {log.name: log for log in run.logs}
    for file in timed_logs(run.path, run.zero, run.faults):
        if (tail := logs.get(file.name)) and tail.cut_lines:
            named = [fact["line"] for fact in facts if fact.get("node") == file.name]
            with suppress(OSError):
                logs[file.name] = file.excerpt(len(tail.lines), moments_ns, named)
    return msgspec.structs.replace(run, logs=tuple(logs.values()))


def _moments_of(finding: Finding) -> list[int]:
    """Return the first and the last event of a finding, and the one that matters most."""
    ops = sorted(finding.ops)
    return [*ops[:1], *ops[-1:], *(() if finding.moment is None else (finding.moment,))]
