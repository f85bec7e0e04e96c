"""The logs checker: a node that crashes or fails an assertion has found a bug by itself.

labrys marks in the log where each process started, and how it ended if labrys did not end it
(`checkers.logs.marks`). Such an end is a crash unless something explains it. Lines that report a
crash or a failed assertion count as well: they may be of a child, whose end labrys does not see. A
line that only mentions a crash does not (`checkers.logs.lives`).

A stack trace alone is no crash: servers write one for each client that hung up. Those that a
process survived are counted and shown. In a log without marks nobody can tell, and all count.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from signal import SIGSEGV
from typing import Final, NamedTuple

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.logs.dating import OUTPUT, DatedLog, Written
from labrys.checkers.logs.excuses import Excuses
from labrys.checkers.logs.lives import MEMORY_ERROR, Life, LogReader
from labrys.checkers.logs.marks import (
    OWN_FAULT,
    STARTED,
    End,
    without_time,
)
from labrys.checkers.logs.own_patterns import Mask, searches
from labrys.checkers.logs.skim import found_in
from labrys.checkers.logs.tally import InFile, Tally, is_always_bug, proves_bug
from labrys.checkers.logs.traces import Entry
from labrys.checkers.support.reads import reads_run
from labrys.checkers.verdict import CheckResult

_OF_UNCAUGHT_ERRORS: Final = (1, 2, 101)
"""With these codes Python and Java, Go, and Rust end after a stack trace."""


class _Ending(NamedTuple):
    """What the output of a node says about the end of a process."""

    end: End | None = None
    at_ns: int | None = None
    is_explained: bool = False
    is_declared: bool = False
    """Whether the system's class explains it, so that no fault has to."""

    def excuses(self, life: Life, report: Entry, written: Written, faults: Excuses) -> bool:
        """Whether a report belongs to this end, and the end is not a crash."""
        if self.end is None or not self.is_explained:
            return False
        if report not in life.last_lines or proves_bug(report):
            return False
        return self.is_declared or not faults.is_before_cause(written, self.end, self.at_ns)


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
        mask: Mask = str,
    ) -> None:
        """`crashes` and `harmless` are regular expressions for lines of a system's log.

        What one of `harmless` matches is no finding, whatever else does. On a disk that failed a
        database is right to crash; one that `must_survive_bad_disks` may only exit in order. It
        leaves on purpose with one of `harmless_exit_codes`, or soon after a line that one of
        `harmless_exit_logs` matches.
        """
        self.reader = LogReader(crashes, harmless, mask)
        self._must_survive = must_survive_bad_disks
        self._exit_codes = frozenset(harmless_exit_codes)
        self._exit_logs = searches(harmless_exit_logs, mask)

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        """Search the logs of `evidence`."""
        started_at = evidence.started_at
        tally = Tally(started_at)
        has_served = bool(history.operations)
        by_others = self._by_others(history, evidence)
        for node, lines in evidence.logs.items():
            excuses, output = Excuses(evidence.faults, node), DatedLog(OUTPUT, lines, started_at)
            is_marked = any(without_time(line).startswith(STARTED) for line in lines)
            own, files = self.of_node(node), evidence.log_files.get(node, {})
            in_files = own._lives_in_files(files)
            endings: dict[int, _Ending] = {}
            for life in own.reader.lives(lines, is_marked=is_marked):
                beside = [
                    its for _, its in in_files if its.start_line and its.number == life.number
                ]
                written, ended_ns = output.reports(life), output.end_ns(life)
                bad_disk = own._bad_disk(life, excuses, written)
                declared = own._declared(life, beside)
                reason = declared or excuses.for_end(life, has_served=has_served)
                if not (bad_disk or reason) and life.end is not None and not is_always_bug(life):
                    reason = by_others(node, life)
                ending = _Ending(life.end, ended_ns, bool(reason) and not bad_disk, bool(declared))
                endings[life.number] = ending
                explained = bad_disk or reason
                doubt = own._unconfirmed(life, excuses, written, None if reason else ended_ns)
                is_found = tally.add(
                    node,
                    life,
                    explained,
                    on_bad_disk=bad_disk is not None,
                    is_about_end=all(
                        ending.excuses(life, report, when, excuses)
                        for report, when in zip(life.reports, written, strict=True)
                    ),
                    unconfirmed=doubt,
                )
                if is_found and not own._must_survive:  # raftkv has no such settings
                    tally.suggest(node, life, self._where_to_set(node), is_crash=explained is None)
            reports = []
            for path, life in in_files:
                tally.add_gaps(path, life)
                log = DatedLog(path.removeprefix(f"nodes/{node}/"), files[path], started_at)
                reports += [(path, one) for one in own._unexcused(life, log, endings, excuses)]
            # A line that is also in the output has been judged there.
            repeated = found_in(lines, {report.entry.text.strip() for _, report in reports})
            for path, report in reports:
                if report.entry.text.strip() not in repeated:
                    tally.add_from_file(node, path, report, self._where_to_set(node))
        for service, lines in evidence.service_logs.items():
            tally.add_service(service, lines)
        return tally.result()

    def _lives_in_files(self, files: Mapping[str, Sequence[str]]) -> list[tuple[str, Life]]:
        """Return what each process wrote to the `log_files`, after the path of the file."""
        return [
            (path, life)
            for path, lines in files.items()
            for life in self.reader.lives(lines, is_marked=True)
        ]

    def _unexcused(
        self, life: Life, log: DatedLog, endings: Mapping[int, _Ending], excuses: Excuses
    ) -> Iterator[InFile]:
        """Yield the reports of a process in a file that nothing excuses.

        The output says how the process ended, and so the same excuses apply to both.
        """
        ending = endings.get(life.number, _Ending()) if life.start_line else _Ending()
        life.end = ending.end
        for report, written in zip(life.reports, log.reports(life), strict=True):
            text = report.text.strip()
            if life.start_line is None:  # It is unknown which process wrote the line.
                on_bad_disk = excuses.had_bad_disk() and not MEMORY_ERROR.search(text)
            else:
                on_bad_disk = self._bad_disk(life, excuses, [written]) is not None
            is_exit = any(search(text) for search in self._exit_logs) and not proves_bug(report)
            if not (on_bad_disk or is_exit or ending.excuses(life, report, written, excuses)):
                end = ending.end if report in life.last_lines else None
                yield InFile(report, end, self._unconfirmed(life, excuses, [written], None))

    def of_node(self, node: str) -> "LogPatterns":
        return self

    def _where_to_set(self, node: str) -> str:
        """Return the end of a hint about a setting, if the system's class is the wrong place."""
        return ""

    def _by_others(self, history: History, evidence: Evidence) -> Callable[[str, Life], str | None]:
        """Return a function that says why other nodes excuse the end of a process, if they do."""
        return lambda node, life: None

    def _bad_disk(self, life: Life, excuses: Excuses, reports: Sequence[Written]) -> str | None:
        """Return what was wrong with the disk, if that excuses these reports and the end."""
        if not self._is_excusable(life):
            return None
        return excuses.bad_disk(life.number, (life.end or End()).age_ms, reports)

    def _unconfirmed(
        self, life: Life, excuses: Excuses, reports: Sequence[Written], ended_ns: int | None
    ) -> str | None:
        """Return the kind of a fault that would excuse a crash if it had been confirmed."""
        can_matter = (life.end or reports) and self._is_excusable(life)
        return excuses.unconfirmed(reports, ended_ns) if can_matter else None

    def _is_excusable(self, life: Life) -> bool:
        """Whether a correct process may behave like this one when its disk fails."""
        signal = life.end and life.end.signal
        if self._must_survive and (life.reports or life.fatal or signal):
            return False
        # SIGBUS is excused: a mapped file reports the errors of its disk with it.
        has_memory_error = any(MEMORY_ERROR.search(one.text) for one in life.reports)
        return signal is not SIGSEGV and not has_memory_error

    def _declared(self, life: Life, in_files: Sequence[Life]) -> str | None:
        """Return how the system's class explains the end of a process, if it does."""
        end = life.end
        if end is None:
            return None
        has_trace = life.fatal or any(one.trace for one in life.reports if one in life.last_lines)
        is_uncaught = end.code in _OF_UNCAUGHT_ERRORS and has_trace
        if end.code in self._exit_codes and not is_uncaught:
            return "the system exits with this code on purpose"
        if is_always_bug(life):
            return None
        last_lines = [one for log in (life, *in_files) for one in log.last_lines]
        if any(search(one.text) for search in self._exit_logs for one in last_lines):
            return "its log says that it exited on purpose"
        if life.fatal is not None and self.reader.is_harmless(life.fatal):
            return "its last error is declared harmless in the system's class"
        is_leaving = f"{OWN_FAULT}:membership" in end.during and not life.reports
        if is_leaving and any(map(self.reader.is_harmless, life.last_lines)):
            return "it was being removed, and its last words are declared harmless"
        return None
