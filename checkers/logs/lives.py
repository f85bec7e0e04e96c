"""Reads the log of a node life by life: what each process said, and how it ended.

Some lines prove a bug wherever they appear, because a thread or a child process can die while the
node keeps running. Others only use the words of a crash, such as `panic: false` in a list of
settings, or "a handler for SIGSEGV is installed". A process that keeps running has not crashed, so
such a mention counts only if a Go stack follows it, or if the process ends soon afterwards.
"""

import re
from collections import deque
from collections.abc import Collection, Iterable, Iterator
from itertools import compress, count
from signal import SIGABRT
from typing import Final

from labrys.checkers.logs.marks import (
    ENDED,
    GAP,
    LEFT_OUT,
    OF_CLIENTS,
    STARTED,
    UNFLUSHED,
    UNKNOWN_CALL,
    End,
    has_times,
    life_in,
    read_end,
    without_time,
)
from labrys.checkers.logs.own_patterns import Mask, searches
from labrys.checkers.logs.skim import batches, places_with
from labrys.checkers.logs.traces import TRACE_WORDS, Dull, Entry, Trace, skimmed

ASSERTION: Final = re.compile(
    r"\bAssertionError(:|\(|$)|(?<!SAML )(?<!type )\bassert(ion)? (`.*[`'] )?"
    r"(failed|violated)\b(?! (validation|verification|to)\b)",
    re.IGNORECASE,
)
"""A SAML assertion and a type assertion in Go are not checks of the program itself."""
MEMORY_ERROR: Final = re.compile(
    r"(?i:\bsegmentation fault\b)|\bSIGSEGV\b|\bsignal 11\b|\bnil pointer dereference\b"
    r"|\bERROR: AddressSanitizer: "
)
"""Matches the reports of a crash that no fault excuses."""
_GO_GIVES_UP: Final = ("panic: ", "fatal error: ")
"""A program that recovers from a panic usually logs it after other words."""
_GO_STACK: Final = re.compile(r"goroutine \d+ .*\[.*\]:$|runtime stack:$")
_GO_EXIT_CODE: Final = 2
_MENTION: Final = re.compile(r"^panic: |^fatal error: |\b[Ss]egmentation fault\b|\bSIGSEGV\b")
_BY_SEGFAULT: Final = (
    r"(\W|\d|\b(a|the|on|with|by|from|due to|after|pid|signals?|exit|status|code|error|fatal"
    r"|unexpected|\w+ly)\b){1,24}?(SIGSEGV|segmentation fault)\b(?! handl)"
)
"""Completes a verb such as "killed". Any other word in between changes what the line is about."""
_OWN_SEGFAULT: Final = re.compile(
    rf"\b(received|caught|got|fatal)\b{_BY_SEGFAULT}|^SIGSEGV: |\bSIGSEGV \((0xb|11)\)",
    re.IGNORECASE,
)
"""Matches what a process says about itself, which is a crash only if the process then ends."""
_CRASHES: Final = (
    ASSERTION,
    re.compile(r"^Fatal Python error: |^panic: runtime error: "),
    # Shells, and the runtimes of Go and Java.
    re.compile(r"(^|\d |: )Segmentation fault( \(core dumped\)|  |\s*$)"),
    re.compile(r"^SIGSEGV: segmentation violation|^\[signal SIGSEGV|\bSIGSEGV \(0xb\) at pc="),
    re.compile(r"=== REDIS BUG REPORT START"),
    # PostgreSQL. Signal 9 comes from outside: from the rig, or for the lack of memory.
    re.compile(r"\bPANIC:  |\bwas terminated by signal (?!9\b)"),
    # A child, as its parent tells: SIGILL, SIGABRT, SIGBUS, SIGFPE, SIGSEGV.
    re.compile(r"\b(exited|died|killed|crashed) (on|with|by|from) signal (4|6|7|8|11)\b"),
    re.compile(
        rf"\b(exited|died|killed|crashed|terminated|was sent|signal(?=:))\b{_BY_SEGFAULT}",
        re.IGNORECASE,
    ),
    # Sanitizers, and Go's race detector.
    re.compile(r":\d+:\d+: runtime error: |\b(ERROR|WARNING): \w+Sanitizer: |^WARNING: DATA RACE"),
)
_CONDITION: Final = re.compile(r"\b(if|when|whenever|unless|in case)\b[^,;:(]*$", re.IGNORECASE)
"""Matches the start of a clause that describes what could happen, rather than what did."""
_SIGNS: Final = re.compile("assert|panic|fatal|segmentation|sig|bug report|runtime|sanitizer|race")
"""Each crash and each mention contains one of these, which are much quicker to look for."""
_ERROR_LINE: Final = re.compile(
    r"\b(ERROR|FATAL|CRITICAL|SEVERE)\b|\[(error|ERR)\]|^(error: |E\d{4} )"
    r'|level"?[=:] ?"?(error|fatal)\b'
)
"""The levels of the usual loggers. They stand near the beginning of a line."""
_NOTABLE_WORDS: Final = (
    *(word for word in TRACE_WORDS if word != "panic"),
    *("labrys: ", "ERR", "CRITICAL", "SEVERE", "[error]", "error: ", "runtime stack:"),
    *("BUG REPORT", "Sanitizer: ", "DATA RACE"),
)
_NOTABLE_IN_ANY_CASE: Final = ("assert", "panic", "fatal", "segmentation", "sigsegv", "signal")
_NOTABLE_PATTERNS: Final = (re.compile(r"E\d{4} "), re.compile(r'level"?[=:] ?"?error'))
"""A line without any of these matches none of the patterns above, and is only skimmed."""
_LEVEL_WITHIN_CHARS: Final = 120
_OF_SDK: Final = '"antithesis_assert"'
"""Such a line says itself whether it holds, whatever its message is; see `properties`."""
_LAST_LINES: Final = 50
"""How much a process may log between the reason of its end and that end."""
_REPORTS_MAX: Final = 10
_GROUPS_MAX: Final = 1000
_NUMBERS: Final = re.compile(r"0x[0-9a-f]+|\d+")


def group_of(error: str, place: str | None) -> tuple[str, str | None]:
    """Return what errors of one group have in common: their type and place, or their words."""
    return error.partition(":")[0] if place else _NUMBERS.sub("", error), place


class Survived:
    """Errors, in groups: of the same type at the same place, or with the same words."""

    def __init__(self) -> None:
        self.groups: dict[tuple[str, str | None], tuple[Trace, int]] = {}
        """The first of each group, and their number."""

    def add(self, trace: Trace, count: int = 1) -> tuple[str, str | None]:
        """Count an error; return the key of its group."""
        key = group_of(trace.error, trace.place)
        if key not in self.groups and len(self.groups) >= _GROUPS_MAX:
            key, trace = ("", None), Trace("other errors", None)
        first, before = self.groups.get(key, (trace, 0))
        self.groups[key] = (first, before + count)
        return key


class Life:
    """What the log says of one process."""

    def __init__(self, number: int) -> None:
        self.number = number
        self.start_line: int | None = None
        self.end: End | None = None
        """None: labrys ended it, or it still runs."""
        self.end_line = 0
        self.is_last = False
        self.reports: list[Entry] = []
        """The first lines that report a crash or a failed assertion."""
        self.report_count = 0
        self.mention: Entry | None = None
        """The last line that only uses the words of a crash."""
        self.fatal: Entry | None = None
        """The trace that it ended over."""
        self.survived = Survived()
        self.error_lines = Survived()
        """The lines at the level of errors, but for those that a trace or its end follows."""
        self.last_error_line: Entry | None = None
        """The latest one, of which that is not known yet."""
        self.last_lines: deque[Entry] = deque(maxlen=_LAST_LINES)
        self.unknown_call_line: int | None = None
        """Where it first made a system call that the simulation does not have."""
        self.is_unflushed = False
        """Whether a file of assertions is not whole; these follow the last life."""
        self.gaps: list[str] = []
        """Why parts of the log could not be read."""
        self.left_out: list[str] = []
        """Why compressed files were not unpacked."""
        self.mark_lines: list[int] = []
        """The numbers of the lines that labrys has added."""


class LogReader:
    """Knows what is a crash in the log of a system, and what is harmless."""

    def __init__(
        self, crashes: Collection[str], harmless: Collection[str], mask: Mask = str
    ) -> None:
        self._crashes = searches(crashes, mask)
        self._harmless = searches(harmless, mask)

    def is_harmless(self, entry: Entry) -> bool:
        """Whether the system says so."""
        return any(search(entry.text.strip()) for search in self._harmless)

    def lives(self, lines: Iterable[str], *, is_marked: bool) -> Iterator[Life]:
        """Yield the lives of a log; unless it `is_marked` at starts, each trace is a crash."""
        life, starts = Life(1), 0
        last: Entry | None = None
        plain = ([*map(without_time, one)] if has_times(one) else one for one in batches(lines))
        for entry in skimmed(plain, self._notable):
            is_start = isinstance(entry, Entry) and entry.text.startswith(STARTED)
            starts += is_start
            # Without marks of starts, the next life begins after an end.
            if (is_start and starts > 1) or (life.end is not None and not is_marked):
                yield self._closed(life, last, is_marked=is_marked)
                life, last = Life(life.number + 1), None
            if isinstance(entry, Dull):
                life.last_lines.extend(entry.last(_LAST_LINES) if life.end is None else ())
                continue
            if entry.text.startswith((STARTED, ENDED, GAP, LEFT_OUT, UNKNOWN_CALL)):
                life.mark_lines.append(entry.line)
            if is_start:
                life.start_line = entry.line
                life.number = life_in(entry.text) or life.number
            elif entry.text.startswith(GAP):
                life.gaps.append(entry.text.removeprefix(GAP))
            elif entry.text.startswith(LEFT_OUT):
                life.left_out.append(entry.text.removeprefix(LEFT_OUT))
            elif entry.text.startswith(ENDED):
                life.end, life.end_line = read_end(entry.text), entry.line
                life.number = life.end.life or life.number
            elif entry.text.startswith(UNFLUSHED):
                life.is_unflushed = True
            elif entry.text.startswith(UNKNOWN_CALL):
                if not entry.text.rstrip().endswith(OF_CLIENTS):
                    life.unknown_call_line = life.unknown_call_line or entry.line
            elif entry.text:
                if life.end is None:
                    life.last_lines.append(entry)
                is_report = self._is_report(entry) or (entry.trace is not None and not is_marked)
                if is_report or (not is_marked and entry.text.startswith(_GO_GIVES_UP)):
                    self._report(life, entry)
                elif self._is_mention(entry):
                    life.mention = entry
                elif entry.trace is None and _GO_STACK.match(entry.text):
                    self._confirm_go_crash(life)
                self._note_error_line(life, entry, is_report=is_report)
                # Without a stack such a mention is not even an error that the process survived.
                if entry.trace is not None and (entry is not life.mention or entry.trace.frame):
                    self._survive(life, last)
                    last = None if is_report else entry
        life.is_last = True
        yield self._closed(life, last, is_marked=is_marked)

    def _notable(self, batch: list[str]) -> set[int]:
        places = places_with(batch, _NOTABLE_WORDS, _NOTABLE_IN_ANY_CASE, _NOTABLE_PATTERNS)
        for search in self._crashes:
            places.update(compress(count(), map(search, map(str.strip, batch))))
        return places

    def _is_report(self, entry: Entry) -> bool:
        text = entry.text.strip()
        if entry.trace and not entry.trace.is_unconfirmed and text.startswith(_GO_GIVES_UP):
            return True
        if _OF_SDK in text:
            return False
        found = (crash.search(text) for crash in _CRASHES) if _SIGNS.search(text.lower()) else ()
        return any(search(text) for search in self._crashes) or any(
            not _is_hypothetical(match) for match in found if match
        )

    def _is_mention(self, entry: Entry) -> bool:
        text = entry.text.strip()
        is_found = _SIGNS.search(text.lower()) and _MENTION.search(text)
        return bool(is_found) and _OF_SDK not in text and not self.is_harmless(entry)

    def _confirm_go_crash(self, life: Life) -> None:
        """Count the last mention as a crash, if it is recent and begins as Go's reports do."""
        mention = life.mention
        if mention and mention in life.last_lines and mention.text.startswith(_GO_GIVES_UP):
            self._report(life, mention)
            life.mention = None

    def _report(self, life: Life, entry: Entry) -> None:
        if not self.is_harmless(entry):
            life.report_count += 1
            if len(life.reports) < _REPORTS_MAX:
                life.reports.append(entry)

    def _survive(self, life: Life, entry: Entry | None) -> None:
        if entry is not None and entry.trace is not None and not self.is_harmless(entry):
            life.survived.add(entry.trace)

    def _note_error_line(self, life: Life, entry: Entry, *, is_report: bool) -> None:
        last = life.last_error_line
        if entry.trace is not None and last is not None and last.line + 1 == entry.line:
            life.last_error_line = None
        elif entry.trace is None and _ERROR_LINE.search(entry.text, 0, _LEVEL_WITHIN_CHARS):
            _survive_error_line(life)
            life.last_error_line = None if is_report or self.is_harmless(entry) else entry

    def _closed(self, life: Life, last: Entry | None, *, is_marked: bool) -> Life:
        """Decide whether the process ended over its `last` trace, or over its last mention."""
        end, mention = life.end, life.mention
        may_have_ended = not is_marked or (end is not None and mention in life.last_lines)
        if mention and may_have_ended and _OWN_SEGFAULT.search(mention.text.strip()):
            self._report(life, mention)
            life.mention = None
        if end and (end.code in (None, _GO_EXIT_CODE) or end.signal is SIGABRT):
            last = None if last is life.mention else last
            self._confirm_go_crash(life)
        if end and end.code != 0 and end.signal in (None, SIGABRT) and last in life.last_lines:
            life.fatal = last
        else:
            self._survive(life, last)
        if end is None or life.last_error_line not in life.last_lines:
            _survive_error_line(life)
        return life


def _is_hypothetical(match: re.Match[str]) -> bool:
    """Whether a line says what happens if a process is killed, without reporting that one was."""
    is_about_signal = "SIG" in match[0] or "signal" in match[0]
    return is_about_signal and _CONDITION.search(match.string, 0, match.start()) is not None


def _survive_error_line(life: Life) -> None:
    if life.last_error_line is not None:
        life.error_lines.add(Trace(life.last_error_line.text.strip(), None))
