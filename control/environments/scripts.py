"""Runs shell scripts, with separate output and a time limit, locally or as a server on a pipe.

netns calls `run_script` locally. docker and ssh send this file to each node and keep it running
there as a long-lived shell (`serve`), because a new exec per script costs 56 ms. So it uses only
the standard library, and all environments treat output, background processes and scripts that do
not end in the same way. The server also notes when the lines of a log arrive.
"""

import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import IO, NamedTuple

_LOOK_EVERY_S = 0.01
_PIECE_BYTES = 1 << 16


class Ended(NamedTuple):
    """How a script ended."""

    code: int | None
    """The exit code (negative: ended by that signal); None if it ran into its time limit."""
    out: str
    err: str


def run_script(
    script: str, timeout_s: float, within: Sequence[str] = (), variables: Mapping[str, str] = {}
) -> Ended:
    """Run `script` with /bin/sh, after the command `within`, and return how it ended.

    Its environment has only PATH and `variables`.

    Output goes to memory files, not pipes: a background process that still has them open cannot
    keep the script from ending, nor write into a later script's output. At the time limit the
    process group is killed; processes that left it by setsid stay.
    """
    with _memory_file() as out, _memory_file() as err:
        shell = subprocess.Popen(
            [*within, "/bin/sh", "-c", script],
            stdin=subprocess.DEVNULL,
            stdout=out,
            stderr=err,
            env={**variables, "PATH": search_path()},
            start_new_session=True,
        )
        in_time = _ended_within(shell.pid, timeout_s)
        if not in_time:
            os.killpg(shell.pid, signal.SIGKILL)
        code = shell.wait()
        return Ended(code if in_time else None, _content(out), _content(err))


def search_path() -> str:
    """Return PATH with the sbin directories, which an ordinary user's PATH often lacks."""
    return os.environ.get("PATH", os.defpath) + ":/usr/local/sbin:/usr/sbin:/sbin"


class LineWatch:
    """Notes in the background when files gain lines."""

    def __init__(self) -> None:
        self._read: dict[str, tuple[int, int]] = {}
        """By path: the bytes and the lines so far."""
        self._news: dict[str, list[tuple[float, int]]] = {}
        self._lock = threading.Lock()
        self._ended = threading.Event()

    def news(self, path: str) -> list[tuple[float, int]]:
        """Return how many seconds ago a file had how many lines, since the last call for it."""
        with self._lock:
            if not self._read:
                threading.Thread(target=self._run, name="line-watch", daemon=True).start()
            self._read.setdefault(path, (0, 0))
            self._look(path)
            return [(time.monotonic() - at, lines) for at, lines in self._news.pop(path, ())]

    def end(self) -> None:
        """Stop looking."""
        self._ended.set()

    def _run(self) -> None:
        while not self._ended.wait(_LOOK_EVERY_S):
            with self._lock:
                for path in self._read:
                    self._look(path)

    def _look(self, path: str) -> None:
        size, before = self._read[path]
        with suppress(OSError):  # It does not exist yet.
            if os.stat(path).st_size > size:
                at, lines = time.monotonic(), before
                with open(path, "rb") as file:
                    file.seek(size)
                    while piece := file.read(_PIECE_BYTES):
                        lines += piece.count(b"\n")
                    self._read[path] = file.tell(), lines
                if lines > before:
                    self._news.setdefault(path, []).append((at, lines))


def serve() -> None:
    """Answer requests on standard input, one JSON line each.

    [script, timeout_s] is answered with an `Ended`, and a path with its `LineWatch.news`.
    """
    watch = LineWatch()
    for request in map(json.loads, sys.stdin):
        if isinstance(request, str):
            print(json.dumps(watch.news(request)), flush=True)
        else:
            print(json.dumps(run_script(request[0], request[1], (), os.environ)), flush=True)


def _ended_within(pid: int, timeout_s: float) -> bool:
    """Wait for a child to end, without the polling that Popen.wait does when given a time-out."""

    def wait() -> None:
        # After the time limit the child is killed, and perhaps reaped before this thread sees it.
        with suppress(ChildProcessError):
            os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)

    # A thread and not os.pidfd_open, which Pythons that were built for old systems lack.
    waiter = threading.Thread(target=wait, daemon=True)
    waiter.start()
    waiter.join(timeout_s)
    return not waiter.is_alive()


def _memory_file() -> IO[bytes]:
    if hasattr(os, "memfd_create"):
        return open(os.memfd_create("labrys"), "w+b")
    return tempfile.TemporaryFile()


def _content(file: IO[bytes]) -> str:
    file.seek(0)
    return file.read().decode(errors="replace")


if __name__ == "__main__":
    serve()
