"""Whether short promises find the bugs of small services, and leave the correct services alone.

    python -m benchmarks.services
    python -m benchmarks.services --only wallet seats --seeds 10

The services are in `tests/promises/services/`. The first table has the length of each promise, and
the verdicts of the default hunt on the correct service. For the second table, the default hunt
looks for each bug for at most 60 CPU seconds, and `labrys shrink` reduces what it finds. The
script fails unless every correct seed is valid and every bug is found and shrunk.
"""

import argparse
import ast
import json
import os
import signal
import subprocess
import sys
from collections import Counter
from pathlib import Path
from tempfile import TemporaryDirectory, TemporaryFile
from typing import Any, Final, NamedTuple

from benchmarks.native import open_counter

from labrys.control.systems.user_code import own_file

FOLDER: Final = Path(__file__).parent.parent / "tests" / "promises" / "services"
SERVICES: Final = (
    *("cards", "cards_model", "orders", "jobs", "names", "bank", "stock", "seats", "wallet"),
)
HUNT_CPU_S: Final = 60
_POLL_S: Final = 0.2


class Output(NamedTuple):
    """The JSON lines that a command printed, and the CPU time of all its processes."""

    lines: list[dict[str, Any]]
    cpu_s: float


def promise_lines(service: str) -> int:
    """Count the lines between the imports and the system class, including the blank ones."""
    *statements, _system = ast.parse((FOLDER / f"{service}.py").read_text()).body[1:]
    promise = [each for each in statements if not isinstance(each, ast.Import | ast.ImportFrom)]
    return (promise[-1].end_lineno or 0) - promise[0].lineno + 1


def bugs_of(service: str) -> tuple[str, ...]:
    """Return the values of a service's option `bug`."""
    system: Any = own_file.load(str(FOLDER / f"{service}.py")).system("")
    return tuple(system.bug_names)


def _correct(service: str, options: argparse.Namespace) -> bool:
    with TemporaryDirectory(prefix="labrys-services-") as folder:
        words = (*_hunt(service, options), "--seeds", options.seeds, "--findings", 0)
        hunted = _labrys(folder, *words)
    seeds = [line for line in hunted.lines if "verdict" in line]
    count = Counter(seed["verdict"] for seed in seeds)
    verdicts = "".join(f"{count[each]:9}" for each in ("valid", "invalid", "unknown", "error"))
    print(f"{service:12}{promise_lines(service):6}{verdicts}{hunted.cpu_s:8.1f}", flush=True)
    for seed in seeds:
        if seed["verdict"] != "valid":
            print(f"  seed {seed['seed']}  {seed['verdict']}  {seed['why']}", flush=True)
    return count["valid"] == options.seeds


def _bug(service: str, bug: str, options: argparse.Namespace) -> bool:
    with TemporaryDirectory(prefix="labrys-services-") as folder:
        words = (*_hunt(service, options), "--system-option", f"bug={bug}")
        hunted = _labrys(folder, *words, cpu_max_s=HUNT_CPU_S)
        seeds = [line for line in hunted.lines if "verdict" in line]
        row = f"{service:12}{bug:9}{len(seeds):6}{hunted.cpu_s:8.1f}"
        found = next((seed for seed in seeds if seed["verdict"] == "invalid"), None)
        if found is None or hunted.cpu_s > HUNT_CPU_S:
            print(f"{row}  not found in time", flush=True)
            return False
        shrunk = _labrys(folder, "shrink", found["path"], "--time", options.shrink_s)
    if not shrunk.lines:
        print(f"{row}  not shrunk\n  {found['why']}", flush=True)
        return False
    before, after = (shrunk.lines[-1][when] for when in ("before", "after"))
    sizes = (f"{before[what]} -> {after[what]}" for what in ("faults", "operations"))
    row += "".join(f"{size:>13}" for size in sizes)
    print(f"{row}{shrunk.cpu_s:14.1f}\n  {found['why']}", flush=True)
    return True


def _hunt(service: str, options: argparse.Namespace) -> tuple[object, ...]:
    return ("hunt", "--system", FOLDER / f"{service}.py", "--seed", options.seed)


def _labrys(folder: str, *words: object, cpu_max_s: float = float("inf")) -> Output:
    """Run a command with one job, and interrupt it once it has used `cpu_max_s`."""
    command = [sys.executable, "-m", "labrys", *map(str, words), "--jobs", "1", "--json"]
    with open(open_counter(), "rb", buffering=0) as counter, TemporaryFile("w+") as output:

        def cpu_s() -> float:
            return int.from_bytes(os.read(counter.fileno(), 8), sys.byteorder) / 1e9

        process = subprocess.Popen(command, cwd=folder, stdout=output, stderr=subprocess.STDOUT)
        while cpu_s() <= cpu_max_s and not _has_ended(process):
            pass
        process.send_signal(signal.SIGINT)  # This does nothing if it has ended.
        process.wait()
        output.seek(0)
        text = output.read()
        lines = [json.loads(line) for line in text.splitlines() if line.startswith("{")]
        if not lines:
            print(text, file=sys.stderr)
        return Output(lines, cpu_s())


def _has_ended(process: "subprocess.Popen[bytes]") -> bool:
    try:
        process.wait(_POLL_S)
    except subprocess.TimeoutExpired:
        return False
    return True


def main() -> int:
    """Print both tables, and return 1 if something is not as expected."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--only", nargs="+", choices=SERVICES, default=SERVICES)
    parser.add_argument("--seeds", type=int, default=50, help="of each correct service")
    parser.add_argument("--seed", type=int, default=1, help="the first seed of each hunt")
    parser.add_argument("--shrink-s", type=float, default=300, help="for labrys shrink --time")
    options = parser.parse_args()
    outcomes = []
    if options.seeds:
        print("service      lines    valid  invalid  unknown    error   CPU s")
        outcomes += [_correct(service, options) for service in options.only]
    print("\nservice     bug       seeds   CPU s       faults   operations  shrink CPU s")
    outcomes += [_bug(each, bug, options) for each in options.only for bug in bugs_of(each)]
    return 0 if all(outcomes) else 1


if __name__ == "__main__":
    sys.exit(main())
