"""The memory and the CPU time that labrys needs for the long log of a real node.

    python -m benchmarks.logs [--env netns|docker] [MEGABYTES ...]     default: 10, 100 and 1,000

A small service fails an assertion, and then writes the log to its output or to one of its
`log_files`. Each line has a URL, and one line in 1,000 is an error. The figures are those of the
whole commands `labrys test` and `labrys check`; the memory is that of their largest process. Each
run is deleted afterwards.
"""

import argparse
import os
import subprocess
import sys
import tempfile
from itertools import product
from pathlib import Path

SYSTEM = Path(__file__).parents[1] / "tests/control/run/logs/diary.py"
INVALID = 1


def cost(*words: str) -> str:
    """Run labrys, and return its CPU time and peak memory in words."""
    with tempfile.TemporaryFile("w+") as said:
        command = [sys.executable, "-m", "labrys", *words]
        child = subprocess.Popen(command, stdout=said, stderr=said)
        _, status, used = os.wait4(child.pid, 0)
        child.returncode = os.waitstatus_to_exitcode(status)
        said.seek(0)
        if child.returncode != INVALID or "Failed assertion" not in said.read():
            said.seek(0)
            sys.exit(f"labrys missed the failed assertion:\n{said.read()}")
    return f"{used.ru_utime + used.ru_stime:5.1f} CPU s {used.ru_maxrss / 1024:4.0f} MiB"


def main() -> None:
    """Print one line for each size and each place of the log."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--env", default="netns")
    parser.add_argument("megabytes", nargs="*", type=int, default=[10, 100, 1000])
    given = parser.parse_args()
    for to, megabytes in product(("output", "file"), given.megabytes):
        options = f"to={to}", f"habit=chatters-{megabytes}", "line=assertion failed"
        with tempfile.TemporaryDirectory() as runs:
            test = cost(
                *("test", "--system", str(SYSTEM), "--env", given.env, "--runs-dir", runs),
                *("--seed", "1", "--rate", "20", "--time-limit", "2", "--to-the-end"),
                *("--op-timeout", "60", *(f"--system-option={each}" for each in options)),
            )
            check = cost("check", f"{runs}/latest")
        print(f"{megabytes:5} MB to {to:6}   test: {test}   check: {check}", flush=True)


if __name__ == "__main__":
    main()
