"""A child process that is talked to in lines, and that does not outlive labrys.

It runs in the process group of a guard: a shell that waits for the end of a pipe from labrys, and
then kills the group. So the program and its children end also if labrys is killed. There are no
threads here: standard error is read while an answer is awaited.
"""

import math
import os
import select
import signal
import subprocess
import threading
import time
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from subprocess import DEVNULL, PIPE
from typing import Final

_GUARD: Final = ("/bin/sh", "-c", "read _; kill -9 0")
_CHUNK_BYTES: Final = 1 << 16
_LINE_BYTES_MAX: Final = 64 << 20
"""More output without a line's end is taken for a line."""
_LAST_LINES: Final = 3
_EXIT_S: Final = 0.1
"""How long a process that has closed its output is awaited, for its exit code."""


class LineProcess:
    """One run of a program. `end` may be called from any thread, the rest from one at a time."""

    def __init__(self, argv: Sequence[str], folder: Path, log: Callable[[list[str]], None]) -> None:
        """Start it in `folder`; `log` gets the lines of its standard error. Raises OSError."""
        self._log = log
        self._lock = threading.Lock()
        """Held while the pipes are used."""
        self._killing = threading.Lock()
        """Taken for good: once the guard is reaped, its number may be that of another group."""
        self._unsent = self._unlogged = b""
        self._received = bytearray()
        self._last_lines: deque[str] = deque(maxlen=_LAST_LINES)
        start = partial(subprocess.Popen, bufsize=0, stdin=PIPE)
        with ExitStack() as started:
            self._guard = started.enter_context(
                start(_GUARD, stdout=DEVNULL, stderr=DEVNULL, process_group=0)
            )
            self._program = started.enter_context(
                start(argv, stdout=PIPE, stderr=PIPE, cwd=folder, process_group=self._guard.pid)
            )
            self._started = started.pop_all()
        streams = self._program.stdin, self._program.stdout, self._program.stderr
        self._in, self._out, self._errors = (each.fileno() for each in streams if each)
        for each in (self._in, self._errors):
            os.set_blocking(each, False)
        self._open = {self._out, self._errors}

    def write(self, line: bytes) -> None:
        """Add a line to what `read` passes on while it waits."""
        self._unsent += line + b"\n"

    def read(self, timeout_s: float) -> bytes | None:
        """Return the next line, or None after the timeout. Raises EOFError if none can come."""
        until_s = time.monotonic() + timeout_s
        with self._lock:
            searched, is_last_look = 0, False
            while self._received.find(b"\n", searched) < 0 and searched < _LINE_BYTES_MAX:
                if self._out not in self._open:
                    with suppress(subprocess.TimeoutExpired):
                        self._program.wait(_EXIT_S)
                    raise EOFError(_in_words(self._program.returncode))
                if is_last_look:
                    return None
                searched, left_s = len(self._received), until_s - time.monotonic()
                is_last_look = left_s <= 0
                self._transfer(max(left_s, 0))
            line, _, self._received = self._received.partition(b"\n")
            return bytes(line)

    def end(self) -> None:
        """Kill it with its children, and log the rest of its standard error."""
        if self._killing.acquire(blocking=False):
            with suppress(ProcessLookupError):
                os.killpg(self._guard.pid, signal.SIGKILL)
            self._program.kill()  # it may have left the group
        with self._lock:
            if self._errors in self._open:
                self._take_errors()
            if self._unlogged:
                self._note(b"\n")
            self._open.clear()
            self._started.close()

    @property
    def last_lines(self) -> Sequence[str]:
        """The end of its standard error, without indented lines such as those of a stack."""
        return tuple(self._last_lines)

    def _transfer(self, timeout_s: float) -> None:
        self._send()
        poll = select.poll()
        for each in sorted(self._open):
            poll.register(each, select.POLLIN)
        if self._unsent:
            poll.register(self._in, select.POLLOUT)
        ready = dict(poll.poll(math.ceil(timeout_s * 1000)))
        if self._errors in ready:
            self._take_errors()
        if self._out in ready:
            self._received += self._take(self._out)

    def _send(self) -> None:
        try:
            if self._unsent:
                self._unsent = self._unsent[os.write(self._in, self._unsent) :]
        except BlockingIOError:
            pass  # until it has read some
        except BrokenPipeError:
            self._unsent = b""  # its output ends too, or it is silent

    def _take(self, stream: int) -> bytes:
        if not (data := os.read(stream, _CHUNK_BYTES)):
            self._open.remove(stream)
        return data

    def _take_errors(self) -> None:
        with suppress(BlockingIOError):
            self._note(self._take(self._errors))

    def _note(self, data: bytes) -> None:
        *whole, self._unlogged = (self._unlogged + data).split(b"\n")
        if len(self._unlogged) >= _CHUNK_BYTES:
            whole, self._unlogged = [*whole, self._unlogged], b""
        if lines := [line.decode(errors="replace").rstrip() for line in whole]:
            self._last_lines += (line for line in lines if line[:1].strip())
            self._log(lines)


def _in_words(code: int | None) -> str:
    if code is None:
        return "closed its standard output"
    return f"ended with exit code {code}" if code >= 0 else f"ended by signal {-code}"
