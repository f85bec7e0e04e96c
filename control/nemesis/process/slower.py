"""Slows a process down on a node: stops and continues it many times a second.

This file is uploaded to the node and run there, so it uses only the standard library.

    python3 slower.py PID_FILE SHARE PERIOD_MS STATS

The process group, and children that left the group, may run for SHARE of each period. The process
is looked up again each time, since it may have been killed and restarted. If another fault paused
it (PID_FILE.held exists), it stays stopped. On SIGTERM the process is left running, and STATS has
how often it was stopped and how much of one core it used.
"""

import contextlib
import glob
import json
import os
import signal
import sys
import threading
import time

_TICK_S = 1 / os.sysconf("SC_CLK_TCK")


class Slower:
    """The process that is slowed down, and its statistics."""

    def __init__(self, pid_file: str) -> None:
        self._pid_file = pid_file
        self._born = ""
        self._ticks = 0
        self.stops = 0
        self.used_s = 0.0
        """CPU time that it used meanwhile."""

    def look(self) -> int | None:
        """Return the pid if the process is alive, and update its CPU time."""
        try:
            with open(self._pid_file) as file:
                pid, born = file.read().split()
            with open(f"/proc/{pid}/stat") as file:
                # proc(5): the name, field 2, may itself hold spaces and brackets; fields 14 to 17
                # are its CPU time and that of its dead children, 22 is the start time.
                fields = file.read().rpartition(")")[2].split()
        except (OSError, ValueError):
            return None
        if fields[19] != born or fields[0] in "ZX":
            return None
        ticks = sum(map(int, fields[11:15])) + sum(map(_ticks, _descendants(int(pid))))
        if born == self._born:
            self.used_s += max(0, ticks - self._ticks) * _TICK_S
        self._born, self._ticks = born, ticks
        return int(pid)

    def stop(self) -> None:
        """Stop the process if it is alive."""
        pid = self.look()
        if pid is not None and _signal(pid, signal.SIGSTOP):
            self.stops += 1

    def go_on(self) -> None:
        """Continue the process, unless another fault paused it."""
        pid = self.look()
        if pid is None or os.path.exists(f"{self._pid_file}.held"):
            return
        _signal(pid, signal.SIGCONT)
        if os.path.exists(f"{self._pid_file}.held"):
            _signal(pid, signal.SIGSTOP)  # it was paused in between


def main(argv: list[str]) -> None:
    """Slow the process down until SIGTERM."""
    pid_file, share, period_ms, stats = argv
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    period_s = float(period_ms) / 1e3
    run_s = float(share) * period_s
    slower = Slower(pid_file)
    slower.look()
    began = time.monotonic()
    _write(stats, slower, began)
    try:
        with open(f"{pid_file}.slowed", "w"):
            pass
        while not stopping.is_set():
            slower.stop()
            stopping.wait(period_s - run_s)
            slower.go_on()
            stopping.wait(run_s)
    finally:
        slower.go_on()
        _write(stats, slower, began)


def _signal(pid: int, number: int) -> bool:
    try:
        if number == signal.SIGSTOP:  # First, so that it makes no more children.
            os.killpg(pid, number)
        for child in _descendants(pid):
            with contextlib.suppress(ProcessLookupError):
                os.kill(child, number)
        os.killpg(pid, number)
    except ProcessLookupError:
        return False
    return True


def _descendants(pid: int) -> list[int]:
    """Return the pids of all descendants of a process."""
    found, parents = [], [pid]
    while parents:
        children = []
        for parent in parents:
            for path in glob.iglob(f"/proc/{parent}/task/*/children"):
                with contextlib.suppress(OSError), open(path) as file:
                    children += [int(child) for child in file.read().split()]
        found += children
        parents = children
    return found


def _ticks(pid: int) -> int:
    """Return the CPU time that a process used, 0 if it is gone."""
    try:
        with open(f"/proc/{pid}/stat") as file:
            return sum(map(int, file.read().rpartition(")")[2].split()[11:15]))
    except OSError:
        return 0


def _write(path: str, slower: Slower, began: float) -> None:
    used = slower.used_s / max(time.monotonic() - began, 1e-9)
    with open(f"{path}.new", "w") as file:
        json.dump({"stops": slower.stops, "used_share": round(used, 3)}, file)
    os.rename(f"{path}.new", path)


if __name__ == "__main__":
    main(sys.argv[1:])
