"""Finds the stack traces of Python, Go, Rust and Java in a log: the error, and where it arose.

The place is the innermost line of the program itself, or else of a library; see `frames`. Threads
may write at the same time, so a trace ends at the first line that does not fit, and takes no other
line along.
"""

import re
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from itertools import islice
from typing import Final, NamedTuple

from labrys.checkers.logs import frames as _frames
from labrys.checkers.logs.frames import Frame, Owner
from labrys.checkers.logs.skim import batches

_AHEAD_MAX: Final = 8
"""How many other lines may stand between two parts of a trace."""

_TRACEBACK: Final = "Traceback (most recent call last)"
TRACE_WORDS: Final = (_TRACEBACK, "goroutine ", "panic", "Exception", "Error", "Throwable")
"""The first line of each trace contains one of these."""
_PYTHON_MARGIN: Final = re.compile(r"^ *[|+] ?")
"""Of a group of exceptions."""
_PYTHON_ERROR: Final = re.compile(r"[A-Za-z_][\w.<>]*(: .*|:)?$")
_PYTHON_CHAIN: Final = ("During handling of the above exception", "The above exception was the")

_GO_PANIC: Final = re.compile(
    r"\bpanic(?: serving \S+| recovered)?:(?: |$)(.*)|\b[Rr]ecovered from (?:a )?panic:? ?(.*)"
)
_GO_STACK: Final = re.compile(r"\bgoroutine \d+ .*\[running.*\]:$")
_GO_TIME: Final = re.compile(r"^[\d/]{10} [\d:.]+ ")

_RUST_PANIC: Final = re.compile(r"\bpanicked at (?:'(.*)', )?(\S+?:\d+)?(?::\d+)?(:$)?")
_RUST_STACK: Final = "stack backtrace:"
_RUST_CALL: Final = re.compile(r" +\d+: +(?:0x[0-9a-f]+ - )?(.*)")
_RUST_FILE: Final = re.compile(r" +at (\S+?:\d+)(?::\d+)?$")

_JAVA_NAME: Final = re.compile(r"(?<![\w$.])[\w$.]*(?:Exception|Error|Throwable)[\w$]*(?:: .*)?$")
_JAVA_FRAME: Final = re.compile(r"\s+at (?:\S*/)?([\w$.<>]+)\(([^()]*)\)")
_JAVA_CAUSE: Final = "Caused by: "
_JAVA_LIBRARY: Final = ("java.", "javax.", "jdk.", "sun.", "com.sun.", "kotlin.", "scala.")


class Trace(NamedTuple):
    """An error with its stack."""

    error: str
    frame: Frame | None
    is_unconfirmed: bool = False
    """Whether it is a Go panic without the stack that the runtime prints when it gives up."""

    @property
    def place(self) -> str | None:
        """FILE:LINE."""
        return None if self.frame is None else self.frame.place


class Entry(NamedTuple):
    """A line of a log, or a whole trace."""

    line: int
    """Where it begins, from 1."""
    text: str
    trace: Trace | None = None


class Dull(NamedTuple):
    """Consecutive lines that need no closer look."""

    line: int
    """The number of the first."""
    texts: Sequence[str]

    def last(self, count: int) -> list[Entry]:
        """Return the last lines that are not empty."""
        numbered = zip(
            range(self.line + len(self.texts) - 1, 0, -1),
            map(str.rstrip, reversed(self.texts)),
            strict=False,
        )
        return [*islice((Entry(line, text) for line, text in numbered if text), count)][::-1]


def entries(lines: Iterable[str]) -> Iterator[Entry]:
    """Yield the lines of a log, each trace as one."""
    log = _Log(batches(lines))
    while (line := log.take()) is not None:
        yield _entry(line, log)


def skimmed(
    log_batches: Iterable[list[str]], notable: Callable[[list[str]], Collection[int]]
) -> Iterator[Entry | Dull]:
    """Yield the entries that begin at notable lines, and all other lines in bulk.

    `notable` returns their indexes in a batch, which must include the lines with `TRACE_WORDS`.
    """
    log = _Log(log_batches, notable)
    while True:
        if texts := log.take_dull():
            yield Dull(log.number - len(texts) + 1, texts)
        elif (line := log.take()) is not None:
            yield _entry(line, log)
        else:
            return


def _entry(line: str, log: "_Log") -> Entry:
    number = log.number
    read = _reader(line)
    trace = None if read is None else read(line, log)
    text = line.rstrip()
    if trace is not None and trace.error.removeprefix("panic: ") not in text:
        text = f"{text} ... {trace.error}"
    return Entry(number, text, trace)


class _Log:
    """Lines, with a look at the next ones."""

    def __init__(
        self,
        log_batches: Iterable[list[str]],
        notable: Callable[[list[str]], Collection[int]] = lambda batch: (),
    ) -> None:
        self._batches = iter(log_batches)
        self._find_notable = notable
        self._lines: list[str] = []
        self._place = 0
        """The index in `_lines` of the next line."""
        self._notable: deque[int] = deque()
        """How many lines of the log precede each notable line that has been loaded."""
        self.number = 0
        """Of the line that was taken last."""
        self.before = ""
        """The line before that one."""
        self._last = ""

    def take(self, count: int = 1) -> str | None:
        """Return the last of so many lines; None at the end."""
        line = None
        for _ in range(count):
            line = self._lines[self._place] if self._has(1) else None
            self._place += line is not None
            self.before, self._last = self._last, line or ""
        self.number += count
        return line

    def take_dull(self) -> list[str]:
        """Return the lines before the next notable one, or some of them."""
        self._has(1)
        while self._notable and self._notable[0] < self.number:
            self._notable.popleft()
        count = self._notable[0] - self.number if self._notable else len(self._lines)
        if dull := self._lines[self._place : self._place + count]:
            self._place += len(dull)
            self.number += len(dull)
            self._last = dull[-1]
        return dull

    def peek(self, skipped: int = 0) -> str | None:
        """Return a later line of the same process, if there is one."""
        if not self._has(skipped + 1):
            return None
        lines = self._lines[self._place : self._place + skipped + 1]
        return None if any(line.startswith("labrys: ") for line in lines) else lines[-1]

    def _has(self, count: int) -> bool:
        """Load this many further lines, and return whether the log has them."""
        while (left := len(self._lines) - self._place) < count:
            if (batch := next(self._batches, None)) is None:
                return False
            self._notable.extend(
                self.number + left + at for at in sorted(self._find_notable(batch))
            )
            self._lines, self._place = self._lines[self._place :] + batch, 0
        return True

    def distance(self, fits: Callable[[str], object]) -> int | None:
        """Return how many lines come before one that fits, if it is near and of the same trace."""
        for skipped in range(_AHEAD_MAX):
            line = self.peek(skipped)
            if line is not None and fits(line):
                return skipped
            if line is None or _reader(line) is not None:
                break
        return None


def _reader(line: str) -> "Callable[[str, _Log], Trace | None] | None":
    """Return what reads the trace that may begin with this line."""
    if _TRACEBACK in line:
        return _python
    if "goroutine " in line and _GO_STACK.search(line):
        return _go_stack
    if "panic" in line:
        if _RUST_PANIC.search(line):
            return _rust
        if _GO_PANIC.search(line):
            return _go
    return _java if "Exception" in line or "Error" in line or "Throwable" in line else None


def _python(first: str, log: _Log) -> Trace:
    """Of exceptions that caused each other, the last one counts, or a failed assertion."""
    trace = _one_traceback(first, log)
    while (
        not trace.error.startswith("AssertionError")
        and log.peek() == ""
        and (log.peek(1) or "").startswith(_PYTHON_CHAIN)
        and log.peek(3) is not None
    ):
        line = log.take(4) or ""  # an exception that C code raised has no traceback
        trace = _one_traceback(line, log) if _TRACEBACK in line else Trace(line, trace.frame)
    return trace


def _one_traceback(first: str, log: _Log) -> Trace:
    in_group = _PYTHON_MARGIN.match(first) is not None
    indent = 0 if in_group else len(first) - len(first.lstrip())
    frames: list[Frame] = []
    is_below_frame = False
    error = "(the log ends here)"
    while (line := log.peek()) is not None:
        line = _PYTHON_MARGIN.sub("", line) if in_group else line
        is_outside = bool(line[indent : indent + 1].strip())
        if is_outside and (_TRACEBACK in line or not _PYTHON_ERROR.match(line[indent:])):
            error = "(other lines interrupt it)"
            break
        log.take()
        if is_outside:
            error = line.strip()
            break
        if frame := _frames.of_python(line):
            frames.append(frame)
        elif is_below_frame:
            frames[-1] = frames[-1]._replace(source=line.strip())
        is_below_frame = frame is not None
    return Trace(error, _frames.chosen(frames[::-1]))


def _go(first: str, log: _Log) -> Trace:
    found = _GO_PANIC.search(first)
    assert found is not None, first
    error = f"panic: {(found[1] or found[2] or log.peek() or '').strip()}"
    before = log.distance(_GO_STACK.search)
    if before is None:
        return Trace(error, None, is_unconfirmed=True)
    log.take(before + 1)
    files = _go_files(log)
    is_recovered = any(call.startswith("runtime/debug.Stack(") for call, _, _ in files)
    return Trace(error, _frames.of_go(files), is_unconfirmed=is_recovered)


def _go_stack(first: str, log: _Log) -> Trace | None:
    """A stack shows a panic also if the program has told of it in words of its own."""
    said = _GO_TIME.sub("", log.before).strip()
    files = _go_files(log)
    is_panic = any(call.startswith("panic(") for call, _, _ in files)
    return Trace(f"panic: {said}", _frames.of_go(files)) if is_panic else None


def _go_files(log: _Log) -> list[tuple[str, str, str]]:
    """Take the calls of a stack: function, file and line."""
    files: list[tuple[str, str, str]] = []
    while frame := _frames.GO_FILE.match(log.peek(1) or ""):  # below the name of its function
        files.append((log.peek() or "", frame[1], frame[2]))
        log.take(2)
    return files


def _rust(first: str, log: _Log) -> Trace:
    found = _RUST_PANIC.search(first)
    assert found is not None, first
    message, place, goes_on = found.groups()
    if goes_on and log.peek() is not None:
        message = log.take()
    error = f"panic: {message.strip()}" if message else "panic"
    frames = [_frames.of_rust(place)] if place else []
    return Trace(error, _frames.chosen([*frames, *_rust_stack(log)]))


def _rust_stack(log: _Log) -> Iterator[Frame]:
    """Take the stack that follows with RUST_BACKTRACE; a file stands below its function."""
    if log.peek() != _RUST_STACK:
        return
    log.take()
    function = ""
    while (line := log.peek()) is not None:
        if call := _RUST_CALL.match(line):
            function = call[1]
        elif file := _RUST_FILE.match(line):
            yield _frames.of_rust(file[1], function)
        else:
            return
        log.take()


def _java(first: str, log: _Log) -> Trace | None:
    """The innermost cause counts."""
    name = _JAVA_NAME.search(first) if log.distance(_JAVA_FRAME.match) is not None else None
    if name is None:
        return None
    log.take(log.distance(_JAVA_FRAME.match) or 0)
    error = name[0]
    frames: list[Frame] = []
    outer: list[Frame] = []
    while (line := log.peek()) is not None and line.startswith((" ", "\t", _JAVA_CAUSE)):
        log.take()
        if line.startswith(_JAVA_CAUSE):
            frames, outer = [], [*frames, *outer]
            if "AssertionError" not in error:
                error = line.removeprefix(_JAVA_CAUSE)
        elif (frame := _JAVA_FRAME.match(line)) and ":" in frame[2]:
            owner = Owner.LANGUAGE if frame[1].startswith(_JAVA_LIBRARY) else Owner.PROGRAM
            frames.append(Frame(frame[2], owner, frame[1]))
    return Trace(error.strip(), _frames.chosen([*frames, *outer]))
