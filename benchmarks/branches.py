"""Checks that each branch of a snapshot makes the same system calls as its run from nothing.

    python -m benchmarks.branches

Each seed is a short run with one fault. The first difference ends the command with an error. It
needs javac, and the packages of PostgreSQL, Redis and etcd.
"""

import argparse
import io
from collections.abc import Sequence
from contextlib import redirect_stdout
from itertools import cycle, islice
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from benchmarks._measuring.command_line import positive, run_main
from tests.control.sim.snapshots.branching import KEEPER, compare_branches, java_store

_KINDS: Final = ("kill", "power", "restart", "pause", "answers", "clock")


def main(arguments: Sequence[str]) -> int:
    """Print a line for each program. The exit code is 1 unless every seed was a branch."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.branches", description=__doc__)
    parser.add_argument("--seeds", type=positive, default=40, help="for each program (default: 40)")
    kinds = [*islice(cycle(_KINDS), parser.parse_args(arguments).seeds)]
    missing = 0
    with TemporaryDirectory(prefix="branches-") as folder:
        programs = {
            "SQLite": KEEPER,
            "Redis": {"system": "redis", "nodes": 1},
            "etcd": {"system": "etcd", "nodes": 3},
            "PostgreSQL": {"system": "postgres", "nodes": 1},
            "JVM": java_store(Path(folder)),
        }
        for name, fields in programs.items():
            with redirect_stdout(io.StringIO()):
                branches, set_ups = compare_branches(fields, kinds, Path(folder))
            print(f"{name}: {branches} of {len(kinds)} are equal branches; set-ups: {set_ups}")
            missing += len(kinds) - branches
    return 1 if missing else 0


if __name__ == "__main__":
    run_main(main)
