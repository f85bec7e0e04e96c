"""What follows the main phase of a long run, for every workload: its time and its memory.

    python -m benchmarks.long_runs [--before COMMIT] [--operations N] [CASE ...]

Each case is one node in a network namespace at `--rate max`, which is killed or paused every 15 s.
A trial of a few seconds sets the time limit, so the number of operations is only about N. "After"
is the wall time of the final phase, the check and the report together. The memory is the peak of
all processes of labrys.
"""

import argparse
import json
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks._measuring.command_line import positive, run_main
from benchmarks._measuring.rig import Labrys, rigs

_OF_RAFTKV: Final = (
    *("register", "read-write", "set", "append", "counter", "list-append", "rw-register", "bank"),
    *("unique-ids", "lock", "queue", "mixed"),
)
_WALLETS: Final = f"--system {Path(__file__).with_name('nights') / 'wallets.py'}"
CASES: Final = {name: f"--workload {name}" for name in _OF_RAFTKV} | {
    "promises": f"{_WALLETS} --workload asserted",
    "promises-model": f"{_WALLETS} --workload modelled",
    "revisions": "--system etcd --workload revisions",
    "watch": "--system etcd --workload watch",
    "log": "--system nats --workload log",
    "messages": "--system rabbitmq --workload messages",
    "bookings": "--system postgres --workload bookings",
}
_ONLY_PAUSED: Final = ("log", "messages")
"""After a kill, a single NATS server redelivers, and RabbitMQ may never serve a new queue again."""
_TRIAL_S: Final = 3
_POLL_S: Final = 0.25


class _NoRun(Exception):
    """labrys has refused a case, for example because this machine lacks its system."""


class Measured(NamedTuple):
    """One run."""

    verdict: str
    operations: int
    main_s: float
    final_s: float
    after_s: float
    peak_mib: float


def measure(rig: Labrys, case: str, seconds: float, folder: Path, *, has_faults: bool) -> Measured:
    """Run a case for this time."""
    words = f"{CASES[case]} --env netns --nodes 1 --rate max --seed 1 --time-limit {seconds:.1f}"
    kind = "pause" if case in _ONLY_PAUSED else "kill"
    faults = f"{kind} --fault-interval 1 --fault-quiet {min(15, seconds / 2):.1f}"
    words += f" --faults {faults if has_faults else 'none'}"
    command = rig._command("test", *words.split(), "--runs-dir", str(folder))
    with tempfile.TemporaryFile() as out, tempfile.TemporaryFile() as err:
        peak_mib = 0.0
        with subprocess.Popen(command, stdout=out, stderr=err) as process:
            while process.poll() is None:
                peak_mib = max(peak_mib, _memory_mib(f"--runs-dir\0{folder}".encode()))
                time.sleep(_POLL_S)
        ended_s = time.time()
        out.seek(0), err.seek(0)
        if not (printed := out.read()):
            raise _NoRun(err.read().decode().strip())
    results = (facts := json.loads(printed))["results"]
    timings, counts = results["timings"], results["checkers"]["stats"]["data"]["main"]
    main_s = results["checkers"]["perf"]["data"]["seconds"]
    written_s = Path(facts["path"], "results.json").stat().st_mtime
    after_s = timings.get("final_s", 0) + timings["check_s"] + ended_s - written_s
    return Measured(
        results["verdict"],
        sum(counts.values()),
        main_s,
        timings.get("final_s", 0),
        after_s,
        peak_mib,
    )


def _memory_mib(words: bytes) -> float:
    """Return the proportional set size of the processes with these words in their command."""
    total_kib = 0
    for folder in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if words in (folder / "cmdline").read_bytes():
                lines = (folder / "smaps_rollup").read_text().splitlines()
                total_kib += sum(int(line.split()[1]) for line in lines if line.startswith("Pss:"))
    return total_kib / 1024


def _compare(
    compared: Sequence[Labrys], case: str, operations: int, runs: Path, keep: Path | None
) -> None:
    """Print the rows of one case, today's first."""
    trial = measure(compared[-1], case, _TRIAL_S, runs, has_faults=False)
    seconds = operations / max(1, trial.operations) * _TRIAL_S
    for rig in reversed(compared):
        run = measure(rig, case, seconds, keep or runs, has_faults=True)
        print(
            f"| {case} | {rig.name} | {run.verdict} | {run.operations:,} | "
            f"{run.main_s:.0f} s | {run.final_s:.1f} s | {run.after_s:.1f} s | "
            f"{run.after_s / run.main_s:.2f} | {run.peak_mib:.0f} MiB |",
            flush=True,
        )


def main(arguments: Sequence[str]) -> int:
    """Print a row for each case and version."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("cases", nargs="*", default=[*CASES], metavar="CASE")
    parser.add_argument("--before", metavar="COMMIT", help="also with the labrys of this commit")
    parser.add_argument("--operations", type=positive, default=100_000)
    parser.add_argument("--keep", type=Path, help="a folder for the runs")
    given = parser.parse_args(arguments)
    if unknown := {*given.cases} - CASES.keys():
        parser.error(f"unknown case {min(unknown)}; choose from {', '.join(CASES)}")
    print("| Workload | Version | Verdict | Operations | Main | Final | After | Share | Memory |")
    print("| --- " * 9 + "|")
    with tempfile.TemporaryDirectory(prefix="long-runs-") as temporary:
        compared = rigs(given.before, Path(temporary))
        for case in given.cases:
            with tempfile.TemporaryDirectory(dir=temporary) as runs:
                try:
                    _compare(compared, case, given.operations, Path(runs), given.keep)
                except _NoRun as error:
                    print(f"{case}: {error}", file=sys.stderr)
    return 0


if __name__ == "__main__":
    run_main(main)
