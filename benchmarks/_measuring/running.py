"""Runs commands for a budget of CPU time, which includes all processes that they start."""

import json
import os
import re
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path
from typing import Any, Final, NamedTuple, TypeVar

from benchmarks.native import open_counter

STOPPING: Final = threading.Event()
"""Once this is set, the hunts of all threads end."""

_POLL_S: Final = 0.1
_STOP_S: Final = 60
"""How long a hunt may take to clean up."""
_ANNOUNCED: Final = re.compile(r"^seed \d+  INVALID  ", re.MULTILINE)

_Item = TypeVar("_Item")
_Result = TypeVar("_Result")


class Ended(NamedTuple):
    in_time: str
    """What the command had printed when it ended, or when it was told to."""
    cpu_s: float
    """Until then."""
    was_stopped: bool
    printed: str
    errors: str


def run_until(is_over: Callable[[str, float], bool], command: Sequence[str], folder: Path) -> Ended:
    """Run a command until it ends, or until its output and its CPU time say that it is over."""
    out, errors = folder / "out", folder / "errors"
    counter, own_ns = open_counter(), time.thread_time_ns()
    with out.open("w") as stdout, errors.open("w") as stderr:
        process = subprocess.Popen(command, stdout=stdout, stderr=stderr)
    try:
        while not STOPPING.wait(_POLL_S):
            has_ended = process.poll() is not None
            all_ns = int.from_bytes(os.read(counter, 8), sys.byteorder)
            cpu_s = (all_ns - (time.thread_time_ns() - own_ns)) / 1e9
            in_time = out.read_text()
            if has_ended or is_over(in_time, cpu_s):
                break
        else:
            raise KeyboardInterrupt
    finally:
        os.close(counter)
        _stop(process)
    return Ended(in_time, cpu_s, not has_ended, out.read_text(), errors.read_text())


def _stop(process: subprocess.Popen[bytes]) -> None:
    process.send_signal(signal.SIGTERM)
    try:
        process.wait(_STOP_S)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()


def has_announced_finding(folder: Path) -> bool:
    """Whether the hunt in this folder has printed a finding, whose JSON line may come later."""
    return bool(_ANNOUNCED.search((folder / "errors").read_text()))


def json_lines(printed: str) -> list[dict[str, Any]]:
    """Return the whole lines that a command with `--json` has printed so far."""
    return [json.loads(line) for line in printed.split("\n")[:-1]]


def each(
    do: Callable[[_Item], _Result], items: Sequence[_Item], jobs: int
) -> Iterator[tuple[_Item, _Result]]:
    """Yield each item with its result, in the order in which they finish."""
    # A counter of CPU time belongs to the thread that opens it, so hunts do not count each other.
    with ThreadPoolExecutor(jobs) as pool:
        futures = {pool.submit(do, item): item for item in items}
        try:
            for future in as_completed(futures):
                yield futures[future], future.result()
        except BaseException:
            STOPPING.set()
            pool.shutdown(cancel_futures=True)
            raise
