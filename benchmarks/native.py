"""What a simulated database costs beside the same test in netns, with all processes counted.

    python -m benchmarks.native
    python -m benchmarks.native --rates 20 --seconds 30 -- --system redis

For each rate it runs three nodes of etcd without faults, first in the simulation and then in netns,
with set-up and checks. Words behind `--` go to `labrys test` as they are.

`time` would miss the processes whose parent ignores SIGCHLD, such as the simulated clients. So the
CPU time comes from a software counter of Linux, which all descendants inherit.
"""

import argparse
import ctypes
import json
import os
import struct
import subprocess
import sys
import time
from collections.abc import Sequence
from tempfile import TemporaryDirectory
from typing import Final

_PERF_EVENT_OPEN: Final = 298
_TASK_CLOCK: Final = struct.pack("IIQ24xQ16x", 1, 64, 1, 0b10)
"""A `perf_event_attr`: software event, size, task clock, inherited."""


def open_counter() -> int:
    """Return a file with the CPU time of this process and of those that it starts from now on."""
    libc = ctypes.CDLL(None, use_errno=True)
    words = (ctypes.c_long(number) for number in (0, -1, -1, 0))
    counter: int = libc.syscall(_PERF_EVENT_OPEN, ctypes.c_buffer(_TASK_CLOCK), *words)
    if counter < 0:
        sys.exit(f"perf_event_open: {os.strerror(ctypes.get_errno())}; run this as root")
    return counter


def measured(env: str, rate: float, words: Sequence[str]) -> str:
    """Run one test, and return its line of the table."""
    with TemporaryDirectory(prefix="labrys-native-") as folder:
        command = [sys.executable, "-m", "labrys", "test", "--json", "--runs-dir", folder]
        command += ["--env", env, "--rate", str(rate), *words]
        counter, began_s = open_counter(), time.monotonic()
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        taken_s = time.monotonic() - began_s
        cpu_s = int.from_bytes(os.read(counter, 8), sys.byteorder) / 1e9
        os.close(counter)
    if done.returncode:
        sys.exit(f"{' '.join(command)}: exit code {done.returncode}\n{done.stderr}")
    results = json.loads(done.stdout)["results"]
    operations = results["checkers"]["evidence"]["data"]["whole"]["operations"]
    return (
        f"{env:<6}{rate:6g}{operations:12}{cpu_s:8.1f}{cpu_s / operations * 1000:15.2f}"
        f"{results['duration_s'] / taken_s:16.1f}"
    )


def main() -> int:
    """Run, and print one line for each environment and rate."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rates", type=float, nargs="+", default=[20, 200])
    parser.add_argument("--seconds", type=float, default=60)
    parser.add_argument("words", nargs="*", help="more words for labrys test")
    options = parser.parse_args()
    words = ["--system", "etcd", "--nodes", "3", "--seed", "1"]
    words += ["--time-limit", str(options.seconds), *options.words]
    print("env     rate  operations   CPU s  CPU ms per op  times real time")
    for rate in options.rates:
        for env in ("sim", "netns"):
            print(measured(env, rate, words), flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
