"""The logs checker: a node that crashes or fails an assertion has found a bug by itself.

A traceback in a log is no crash: servers write one for each client that hung up. It counts if the
process ended over it, which the rig writes into the log (`ENDED`, and `STARTED` at each start), or
if it is of a failed assertion. In a log without such lines nobody can tell, and all of them count.

A process that served once, but had ended by itself when the run was over, counts without any word.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final

from labrys.checkers import kinds
from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.text import counted
from labrys.checkers.verdict import CheckResult, Finding, Verdict

STARTED: Final = "labrys: starts the process"
ENDED: Final = "labrys: the process had ended by itself"
"""Lines that the rig adds to the log of a process."""

_TRACEBACK: Final = re.compile(r"Traceback \(most recent call last\)")
_ASSERTION: Final = re.compile(
    r"\bAssertionError\b|\bassert(ion)? (failed|violated)\b", re.IGNORECASE
)
_CRASHES: Final = (
    _ASSERTION,
    re.compile(r"\bpanic: |\bpanicked at "),
    re.compile(r"^fatal error: |^Fatal Python error: |\bSegmentation fault\b|\bSIGSEGV\b"),
    re.compile(r"=== REDIS BUG REPORT START"),
    # PostgreSQL. Signal 9 comes from outside: from the rig, or for the lack of memory.
    re.compile(r"\bPANIC:  |\bwas terminated by signal (?!9\b)"),
)
_TIME: Final = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z ")
_BREAKS_DISKS: Final = frozenset({"disk", "corrupt"})
"""Faults after which a database may be right to give up."""
_LINE_CHARS_MAX: Final = 300
_TOLD_PER_NODE_MAX: Final = 10


def without_time(line: str) -> str:
    """Return a line as its program wrote it: the simulation puts the time before it."""
    time = _TIME.match(line)
    return line if time is None else line[time.end() :]


class LogPatterns:
    """Looks for crashes and failed assertions in the nodes' logs; any is invalid."""

    name = "logs"

    def __init__(
        self,
        crashes: Collection[str] = (),
        harmless: Collection[str] = (),
        *,
        must_survive_bad_disks: bool = False,
    ) -> None:
        """`crashes` and `harmless` are regular expressions for lines of a system's log.

        What one of `harmless` matches is no finding, whatever else does. On a disk that failed a
        database is right to crash, unless it `must_survive_bad_disks`.
        """
        self._crashes = (*_CRASHES, *map(re.compile, crashes))
        self._harmless = tuple(map(re.compile, harmless))
        self._must_survive = must_survive_bad_disks

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        """Search the logs of `evidence`."""
        counts: dict[str, int] = {}
        findings: list[Finding] = []
        excused: list[str] = []
        broken = frozenset() if self._must_survive else _with_broken_disks(evidence)
        for node, lines in evidence.logs.items():
            found = sorted(self._suspicious(lines))
            if not found and history.operations and (end := _final_end(lines)):
                found = [(end, ENDED.removeprefix("labrys: "))]
            if found and node in broken:
                excused.append(node)
                found = []
            counts[node] = len(found)
            for number, text in found[:_TOLD_PER_NODE_MAX]:
                shown = text[:_LINE_CHARS_MAX]
                is_assertion = _ASSERTION.search(shown) is not None
                what = "Failed assertion in" if is_assertion else "Crash of"
                findings.append(
                    Finding(
                        f"{what} {node}: {shown} (log line {number}).",
                        data={"node": node, "line": number, "text": shown},
                        kind=kinds.ASSERTION if is_assertion else kinds.CRASH,
                    )
                )
        total = sum(counts.values())
        bad = [node for node, count in counts.items() if count]
        summary = (
            f"crashes or failed assertions in the logs of {', '.join(bad)}: {total}"
            if total
            else f"no crash in {counted(len(counts), 'log')}"
        )
        if excused:
            summary += f"; {', '.join(excused)} crashed after the disk had failed, as it may"
        return CheckResult(
            Verdict.INVALID if total else Verdict.VALID,
            summary,
            findings=tuple(findings),
            data={"nodes": counts, **({"crashed_on_bad_disks": excused} if excused else {})},
        )

    def _suspicious(self, lines: Sequence[str]) -> Iterator[tuple[int, str]]:
        """Yield (line number from 1, text); a traceback is one, with the error it ends in."""
        is_marked = any(without_time(line).startswith(STARTED) for line in lines)
        for place, line, deadly in _pieces(map(without_time, lines), is_marked):
            if any(pattern.search(line) for pattern in self._harmless):
                continue
            if deadly or any(crash.search(line) for crash in self._crashes):
                yield place + 1, line


def _final_end(lines: Sequence[str]) -> int | None:
    """Return the number of the line which says that the last process ended by itself, if it did.

    The lines of other files may follow it, such as assertions.
    """
    end = None
    for number, line in enumerate(lines, 1):
        if "labrys: " in line and (mark := without_time(line)).startswith((STARTED, ENDED)):
            end = number if mark.startswith(ENDED) else None
    return end


def _with_broken_disks(evidence: Evidence) -> frozenset[str]:
    """The nodes whose disks were seen to fail."""
    bit = {event.id for event in evidence.faults if event.bit}
    return frozenset(
        node
        for event in evidence.faults
        if event.id in bit and event.kind in _BREAKS_DISKS
        for node in event.targets
    )


def _pieces(lines: Iterable[str], is_marked: bool) -> Iterator[tuple[int, str, bool | None]]:
    """Yield place and text of each line, with a whole traceback as one.

    The last value says of a traceback whether the process ended over it, and is None for others.
    Nobody can tell unless the log `is_marked` where processes started and ended.
    """
    last: tuple[int, str] | None = None
    numbered = enumerate(lines)
    for place, line in numbered:
        if line.startswith((STARTED, ENDED)):
            if last is not None:
                yield *last, line.startswith(ENDED)
            last = None
        elif _TRACEBACK.search(line):
            text = f"{line.strip()} ... {_error_of(line, numbered)}"
            if is_marked:
                if last is not None:
                    yield *last, False
                last = (place, text)
            else:
                yield place, text, True
        else:
            yield place, line.strip(), None
    if last is not None:
        yield *last, False


def _error_of(traceback: str, numbered: Iterator[tuple[int, str]]) -> str:
    """Return the line with the error that a traceback ends in, up to which it takes the lines."""
    indent = len(traceback) - len(traceback.lstrip())
    for _, line in numbered:
        if line.strip() and len(line) - len(line.lstrip()) <= indent:
            return line.strip()
    return "(the log ends here)"
