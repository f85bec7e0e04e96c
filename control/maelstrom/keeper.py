"""Ends all processes of a run when labrys says so, or has died: keeper.py PID FOLDER NAME=VALUE.

They are those that have this variable, and their descendants. It uses only the standard library.
"""

import os
import select
import shutil
import signal
import sys
import time
from contextlib import suppress

_LOOKS_S = 0.2
_STARTS_S = 0.05
"""A process that labrys was starting when it died gets the variable a moment later."""


def _processes(variable: bytes) -> set[int]:
    marked, parents = set(), {}
    for pid in map(int, filter(str.isdecimal, os.listdir("/proc"))):
        with suppress(OSError):  # it has ended, or is of another user
            with open(f"/proc/{pid}/stat", "rb") as stat:
                state, parent = stat.read().rpartition(b")")[2].split()[:2]
            if state not in b"ZX":
                parents[pid] = int(parent)
                with open(f"/proc/{pid}/environ", "rb") as environ:
                    if variable in environ.read().split(b"\0"):
                        marked.add(pid)
    while more := {pid for pid, parent in parents.items() if parent in marked} - marked:
        marked |= more
    return marked


def _send(pids: set[int], number: int) -> None:
    for pid in pids:
        with suppress(OSError):
            os.kill(pid, number)


def _end_all(variable: bytes) -> None:
    # All are stopped first: the child of a killed process would be nobody's descendant any more.
    stopped: set[int] = set()
    while more := _processes(variable) - stopped:
        _send(more, signal.SIGSTOP)
        stopped |= more
    _send(stopped, signal.SIGKILL)


def _main(labrys: str, folder: str, variable: str) -> None:
    while os.getppid() == int(labrys) and not select.select([0], [], [], _LOOKS_S)[0]:
        pass
    _end_all(os.fsencode(variable))
    time.sleep(_STARTS_S)
    _end_all(os.fsencode(variable))
    if os.getppid() != int(labrys):
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    _main(*sys.argv[1:])
