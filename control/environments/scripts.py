"""Runs shell scripts, with separate output and a time limit, locally or as a server on a pipe.

netns calls `run_script` locally. docker and ssh send this file to each node and keep it running
there as a long-lived shell (`serve`), because a new exec per script costs 56 ms. So it uses only
the standard library, and all environments treat output, background processes and scripts that do
not end in the same way.
"""

import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import IO, NamedTuple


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


def serve() -> None:
    """Answer requests on standard input, one JSON line each: [script, timeout_s] -> Ended."""
    for line in sys.stdin:
        script, timeout_s = json.loads(line)
        print(json.dumps(run_script(script, timeout_s, (), os.environ)), flush=True)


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
