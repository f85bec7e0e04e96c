"""Moments of a stored run: those that a user names, and that of its violation."""

import re
from contextlib import suppress
from datetime import datetime, timedelta
from decimal import Decimal
from typing import Final, NamedTuple

from labrys.checkers.history import HEAL, MAIN, History
from labrys.checkers.verdict import Finding
from labrys.control.errors import UsageError
from labrys.control.judging.failures.names import findings_of
from labrys.control.store.results import Results
from labrys.control.store.run_directory import RunDirectory

VIOLATION: Final = "violation"
_TIME: Final = re.compile(r"(\+?)(\d{1,9}(?:\.\d{1,9})?) ?s?")
_LAST_NS: Final = 1_000_000
"""So long before its end a run still has its nodes."""


class Violation(NamedTuple):
    """The first finding that a run prints."""

    sentence: str
    at_ns: int
    """Just after the operation that matters most, or just before the line of a log."""
    ops: frozenset[int] = frozenset()
    """The invocations and completions that show it."""
    span: tuple[int, int] = (0, 0)
    """From the first of these to the last."""
    log_line: tuple[str, str] | None = None
    """The node, and the line without its time."""
    node: str | None = None
    """The node that served the operation or logged the line."""


class Moments:
    """Times are nanoseconds since the run began."""

    def __init__(self, run: RunDirectory, results: Results) -> None:
        """Raises UsageError if the history is damaged."""
        self._run = run
        self._results = results
        findings = [each for _, each in findings_of(results)][:1]
        named = {op for each in findings for op in (*each.ops, each.moment) if op is not None}
        self._history: History = run.from_events(lambda events: events.named_in_phases(named))
        self._began_ns = self._history.phases.began_ns
        self.end_ns = max(round((results.duration_s or 0) * 1e9) - _LAST_NS, 0)
        self.violation = next(map(self._violation, findings), None)

    def named(self, text: str, flag: str) -> int:
        """Return the time that the value of a flag names. Raises UsageError."""
        if text == VIOLATION:
            if self.violation is None:
                raise UsageError(
                    f"{flag} {text}: the run is {self._results.verdict} and has no violation; "
                    f"give a time in seconds instead, up to {seconds(self.end_ns)}"
                )
            return self.violation.at_ns
        if (found := _TIME.fullmatch(text)) is None:
            raise UsageError(
                f"{flag} {text}: must be seconds since the run began (3.25), seconds since its "
                f"main phase began (+0.5), or {VIOLATION}"
            )
        at_ns = int(Decimal(found[2]) * 10**9) + (self._began_ns.get(MAIN, 0) if found[1] else 0)
        if at_ns > self.end_ns:
            raise UsageError(f"{flag} {text}: the run ends at {seconds(self.end_ns)} s")
        return at_ns

    def _violation(self, finding: Finding) -> Violation:
        sentence, ops = finding.headline, self._history.ops
        named = {*finding.ops, finding.moment}
        shown = [
            op
            for each in self._history.operations
            if each.call in named or (each.completion and each.completion.index in named)
            for op in (each.invoke, each.completion)
            if op is not None
        ]
        if not shown:
            at_ns, line = self._logged(finding)
            # What shows only at the end, as a cluster that stays down, has come from the faults.
            first_ns = at_ns if line else min(self._began_ns.get(HEAL, 0), at_ns)
            node = line[0] if line else None
            return Violation(sentence, at_ns, span=(first_ns, at_ns), log_line=line, node=node)
        times = [op.time for op in shown]
        at_ns = next((op.time for op in ops if op.index == finding.moment), max(times))
        indices = frozenset(op.index for op in shown)
        last = max(shown, key=lambda op: (op.index == finding.moment, op.time))
        node = next(
            each.invoke.node
            for each in self._history.operations
            if last is each.invoke or last is each.completion
        )
        span = min(times), max(times)
        return Violation(sentence, min(at_ns + 1, self.end_ns), indices, span, node=node)

    def _logged(self, finding: Finding) -> tuple[int, tuple[str, str] | None]:
        """Return the time of its line in a log, and that line; without one, the end of the run."""
        node, number = str(finding.data.get("node")), finding.data.get("line")
        with suppress(LookupError, TypeError, ValueError):
            stamp, _, text = self._run.node_logs()[node][number - 1].partition(" ")  # type: ignore[operator]
            since = datetime.fromisoformat(stamp) - self._results.zero
            at_ns = since // timedelta(microseconds=1) * 1000
            if 0 <= at_ns <= self.end_ns:
                return at_ns, (node, text.rstrip("\n"))
        return self.end_ns, None


def seconds(at_ns: int) -> str:
    """Return a time to the microsecond, as the diagram has it."""
    return f"{at_ns // 10**9}.{at_ns // 1000 % 10**6:06}"
