"""Runs a build that cannot outlive labrys.

A forked keeper stands between the two. It is told when labrys ends, even by SIGKILL, and it adopts
the orphans of the build, so it also finds those that have left their process group.
"""

import os
import signal
import subprocess
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

from labrys.control.base.forking import Child, PipeEnd, children, kill_tree, prctl, ready_children
from labrys.control.base.interruption import Interruption

_POLL_S: Final = 0.1
_GRACE_S: Final = 1.0
"""How long a build may take to end after SIGTERM."""
_PR_SET_CHILD_SUBREAPER: Final = 36


def run_build(command: str, folder: Path, log: Path, interruption: Interruption) -> int:
    """Run a shell command until it ends or is interrupted, and return its exit code."""
    keeper = Child(partial(_keep, command, folder, log), when_orphaned=signal.SIGTERM)
    try:
        while not (ready_children([keeper], _POLL_S) or interruption.count):
            pass
    finally:
        keeper.interrupt()
        code = keeper.join()
    return code


def _keep(command: str, folder: Path, log: Path, pipe: PipeEnd, interruption: Interruption) -> None:
    os.setsid()  # A SIGKILL for the whole group of labrys must spare the keeper.
    prctl(_PR_SET_CHILD_SUBREAPER, 1)
    with log.open("wb") as output:
        build = subprocess.Popen(
            command, shell=True, cwd=folder, stdin=subprocess.DEVNULL,
            stdout=output, stderr=subprocess.STDOUT, start_new_session=True,
        )  # fmt: skip
    while not _ends_within(build, _POLL_S):
        if interruption.count:
            _end(build)
    raise SystemExit(build.returncode if build.returncode >= 0 else 128 - build.returncode)


def _end(build: "subprocess.Popen[bytes]") -> None:
    os.killpg(build.pid, signal.SIGTERM)
    if not _ends_within(build, _GRACE_S):
        os.killpg(build.pid, signal.SIGKILL)
        build.wait()
    killed: set[int] = set()
    while orphans := {*children(os.getpid())} - killed:
        for orphan in orphans:
            kill_tree(orphan)
        killed |= orphans


def _ends_within(build: "subprocess.Popen[bytes]", seconds: float) -> bool:
    with suppress(subprocess.TimeoutExpired):
        build.wait(seconds)
    return build.returncode is not None
