"""Finds the stack traces of Python, Go, Rust and Java in a log: the error, and where it arose.

The place is the innermost line of the program itself, or else of a library; see `frames`. Threads
may write at the same time, so a trace ends at the first line that does not fit, and takes no other
line along.
"""

import re
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from typing import Final, NamedTuple

from labrys.checkers.run._logs import frames as _frames
from labrys.checkers.run._logs.frames import Frame, Owner

_AHEAD_MAX: Final = 8
"""How many other lines may stand between two parts of a trace."""

_TRACEBACK: Final = "Traceback (most recent call last)"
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


def entries(lines: Iterable[str]) -> Iterator[Entry]:
    """Yield the lines of a log, each trace as one."""
    log = _Log(lines)
    while (line := log.take()) is not None:
        number = log.number
        read = _reader(line)
        trace = None if read is None else read(line, log)
        text = line.rstrip()
        if trace is not None and trace.error.removeprefix("panic: ") not in text:
            text = f"{text} ... {trace.error}"
        yield Entry(number, text, trace)


class _Log:
    """Lines, with a look at the next ones."""

    def __init__(self, lines: Iterable[str]) -> None:
        self._lines = iter(lines)
        self._ahead: deque[str] = deque()
        self.number = 0
        """Of the line that was taken last."""
        self.before = ""
        """The line before that one."""
        self._last = ""

    def take(self, count: int = 1) -> str | None:
        """Return the last of so many lines; None at the end."""
        line = None
        for _ in range(count):
            line = self._ahead.popleft() if self._ahead else next(self._lines, None)
            self.before, self._last = self._last, line or ""
        self.number += count
        return line

    def peek(self, skipped: int = 0) -> str | None:
        """Return a later line of the same process, if there is one."""
        while len(self._ahead) <= skipped and (line := next(self._lines, None)) is not None:
            self._ahead.append(line)
        lines = [*self._ahead][: skipped + 1]
        is_there = len(lines) > skipped and not any(line.startswith("labrys: ") for line in lines)
        return lines[-1] if is_there else None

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
