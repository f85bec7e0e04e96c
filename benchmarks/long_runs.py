"""What follows the main phase of a long run, for every workload: its time and its memory.

    python -m benchmarks.long_runs [--before COMMIT] [--operations N] [--write] [CASE ...]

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
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks._measuring import page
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
_LOST_S: Final = 5
"""About what the faults of a short run cost."""
_SECTIONS: Final = {100_000: "Long runs", 1_000_000: "Longer runs"}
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
) -> Iterator[tuple[Labrys, Measured]]:
    """Measure one case with each version, this checkout first."""
    trial = measure(compared[-1], case, _TRIAL_S, runs, has_faults=False)
    seconds = operations / max(1, trial.operations) * _TRIAL_S + _LOST_S
    for rig in reversed(compared):
        yield rig, measure(rig, case, seconds, keep or runs, has_faults=True)


def _row(case: str, run: Measured) -> str:
    times = (f"{run.main_s:.0f} s", f"{run.after_s:.1f} s", f"{run.after_s / run.main_s:.2f}")
    return page.row(case, run.verdict, f"{run.operations:,}", *times, f"{run.peak_mib:.0f} MiB")


def main(arguments: Sequence[str]) -> int:
    """Print a row for each case and version."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("cases", nargs="*", default=[*CASES], metavar="CASE")
    parser.add_argument("--before", metavar="COMMIT", help="also with the labrys of this commit")
    parser.add_argument("--operations", type=positive, default=100_000)
    parser.add_argument("--keep", type=Path, help="a folder for the runs")
    page.add_write_option(parser)
    given = parser.parse_args(arguments)
    if unknown := {*given.cases} - CASES.keys():
        parser.error(f"unknown case {min(unknown)}; choose from {', '.join(CASES)}")
    if given.write and given.operations not in _SECTIONS:
        parser.error(f"--write needs --operations {' or '.join(map(str, _SECTIONS))}")
    table = [page.heading("Workload", "Verdict", "Operations", "Main", "After", "Share", "Memory")]
    print(*table)
    with tempfile.TemporaryDirectory(prefix="long-runs-") as temporary:
        compared = rigs(given.before, Path(temporary))
        for case in given.cases:
            with tempfile.TemporaryDirectory(dir=temporary) as runs:
                measured = _compare(compared, case, given.operations, Path(runs), given.keep)
                try:
                    for rig, run in measured:
                        print(_row(f"{case}, {rig.name}", run), f"final: {run.final_s:.1f} s")
                        table += [_row(f"`{case}`", run)] if rig == compared[-1] else []
                except _NoRun as error:
                    print(f"{case}: {error}", file=sys.stderr)
    if given.write:
        page.write(_SECTIONS[given.operations], table, "benchmarks.long_runs", arguments)
    return 0


if __name__ == "__main__":
    run_main(main)
