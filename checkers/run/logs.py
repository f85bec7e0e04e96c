"""The logs checker: a node that crashes or fails an assertion has found a bug by itself.

labrys marks in the log where each process started, and how it ended if labrys did not end it
(`_logs.marks`). Such an end is a crash unless something explains it. Lines that report a crash or a
failed assertion count as well: they may be of a child, whose end labrys does not see. A line that
only mentions a crash does not (`_logs.lives`).

A stack trace alone is no crash: servers write one for each client that hung up. Those that a
process survived are counted and shown. In a log without marks nobody can tell, and all count.
"""

import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from datetime import datetime
from signal import SIGBUS, SIGFPE, SIGINT, SIGKILL, SIGSEGV, SIGTERM
from typing import Any, Final, NamedTuple

import msgspec

from labrys.checkers import kinds
from labrys.checkers._support.reads import reads_run
from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.run._logs.excuses import Excuses
from labrys.checkers.run._logs.last_words import ABORTS, reason_of_abort
from labrys.checkers.run._logs.lives import ASSERTION, MEMORY_ERROR, Life, LogReader, Survived
from labrys.checkers.run._logs.marks import ENDED as ENDED
from labrys.checkers.run._logs.marks import (
    OOM,
    OWN_FAULT,
    SET_UP,
    STOPPING,
    TIME_SKIP,
    End,
    read_end,
    simulated_time_ns,
)
from labrys.checkers.run._logs.marks import STARTED as STARTED
from labrys.checkers.run._logs.marks import without_time as without_time
from labrys.checkers.run._logs.own_patterns import Mask, searches
from labrys.checkers.run._logs.skim import found_in
from labrys.checkers.run._logs.traces import Entry
from labrys.checkers.text import counted
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict
from labrys.checkers.wording import shortened

_ALWAYS_BUGS: Final = (SIGSEGV, SIGBUS, SIGFPE)
"""No wrong setting and no missing peer is a reason to end so."""
_OF_UNCAUGHT_ERRORS: Final = (1, 2, 101)
"""With these codes Python and Java, Go, and Rust end after a stack trace."""
_STOPS: Final = (SIGKILL, SIGTERM, SIGINT)
_IN_SET_UP: Final = "the cluster had not yet become healthy"
_AFTER_UNKNOWN_CALLS: Final = "crashed_after_unknown_calls"
_LINE_CHARS_MAX: Final = 300
_TOLD_PER_NODE_MAX: Final = 10
_ERROR_LINES_MAX: Final = 20


class _Ending(NamedTuple):
    """What the output of a node says about the end of a process."""

    end: End | None = None
    is_explained: bool = False


@reads_run
class LogPatterns:
    """Checks the nodes' logs for crashes and failed assertions, which make the run invalid."""

    name = "logs"

    def __init__(
        self,
        crashes: Collection[str] = (),
        harmless: Collection[str] = (),
        *,
        must_survive_bad_disks: bool = False,
        harmless_exit_codes: Collection[int] = (),
        harmless_exit_logs: Collection[str] = (),
        _mask: Mask = str,
    ) -> None:
        """`crashes` and `harmless` are regular expressions for lines of a system's log.

        What one of `harmless` matches is no finding, whatever else does. On a disk that failed a
        database is right to crash; one that `must_survive_bad_disks` may only exit in order. It
        leaves on purpose with one of `harmless_exit_codes`, or soon after a line that one of
        `harmless_exit_logs` matches.
        """
        self._reader = LogReader(crashes, harmless, _mask)
        self._must_survive = must_survive_bad_disks
        self._exit_codes = frozenset(harmless_exit_codes)
        self._exit_logs = searches(harmless_exit_logs, _mask)

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        """Search the logs of `evidence`."""
        tally = _Tally(evidence._started_at)
        has_served = bool(history.operations)
        by_others = self._by_others(history, evidence)
        for node, lines in evidence.logs.items():
            excuses = Excuses(evidence.faults, node)
            is_marked = any(without_time(line).startswith(STARTED) for line in lines)
            own = self._of_node(node)
            in_files = own._lives_in_files(evidence._log_files.get(node, {}))
            endings: dict[int, _Ending] = {}
            for life in own._reader.lives(lines, is_marked=is_marked):
                beside = [
                    its for _, its in in_files if its.start_line and its.number == life.number
                ]
                bad_disk = own._bad_disk(life, excuses, _report_times(life, lines, evidence))
                explained = bad_disk or own._explained(life, beside, excuses, has_served=has_served)
                if explained is None and life.end is not None and not _is_always_bug(life):
                    explained = by_others(node, life)
                endings[life.number] = _Ending(life.end, bool(explained) and not bad_disk)
                is_found = tally.add(node, life, explained, on_bad_disk=bad_disk is not None)
                if is_found and not own._must_survive:  # raftkv has no such settings
                    tally.suggest(node, life, self._where_to_set(node), is_crash=explained is None)
            reports = []
            for path, life in in_files:
                tally.add_gaps(path, life)
                reports += [(path, *one) for one in own._unexcused(life, endings, excuses)]
            # A line that is also in the output has been judged there.
            repeated = found_in(lines, {report.text.strip() for _, report, _ in reports})
            for path, report, end in reports:
                if report.text.strip() not in repeated:
                    tally.add_from_file(node, path, report, end, self._where_to_set(node))
        for service, lines in evidence._service_logs.items():
            tally.add_service(service, lines)
        return tally.result()

    def _lives_in_files(self, files: Mapping[str, Sequence[str]]) -> list[tuple[str, Life]]:
        """Return what each process wrote to the `log_files`, after the path of the file."""
        return [
            (path, life)
            for path, lines in files.items()
            for life in self._reader.lives(lines, is_marked=True)
        ]

    def _unexcused(
        self, life: Life, endings: Mapping[int, _Ending], excuses: Excuses
    ) -> Iterator[tuple[Entry, End | None]]:
        """Yield the reports of a process in a file, each with the end that followed it, if any.

        The output says how the process ended, and so the same excuses apply to both.
        """
        end, is_explained = endings.get(life.number, _Ending()) if life.start_line else _Ending()
        if life.start_line is None:  # Earlier releases did not record which process wrote a line.
            on_bad_disk = excuses.had_bad_disk()
        else:
            life.end = end
            on_bad_disk = self._bad_disk(life, excuses, ()) is not None
        for report in life.reports:
            text, is_last = report.text.strip(), report in life.last_lines
            is_exit = (is_explained and is_last) or any(search(text) for search in self._exit_logs)
            is_excused = (is_exit and not _proves_bug(report)) or (
                on_bad_disk and not MEMORY_ERROR.search(text)
            )
            if not is_excused:
                yield report, end if is_last else None

    def _of_node(self, node: str) -> "LogPatterns":
        return self

    def _where_to_set(self, node: str) -> str:
        """Return the end of a hint about a setting, if the system's class is the wrong place."""
        return ""

    def _by_others(self, history: History, evidence: Evidence) -> Callable[[str, Life], str | None]:
        """Return a function that says why other nodes excuse the end of a process, if they do."""
        return lambda node, life: None

    def _bad_disk(self, life: Life, excuses: Excuses, reports_ns: Sequence[int]) -> str | None:
        """Return what was wrong with the disk, if that excuses all that this process did."""
        end = life.end or End()
        if self._must_survive and (life.reports or life.fatal or end.signal):
            return None
        # SIGBUS is excused: a mapped file reports the errors of its disk with it.
        if end.signal is SIGSEGV or any(MEMORY_ERROR.search(one.text) for one in life.reports):
            return None
        return excuses.bad_disk(life.number, end.age_ms, reports_ns)

    def _explained(
        self, life: Life, in_files: Sequence[Life], excuses: Excuses, *, has_served: bool
    ) -> str | None:
        """Return why the end of a process is no crash, if it has one."""
        end = life.end
        if end is None:
            return None
        has_trace = life.fatal or any(one.trace for one in life.reports if one in life.last_lines)
        is_uncaught = end.code in _OF_UNCAUGHT_ERRORS and has_trace
        if end.code in self._exit_codes and not is_uncaught:
            return "the system exits with this code on purpose"
        if _is_always_bug(life):
            return None
        last_lines = [one for log in (life, *in_files) for one in log.last_lines]
        if any(search(one.text) for search in self._exit_logs for one in last_lines):
            return "its log says that it exited on purpose"
        if life.fatal is not None and self._reader.is_harmless(life.fatal):
            return "its last error is declared harmless in the system's class"
        if SET_UP in end.during:
            return _IN_SET_UP
        # Many correct programs exit with 1 or with a stack trace, but none aborts or panics.
        if STOPPING in end.during and end.signal not in ABORTS and not life.reports:
            return f"a graceful stop ended it with {end.how}"
        if TIME_SKIP in end.during and not (life.reports or life.fatal):
            return "skipped time may have looked like a stall to its watchdog"
        if OOM in end.during and (end.signal is SIGKILL or excuses.had_oom_kills()):
            return "the oom fault made it run out of memory"
        own = [what.partition(":")[2] for what in end.during if what.startswith(OWN_FAULT)]
        if own and (end.code == 0 or end.signal in _STOPS):
            return f"the fault {own[0]} stopped it"
        if end.life is None and life.fatal is None and not life.reports:  # an earlier release
            if kind := excuses.ending_kind():
                return f"the fault {kind} may have ended it"
            return None if has_served else _IN_SET_UP
        return None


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


class _Tally:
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
        self._unflushed: list[str] = []
        self._mentions: dict[str, str] = {}
        """By node: a line that only mentions a crash."""
        self._services: dict[str, str] = {}
        """By compose service that is not a node: how it failed."""
        self._cures: dict[str, str] = {}
        """By setting: the hint that names it."""
        self._survived = _OfAllNodes()
        self._error_lines = _OfAllNodes()

    def add(self, node: str, life: Life, explained: str | None, *, on_bad_disk: bool) -> bool:
        """Count a life, and return whether it has a finding. `explained` excuses its end."""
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
        if explained is None or not (on_bad_disk or _is_about_end(life)):
            found = [*_findings(node, life, self._started_at, is_crash=explained is None)]
            since = life.unknown_call_line
            if found and since is not None and all(one.data["line"] > since for one in found):
                self._after_unknown_calls[node] = None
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

    def add_from_file(
        self, node: str, path: str, report: Entry, end: End | None, where: str
    ) -> None:
        """Count a report in one of the `log_files` of a node; `end` followed it."""
        if node in self._with_unknown_calls:
            self._after_unknown_calls[node] = None
            return
        self._counts[node] += 1
        finding = _dated(_finding(node, report, None, path), end, self._started_at)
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
        elif end.code is not None and end.signal in (None, *_STOPS) and not _is_always_bug(life):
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
            data[_AFTER_UNKNOWN_CALLS] = [*self._after_unknown_calls]
        if self._services:
            data["failed_services"] = self._services
        if self._mentions:
            data["mentions"] = self._mentions
        if self._gaps:
            data["gaps"] = self._gaps
        otherwise = Verdict.UNKNOWN if self._after_unknown_calls or self._gaps else Verdict.VALID
        is_incomplete = self._gaps and not self._after_unknown_calls
        return CheckResult(
            Verdict.INVALID if any(self._counts.values()) else otherwise,
            self._summary(survived),
            hint=self._hint(),
            findings=tuple(one for told in self._findings.values() for one in told),
            data=data,
            cause=Cause.INCOMPLETE if is_incomplete else Cause.UNSUPPORTED,
        )

    def _summary(self, survived: Sequence[Mapping[str, Any]]) -> str:
        bad = [node for node, count in self._counts.items() if count]
        total = sum(self._counts.values())
        summary = (
            f"crashes or failed assertions in the logs of {', '.join(bad)}: {total}"
            if total
            else f"no crash in {counted(len(self._counts), 'log')}"
        )
        if self._after_unknown_calls:
            nodes = ", ".join(self._after_unknown_calls)
            crashed = f"{nodes} crashed after a system call that the simulation does not support"
            summary = f"{summary}; {crashed}" if total else crashed
        for log, why in self._gaps.items():
            missing = f"lines may be missing in {log}: {why}"
            summary = missing if summary.startswith("no crash") else f"{summary}; {missing}"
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
                "compressed"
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


def _report_times(life: Life, lines: Sequence[str], evidence: Evidence) -> list[int]:
    """Return when a process reported crashes. Only the simulation dates every line reliably."""
    if not life.reports or life.start_line is None:
        return []
    numbers = [life.start_line, *(one.line for one in life.reports)]
    start, *times = (simulated_time_ns(lines[n - 1], evidence._started_at) for n in numbers)
    return [] if start is None else [time for time in times if time is not None]


def _is_always_bug(life: Life) -> bool:
    signal = life.end and life.end.signal
    return signal in _ALWAYS_BUGS or any(map(_proves_bug, life.reports))


def _proves_bug(report: Entry) -> bool:
    return bool(ASSERTION.search(report.text) or MEMORY_ERROR.search(report.text))


def _gist(finding: Finding) -> str:
    data = finding.data
    return re.sub(r"\d+", "", data.get("abort_reason") or data.get("last_words") or data["text"])


def _is_about_end(life: Life) -> bool:
    """Whether all reports of a crash belong to the end of the process itself."""
    return all(one in life.last_lines and not _proves_bug(one) for one in life.reports)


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
    head, newline, rest = finding.message.partition("\n")
    message = f"{head} It exited at {ended_ns / 1e9:.2f} s.{newline}{rest}"
    return msgspec.structs.replace(
        finding, message=message, data={**finding.data, "ended_ns": ended_ns}
    )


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
