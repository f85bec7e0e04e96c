"""Finds the program's own line below the line of a log that reports a crash.

Besides the traces of `traces` it reads what runtimes print when they give up: the fatal errors and
races of Go, Python's `faulthandler`, sanitizers, and the JVM.
"""

import re
from collections.abc import Callable, Iterator, Sequence
from itertools import dropwhile, pairwise, takewhile
from typing import Final

from labrys.checkers.logs import frames
from labrys.checkers.logs.frames import Frame, Owner
from labrys.checkers.logs.marks import without_time
from labrys.checkers.logs.traces import entries
from labrys.checkers.run.facts.notes import Note

_LINES_MAX: Final = 400
"""How many lines are looked at."""
_BEFORE_STACK_MAX: Final = 12
_CHARS_MAX: Final = 300
_GO: Final = re.compile(r"^fatal error: |^WARNING: DATA RACE|^SIG[A-Z]+: ")
_GO_STACK: Final = re.compile(r"^goroutine [1-9]|^(Read|Write) at ")
"""Goroutine 0 is the runtime's own."""
_JVM_FRAME: Final = "# Problematic frame:"

NO_STACK: Final = Note(
    "The log has no stack trace. To locate such a crash, build C or C++ with -g "
    "-fsanitize=address, or start Python with -X faulthandler"
)


def report_in(log: Sequence[str], line: int) -> list[str]:
    """Return what the same process logged from the line with this number on."""
    lines = map(without_time, log[line - 1 : line - 1 + _LINES_MAX])
    return [*takewhile(lambda text: not text.startswith("labrys: "), lines)]


def own_line(report: Sequence[str]) -> Note | None:
    """Return where the crash happened that the first of these lines reports, if they say it."""
    frame = _frame(report) if report else None
    if frame is None:
        return None
    where = frame.in_words()[:_CHARS_MAX]
    if frame.owner is Owner.PROGRAM:
        return Note(f"The program's own line: {where}")
    if frame.owner is Owner.LIBRARY:
        return Note(f"The innermost line outside the standard library: {where}")
    hint = "; RUST_BACKTRACE=1 and debug symbols add them" if ".rs:" in frame.place else ""
    return Note(
        f"The stack trace has no frame in the program's own code{hint}. The innermost frame: "
        f"{where}"
    )


def _frame(report: Sequence[str]) -> Frame | None:
    first = report[0]
    if (trace := next(entries(report)).trace) is not None:
        return trace.frame
    if first.startswith("Fatal Python error"):
        # With one thread, or if it is not one of Python's, none is called the current one.
        current = [*dropwhile(lambda line: not line.startswith("Current thread"), report)]
        return frames.chosen([*_first_stack(current or report, frames.of_python)])
    if _GO.match(first):
        stack = takewhile(str.strip, dropwhile(lambda line: not _GO_STACK.match(line), report))
        files = ((call, frames.GO_FILE.match(line)) for call, line in pairwise(stack))
        return frames.of_go([(call, file[1], file[2]) for call, file in files if file])
    for line, below in pairwise(report[:_BEFORE_STACK_MAX]):
        if line.startswith(_JVM_FRAME):
            return Frame(" ".join(below.split()[2:]), Owner.LIBRARY)
    return frames.chosen([*_first_stack(report, frames.of_native)])


def _first_stack(lines: Sequence[str], read: Callable[[str], Frame | None]) -> Iterator[Frame]:
    """Yield the frames from the first one, if it is near, up to an empty line."""
    for start, line in enumerate(lines[:_BEFORE_STACK_MAX]):
        if read(line) is not None:
            yield from filter(None, map(read, takewhile(str.strip, lines[start:])))
            return
