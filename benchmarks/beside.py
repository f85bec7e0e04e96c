"""`labrys check` beside Porcupine: whole processes, from a file to its verdict.

    python -m benchmarks.beside [PART OF A NAME ...] [--operations 1000,100000,1000000] [--seed N]

It needs Go, which downloads Porcupine:

    micromamba create -y -p /tmp/go -c conda-forge go     # or any other Go
    PATH=/tmp/go/bin:$PATH python -m benchmarks.beside

Porcupine has no reader for EDN or CSV, so it gets the same history in JSON. Each figure is the
least of several runs, which take turns. It fails if labrys gives the wrong verdict.
"""

import argparse
import os
import resource
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from benchmarks.generated import JSON_TWINS, Shape, write

_MODULE = "github.com/anishathalye/porcupine@v1.3.0"
_DATA_BYTES_MAX = 4 << 30
_CPU_S_MAX = 90
_ENOUGH_S = 3
"""A command is not repeated once its runs have taken this long."""
_TURNS_MAX = 5
_ONE_KEY = Shape(keys=1, per_key=None)
SHAPES = {
    "registers": Shape(),
    "registers, 5 values": Shape(values=5),
    "registers, 5 values, timeouts": Shape(values=5, timeouts=0.01),
    "registers, 50 clients": Shape(clients=50),
    "registers, a stale read": Shape(is_wrong=True),
    "100 lasting registers": Shape(keys=100, per_key=None),
    "one register": _ONE_KEY,
    "one register, 5 values": _ONE_KEY._replace(values=5),
    "registers in EDN": Shape(form="edn"),
    "registers in EDN, 5 values, timeouts": Shape(values=5, timeouts=0.01, form="edn"),
    "registers, one line per operation": Shape(form="records"),
    "registers in CSV": Shape(form="csv"),
    "kv": Shape("kv"),
    "kv, a stale read": Shape("kv", is_wrong=True),
    "kv, 100 lasting keys": Shape("kv", keys=100, per_key=None),
    "sets": Shape("set"),
    "lists": Shape("append", per_key=100),
    "queues": Shape("fifo-queue"),
    "counters": Shape("counter"),
    "mutexes": Shape("mutex"),
}


class Measured(NamedTuple):
    """One process."""

    cpu_s: float
    peak_mib: int
    code: int

    def __str__(self) -> str:
        return f"{self.cpu_s:.2f} s, {self.peak_mib} MiB" if self.code in (0, 1) else "no verdict"


def build(folder: Path) -> Path:
    """Build the program that asks Porcupine."""
    shutil.copy(Path(__file__).with_name("porcupine.go"), folder / "main.go")
    for words in (["mod", "init", "porcupine"], ["get", _MODULE], ["build"]):
        subprocess.run(["go", *words], cwd=folder, check=True)
    return folder / "porcupine"


def _limit() -> None:
    resource.setrlimit(resource.RLIMIT_DATA, (_DATA_BYTES_MAX, resource.RLIM_INFINITY))
    resource.setrlimit(resource.RLIMIT_CPU, (_CPU_S_MAX, _CPU_S_MAX))


def _once(command: Sequence[str | Path]) -> Measured:
    quiet = subprocess.DEVNULL
    with subprocess.Popen(command, stdout=quiet, stderr=quiet, preexec_fn=_limit) as process:
        _, status, used = os.wait4(process.pid, 0)
    code = os.waitstatus_to_exitcode(status)
    return Measured(used.ru_utime + used.ru_stime, used.ru_maxrss >> 10, code)


def side_by_side(commands: Sequence[Sequence[str | Path]]) -> list[Measured]:
    """Return the quickest run of each command."""
    runs: list[list[Measured]] = [[] for _ in commands]
    for _ in range(_TURNS_MAX):
        for command, its in zip(commands, runs, strict=True):
            if sum(each.cpu_s for each in its) < _ENOUGH_S:
                its.append(_once(command))
    return [min(its) for its in runs]


def main() -> int:
    """Print the table in Markdown, and return the exit code."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*")
    parser.add_argument("--operations", default="1000,100000,1000000")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--also", type=Path, nargs="*", default=[], help="other labrys commands")
    flags = parser.parse_args()
    ours = [Path(sys.executable).with_name("labrys"), *flags.also]
    has_failed = False
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        porcupine, file, twin = build(folder), folder / "history", folder / "twin"
        print("| history | operations | Porcupine | labrys | speed-up |")
        for count in map(int, flags.operations.split(",")):
            for row, shape in SHAPES.items():
                if flags.parts and not any(part in row for part in flags.parts):
                    continue
                write(file, shape, count, flags.seed)
                if form := JSON_TWINS.get(shape.form):
                    write(twin, shape._replace(form=form), count, flags.seed)
                checks = ([labrys, "check", file, "--model", shape.model] for labrys in ours)
                its = porcupine, shape.model, twin if form else file
                theirs, own, *others = side_by_side([its, *checks])
                has_failed |= own.code != shape.is_wrong
                ratio = f"{theirs.cpu_s / own.cpu_s:.2f}" if theirs.code == own.code else ""
                cells = (row, f"{count:,}", theirs, own, ratio, *others)
                print("|", " | ".join(map(str, cells)), "|", flush=True)
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
