"""Sums up what the logs say about all processes, as findings, hints and a verdict."""

import re
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime
from signal import SIGBUS, SIGFPE, SIGINT, SIGKILL, SIGSEGV, SIGTERM
from typing import Any, Final, NamedTuple

from labrys.checkers import kinds
from labrys.checkers.logs.last_words import reason_of_abort
from labrys.checkers.logs.lives import ASSERTION, MEMORY_ERROR, Life, Survived
from labrys.checkers.logs.marks import (
    ENDED,
    SCRIPT,
    TIME_SKIP,
    End,
    read_end,
)
from labrys.checkers.logs.traces import Entry
from labrys.checkers.text import counted
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict, with_sentence
from labrys.checkers.wording import shortened

_ALWAYS_BUGS: Final = (SIGSEGV, SIGBUS, SIGFPE)
"""No wrong setting and no missing peer is a reason to end so."""
STOPS: Final = (SIGKILL, SIGTERM, SIGINT)
AFTER_UNKNOWN_CALLS: Final = "crashed_after_unknown_calls"
_LINE_CHARS_MAX: Final = 300
_TOLD_PER_NODE_MAX: Final = 10
_ERROR_LINES_MAX: Final = 20


class InFile(NamedTuple):
    """A report in one of the `log_files`."""

    entry: Entry
    end: End | None
    """The end of the process, if it followed the report."""
    unconfirmed: str | None
    """The kind of an unconfirmed fault that may have caused it."""


class _OfAllNodes:
    """The errors of all lives, in their groups."""

    def __init__(self) -> None:
        self._errors = Survived()
        self._nodes: dict[object, dict[str, None]] = {}

    def add(self, node: str, errors: Survived) -> None:
        """Count the errors from one life of a node."""
        for trace, count in errors.groups.values():
            self._nodes.setdefault(self._errors.add(trace, count), {})[node] = None

    def facts(self) -> list[dict[str, Any]]:
        """Return the groups as JSON values, the largest first."""
        groups = sorted(self._errors.groups.items(), key=lambda group: -group[1][1])
        return [
            {
                "error": trace.error[:_LINE_CHARS_MAX],
                "place": trace.place,
                "count": count,
                "nodes": [*self._nodes[key]],
            }
            for key, (trace, count) in groups
        ]


class Tally:
    """What all lives together say."""

    def __init__(self, started_at: datetime | None) -> None:
        self._started_at = started_at
        self._gaps: dict[str, str] = {}
        """By log: why a part of it could not be read."""
        self._left_out: list[str] = []
        self._counts: dict[str, int] = {}
        self._findings: dict[str, list[Finding]] = {}
        self._ends: list[dict[str, Any]] = []
        self._on_bad_disks: dict[str, None] = {}
        self._after_unknown_calls: dict[str, None] = {}
        self._with_unknown_calls: set[str] = set()
        self._unconfirmed: dict[str, str] = {}
        """By node: the kind of an unconfirmed fault during which it crashed."""
        self._unstated: dict[str, str] = {}
        """By node: how it exited, if only the user can say whether it was meant to."""
        self._unflushed: list[str] = []
        self._mentions: dict[str, str] = {}
        """By node: a line that only mentions a crash."""
        self._services: dict[str, str] = {}
        """By compose service that is not a node: how it failed."""
        self._cures: dict[str, str] = {}
        """By setting: the hint that names it."""
        self._survived = _OfAllNodes()
        self._error_lines = _OfAllNodes()

    def add(
        self,
        node: str,
        life: Life,
        explained: str | None,
        *,
        on_bad_disk: bool,
        is_about_end: bool,
        unconfirmed: str | None,
    ) -> bool:
        """Count a life, and return whether it has a finding.

        `explained` excuses its end, and also its reports if each `is_about_end`. A fault of the
        kind `unconfirmed` may have caused them.
        """
        self._counts.setdefault(node, 0)
        self.add_gaps(f"the log of {node}", life)
        if life.end is not None:
            end = {"node": node, "line": life.end_line, "how": life.end.how}
            self._ends.append({**end, "explained": explained})
        self._survived.add(node, life.survived)
        self._error_lines.add(node, life.error_lines)
        if life.mention is not None and life.end is None:
            self._mentions.setdefault(node, life.mention.text.strip()[:_LINE_CHARS_MAX])
        if life.unknown_call_line is not None:
            self._with_unknown_calls.add(node)
        if life.is_unflushed:
            self._unflushed.append(node)
        if on_bad_disk and (life.end or life.reports):
            self._on_bad_disks[node] = None
        if explained is None or not (on_bad_disk or is_about_end):
            found = [*_findings(node, life, self._started_at, is_crash=explained is None)]
            since = life.unknown_call_line
            if found and since is not None and all(one.data["line"] > since for one in found):
                self._after_unknown_calls[node] = None
                return False
            if found and unconfirmed:
                self._unconfirmed[node] = unconfirmed
                return False
            if found and (how := _may_be_meant(life)):
                self._unstated[node] = how
                return False
            self._counts[node] += len(found) + life.report_count - len(life.reports)
            told = self._findings.setdefault(node, [])
            for one in found:  # a frequent crash must not hide another
                is_new = _gist(one) not in map(_gist, told)
                if len(told) < _TOLD_PER_NODE_MAX * (2 if is_new else 1):
                    told.append(one)
            return bool(found)
        return False

    def add_gaps(self, log: str, life: Life) -> None:
        """Note the parts of a log that could not be read."""
        self._left_out += life.left_out
        if life.gaps:
            self._gaps.setdefault(log, life.gaps[0][:_LINE_CHARS_MAX])

    def add_from_file(self, node: str, path: str, report: InFile, where: str) -> None:
        """Count a report in one of the `log_files` of a node."""
        if node in self._with_unknown_calls:
            self._after_unknown_calls[node] = None
            return
        if report.unconfirmed:
            self._unconfirmed[node] = report.unconfirmed
            return
        self._counts[node] += 1
        finding = _dated(_finding(node, report.entry, None, path), report.end, self._started_at)
        self._findings.setdefault(node, []).append(finding)
        self._suggest_harmless(node, where)

    def _suggest_harmless(self, node: str, where: str) -> None:
        hint = (
            f"if {node} logs this line although nothing is wrong, add a pattern for it to "
            f"harmless_logs{where}"
        )
        self._cures.setdefault("harmless_logs", hint)

    def suggest(self, node: str, life: Life, where: str, *, is_crash: bool) -> None:
        """Note the setting that would accept a finding, if a correct system can have caused it."""
        end = life.end if is_crash else None
        if end is None:
            self._suggest_harmless(node, where)
        elif end.code is not None and end.signal in (None, *STOPS) and not is_always_bug(life):
            if life.fatal or life.reports:
                cure = "match its last error in harmless_exit_logs"
            else:
                cure = (
                    f"add {end.code} to harmless_exit_codes, or match its last line in "
                    "harmless_exit_logs"
                )
            hint = f"if {node} exits on purpose, {cure}{where}"
            self._cures.setdefault("harmless_exit_logs", hint)

    def add_service(self, service: str, lines: Sequence[str]) -> None:
        """Note the first failure of a compose service that is not a node."""
        ends = (read_end(line) for line in lines if line.startswith(ENDED))
        if how := next((end.how for end in ends if end.code), None):
            self._services[service] = how

    def result(self) -> CheckResult:
        """Return the verdict."""
        survived = self._survived.facts()
        data = {"nodes": self._counts, "ends": self._ends, "survived": survived}
        if error_lines := self._error_lines.facts():
            data["error_lines"] = error_lines[:_ERROR_LINES_MAX]
        if self._on_bad_disks:
            data["crashed_on_bad_disks"] = [*self._on_bad_disks]
        if self._after_unknown_calls:
            data[AFTER_UNKNOWN_CALLS] = [*self._after_unknown_calls]
        if self._services:
            data["failed_services"] = self._services
        if self._mentions:
            data["mentions"] = self._mentions
        if self._gaps:
            data["gaps"] = self._gaps
        if self._unconfirmed:
            data["crashed_during_unconfirmed_faults"] = self._unconfirmed
        doubts = {
            Cause.UNSUPPORTED: self._after_unknown_calls,
            Cause.INCOMPLETE: self._gaps or self._unconfirmed,
            Cause.UNSTATED: self._unstated,
        }
        otherwise = Verdict.UNKNOWN if any(doubts.values()) else Verdict.VALID
        return CheckResult(
            Verdict.INVALID if any(self._counts.values()) else otherwise,
            self._summary(survived),
            hint=self._hint(),
            findings=tuple(one for told in self._findings.values() for one in told),
            data=data,
            cause=next(filter(doubts.get, doubts), Cause.UNSUPPORTED),
        )

    def _summary(self, survived: Sequence[Mapping[str, Any]]) -> str:
        bad = [node for node, count in self._counts.items() if count]
        total = sum(self._counts.values())
        parts = (
            [f"crashes or failed assertions in the logs of {', '.join(bad)}: {total}"]
            if total
            else []
        )
        if self._after_unknown_calls:
            nodes = ", ".join(self._after_unknown_calls)
            parts.append(
                f"{nodes} crashed after a system call that the simulation does not support"
            )
        parts += [f"lines may be missing in {log}: {why}" for log, why in self._gaps.items()]
        parts += [
            f"{node} crashed while the fault {kind} may have been active"
            for node, kind in self._unconfirmed.items()
        ]
        parts += [f"{node} ended with {how}" for node, how in self._unstated.items()]
        summary = "; ".join(parts) or f"no crash in {counted(len(self._counts), 'log')}"
        if errors := sum(group["count"] for group in survived):
            summary += (
                f", {'and' if total else 'but'} the program survived {counted(errors, 'error')}"
            )
        if self._on_bad_disks:
            nodes = ", ".join(self._on_bad_disks)
            summary += f"; {nodes} crashed after the disk had failed, which is allowed"
        for service, how in self._services.items():
            summary += f"; the service {service}, which is not a node, ended with {how}"
        if self._left_out:
            summary += f"; {counted(len(self._left_out), 'file')} left out: {self._left_out[0]}"
        if self._mentions:
            nodes, line = ", ".join(self._mentions), next(iter(self._mentions.values()))
            summary += f'; {nodes} kept running after a line such as "{shortened(line)}"'
        reasons: dict[str, dict[str, None]] = {}
        for end in self._ends:
            if end["explained"] and end["node"] not in self._on_bad_disks:
                reasons.setdefault(end["explained"], {})[end["node"]] = None
        return summary + "".join(
            f"; {', '.join(nodes)} ended: {reason}" for reason, nodes in reasons.items()
        )

    def _hint(self) -> str | None:
        if self._after_unknown_calls:
            return "the simulation may have caused that crash; test it on real processes"
        hints = [*self._cures.values()]
        if self._gaps:
            hints.append(
                "a crash could be among the missing lines; leave disk space for the log, make it "
                "rotate less often, and keep its older parts, in a format such as gzip if they are "
                "compressed. If a file never reports crashes, leave it out of log_files"
            )
        if self._unconfirmed:
            hints.append("the node did not confirm that fault; faults.jsonl has the error")
        if self._unstated:
            hints.append(
                "if that exit is intended, as by a watchdog or by your script, add its code to "
                "harmless_exit_codes; otherwise it is a crash"
            )
        if self._unflushed:
            hints.append(
                f"{', '.join(self._unflushed)}: an assertion file is empty or truncated, so a "
                "failed assertion may be missing; flush after each line, because labrys kills the "
                "program"
            )
        if self._services:
            hints.append(
                f"services that are not nodes do not change the verdict; see services/"
                f"{next(iter(self._services))}/log in the run directory"
            )
        return "; ".join(hints) or None


def _may_be_meant(life: Life) -> str | None:
    """Say how a process ended, if labrys may have made a correct one end so."""
    if (end := life.end) is None or life.reports or is_always_bug(life):
        return None
    if end.code == 0 and (scripts := end.faults(SCRIPT)):
        return f"{end.how} during the fault {scripts[0]}"
    if TIME_SKIP in end.during and not life.fatal:
        return f"{end.how} right after time was skipped"
    return None


def is_always_bug(life: Life) -> bool:
    """Whether no setting and no missing peer is a reason for a process to end like this."""
    signal = life.end and life.end.signal
    return signal in _ALWAYS_BUGS or any(map(proves_bug, life.reports))


def proves_bug(report: Entry) -> bool:
    """Whether a line reports a failed assertion or a memory error."""
    return bool(ASSERTION.search(report.text) or MEMORY_ERROR.search(report.text))


def _gist(finding: Finding) -> str:
    data = finding.data
    return re.sub(r"\d+", "", data.get("abort_reason") or data.get("last_words") or data["text"])


def _findings(
    node: str, life: Life, started_at: datetime | None, *, is_crash: bool
) -> Iterator[Finding]:
    """Yield a finding for each report, and for the end if it `is_crash` and none tells of it."""
    end = life.end if is_crash else None
    told = [*life.reports, *([life.fatal] if end and life.fatal else [])]
    last_words = next((one for one in reversed(told) if end and one in life.last_lines), None)
    for entry in sorted(told, key=lambda entry: entry.line):
        its_end = end if entry is last_words else None
        yield _dated(_finding(node, entry, its_end), its_end, started_at)
    if end is not None and last_words is None:
        yield _dated(_finding_of_end(node, life, end), end, started_at)


def _finding_of_end(node: str, life: Life, end: End) -> Finding:
    text = "the process had ended by itself" + (f", with {end.how}" if end.how else "")
    lines = [entry.text.strip()[:_LINE_CHARS_MAX] for entry in life.last_lines]
    message = f"Crash of {node}: {text} (log line {life.end_line})."
    data = {"node": node, "line": life.end_line, "text": text}
    if reason := reason_of_abort(lines, end.signal):
        message += f' Its last words: "{reason}".'
        data["abort_reason"] = reason
    elif lines and end.how:
        message += f"\nIts last line: {lines[-1]}"
        if end.signal is None:  # A signal comes after any line.
            data["last_words"] = lines[-1]
    return Finding(message, data=data, kind=kinds.CRASH)


def _dated(finding: Finding, end: End | None, started_at: datetime | None) -> Finding:
    """Add the time of the end of a real process. The simulation dates every line instead."""
    if end is None or end.at_ms is None or started_at is None:
        return finding
    ended_ns = max(0, end.at_ms - round(started_at.timestamp() * 1000)) * 10**6
    return with_sentence(finding, f"It exited at {ended_ns / 1e9:.2f} s.", ended_ns=ended_ns)


def _finding(node: str, entry: Entry, end: End | None, file: str | None = None) -> Finding:
    """Return the finding of a line. `end` is given if the process ended right after it.

    `file` is the path of one of the `log_files`, if the line is not in the node's output.
    """
    how = end.how if end else None
    origin = {"file": file, "file_line": entry.line} if file else {"line": entry.line}
    shown = entry.text.strip()[:_LINE_CHARS_MAX]
    is_assertion = ASSERTION.search(entry.text) is not None
    frame = entry.trace.frame if entry.trace and how else None
    place = frame.place if frame else None
    where = {"place": place, "function": frame.function, "source": frame.source} if frame else {}
    more = f"\nThe process ended with {how}{f', at {place}' if place else ''}." if how else ""
    if end and TIME_SKIP in end.during:
        more += "\nTime had just been skipped, which looks like a pause to the program."
    return Finding(
        f"{'Failed assertion in' if is_assertion else 'Crash of'} {node}: {shown} "
        f"({file or 'log'} line {entry.line}).{more}",
        data={"node": node, **origin, "text": shown}
        | {name: value for name, value in where.items() if value},
        kind=kinds.ASSERTION if is_assertion else kinds.CRASH,
    )
