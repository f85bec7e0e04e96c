"""Runs a file in the simulation with many seeds, and prints a checksum of what each run recorded.

    python -m tests.control.sim.programs.digests FILE FIRST COUNT

A process of its own, so that it can have another hash seed, and other memory, than the next one.
"""

import hashlib
import shutil
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve
from labrys.control.store.run_directory import RunDirectory

FAULTS = [
    *("partition", "kill", "power", "pause", "clock", "reset", "loss", "delay"),
    *("bandwidth", "slow-cpu", "oom", "disk"),
]


def digest(run: RunDirectory) -> str:
    """Return a checksum of the history, the ledger, and the logs without labrys's time stamps."""
    found = hashlib.sha256(run.history.read_bytes() + run.ledger.read_bytes())
    for log in sorted(run.path.glob("nodes/*/log")):
        for line in log.read_bytes().splitlines():
            found.update(line.partition(b" ")[2])
    return found.hexdigest()


def _digests(file: str, seeds: range) -> Iterator[str]:
    fields = {"system": file, "env": "sim", "nodes": 3, "faults": FAULTS, "fault_interval": 0.7}
    with tempfile.TemporaryDirectory() as folder:
        for seed in seeds:
            spec = resolve({**fields, "seed": seed, "time_limit": 3.0, "rate": 40.0})
            outcome = run_test(spec, Path(folder), RunOptions(draw=False))
            assert outcome.results.verdict != "error", outcome.results.as_dict()["errors"]
            yield digest(outcome.run)
            shutil.rmtree(outcome.run.path)


if __name__ == "__main__":
    file, first, count = sys.argv[1:]
    for number, each in enumerate(_digests(file, range(int(first), int(first) + int(count)))):
        print(int(first) + number, each, flush=True)
