"""Finds the stack traces of Python, Go, Rust and Java in a log: the error, and where it arose.

The place is the innermost line of the program itself, or else of a library. Threads may write at
the same time, so a trace ends at the first line that does not fit, and takes no other line along.
"""

import re
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final, NamedTuple

_AHEAD_MAX: Final = 8
"""How many other lines may stand between two parts of a trace."""

_TRACEBACK: Final = "Traceback (most recent call last)"
_PYTHON_MARGIN: Final = re.compile(r"^ *[|+] ?")
"""Of a group of exceptions."""
_PYTHON_FRAME: Final = re.compile(r'File "(.+)", line (\d+)')
_PYTHON_ERROR: Final = re.compile(r"[A-Za-z_][\w.<>]*(: .*|:)?$")
_PYTHON_CHAIN: Final = ("During handling of the above exception", "The above exception was the")
_PYTHON_LIBRARY: Final = re.compile(r"/lib(64)?/python\d|/(site|dist)-packages/|^<frozen ")

_GO_PANIC: Final = re.compile(
    r"\bpanic(?: serving \S+| recovered)?:(?: |$)(.*)|\b[Rr]ecovered from (?:a )?panic:? ?(.*)"
)
_GO_STACK: Final = re.compile(r"\bgoroutine \d+ .*\[running.*\]:$")
_GO_FRAME: Final = re.compile(r"\s+(\S+\.(?:go|s)):(\d+)")
_GO_TIME: Final = re.compile(r"^[\d/]{10} [\d:.]+ ")
_GO_RUNTIME: Final = "runtime/panic.go"

_RUST_PANIC: Final = re.compile(r"\bpanicked at (?:'(.*)', )?(\S+?:\d+)?(?::\d+)?(:$)?")

_JAVA_NAME: Final = re.compile(r"(?<![\w$.])[\w$.]*(?:Exception|Error|Throwable)[\w$]*(?:: .*)?$")
_JAVA_FRAME: Final = re.compile(r"\s+at (?:\S*/)?([\w$.<>]+)\(([^()]*)\)")
_JAVA_CAUSE: Final = "Caused by: "
_JAVA_LIBRARY: Final = ("java.", "javax.", "jdk.", "sun.", "com.sun.", "kotlin.", "scala.")


class Trace(NamedTuple):
    """An error with its stack."""

    error: str
    place: str | None
    """FILE:LINE."""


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


def _place(frames: Sequence[tuple[str, bool]]) -> str | None:
    """Choose among places, the innermost first, each with whether it is in a library."""
    own = (place for place, is_library in frames if not is_library)
    return next(own, frames[0][0] if frames else None)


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
        trace = _one_traceback(line, log) if _TRACEBACK in line else Trace(line, trace.place)
    return trace


def _one_traceback(first: str, log: _Log) -> Trace:
    in_group = _PYTHON_MARGIN.match(first) is not None
    indent = 0 if in_group else len(first) - len(first.lstrip())
    frames: list[tuple[str, bool]] = []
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
        if frame := _PYTHON_FRAME.search(line):
            frames.append((f"{frame[1]}:{frame[2]}", bool(_PYTHON_LIBRARY.search(frame[1]))))
    return Trace(error, _place(frames[::-1]))


def _go(first: str, log: _Log) -> Trace:
    found = _GO_PANIC.search(first)
    assert found is not None, first
    error = f"panic: {(found[1] or found[2] or log.peek() or '').strip()}"
    before = log.distance(_GO_STACK.search)
    if before is None:
        return Trace(error, None)
    log.take(before + 1)
    return Trace(error, _go_place(_go_files(log)))


def _go_stack(first: str, log: _Log) -> Trace | None:
    """A stack shows a panic also if the program has told of it in words of its own."""
    said = _GO_TIME.sub("", log.before).strip()
    files = _go_files(log)
    is_panic = any(call.startswith("panic(") for call, _, _ in files)
    return Trace(f"panic: {said}", _go_place(files)) if is_panic else None


def _go_files(log: _Log) -> list[tuple[str, str, str]]:
    """Take the calls of a stack: function, file and line."""
    files: list[tuple[str, str, str]] = []
    while frame := _GO_FRAME.match(log.peek(1) or ""):  # below the name of its function
        files.append((log.peek() or "", frame[1], frame[2]))
        log.take(2)
    return files


def _go_place(files: Sequence[tuple[str, str, str]]) -> str | None:
    # The calls above the panic are those that handle it.
    root = None
    for position, (_, file, _) in reversed([*enumerate(files)]):
        if file.endswith(_GO_RUNTIME):
            root, files = file.removesuffix(_GO_RUNTIME) or "runtime/", files[position + 1 :]
            break
    frames = [
        (f"{file}:{line}", "/pkg/mod/" in file or (root is not None and file.startswith(root)))
        for _, file, line in files
    ]
    return _place(frames)


def _rust(first: str, log: _Log) -> Trace:
    found = _RUST_PANIC.search(first)
    assert found is not None, first
    message, place, goes_on = found.groups()
    if goes_on and log.peek() is not None:
        message = log.take()
    return Trace(f"panic: {message.strip()}" if message else "panic", place)


def _java(first: str, log: _Log) -> Trace | None:
    """The innermost cause counts."""
    name = _JAVA_NAME.search(first) if log.distance(_JAVA_FRAME.match) is not None else None
    if name is None:
        return None
    log.take(log.distance(_JAVA_FRAME.match) or 0)
    error = name[0]
    frames: list[tuple[str, bool]] = []
    outer: list[tuple[str, bool]] = []
    while (line := log.peek()) is not None and line.startswith((" ", "\t", _JAVA_CAUSE)):
        log.take()
        if line.startswith(_JAVA_CAUSE):
            frames, outer = [], [*frames, *outer]
            if "AssertionError" not in error:
                error = line.removeprefix(_JAVA_CAUSE)
        elif (frame := _JAVA_FRAME.match(line)) and ":" in frame[2]:
            frames.append((frame[2], frame[1].startswith(_JAVA_LIBRARY)))
    return Trace(error.strip(), _place([*frames, *outer]))
