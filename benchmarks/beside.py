"""The compiled search beside the plain one and beside Porcupine, on the same files in one run.

    python -m benchmarks.checkers --beside porcupine

Porcupine needs Go and its module, which are not part of labrys:

    micromamba create -y -p /tmp/go -c conda-forge go     # or any other Go
    PATH=/tmp/go/bin:$PATH python -m benchmarks.checkers --beside porcupine

The module comes from where `go env GOPROXY` says. Where it cannot be had, that is said, and labrys
is compared with itself. All figures are CPU seconds, the least of nine: for reading a file, and
from what that leaves in memory to the verdict. All are measured file by file, one after the other.
"""

import gc
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterable, Iterator
from pathlib import Path
from statistics import median
from typing import NamedTuple

from benchmarks.checkers import CORPUS, keyed_history, register_history

from labrys.checkers.checker import Evidence
from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.formats.read import read_any
from labrys.checkers.history import History, encode_op
from labrys.checkers.linearizability import kernel
from labrys.checkers.models import CasRegister
from labrys.control.judging.judge import no_collection
from labrys.control.judging.long.in_columns import _doubtful, _read_columns

_MODULE = "github.com/anishathalye/porcupine"
_TURNS = 9
_PROGRAM = Path(__file__).with_name("porcupine.go")


class Figures(NamedTuple):
    """CPU seconds for one file."""

    reading: float
    compiled: float
    plain: float
    their_reading: float | None
    """None: Porcupine cannot be had, or had no verdict."""
    porcupine: float | None


def build(folder: Path) -> Path:
    """Build the program that asks Porcupine. Raises `OSError` saying what is missing."""
    go = shutil.which("go")
    if go is None:
        raise OSError("there is no Go: see benchmarks/beside.py")
    shutil.copy(_PROGRAM, folder / "main.go")
    for words in (["mod", "init", "beside"], ["get", _MODULE], ["build", "-o", "beside"]):
        done = subprocess.run([go, *words], cwd=folder, capture_output=True, text=True, check=False)
        if done.returncode:
            raise OSError(f"go {' '.join(words)}: {done.stderr.strip()}")
    return folder / "beside"


def histories() -> Iterator[tuple[str, Iterable[History]]]:
    """Yield the histories of each row."""
    logs = sorted((CORPUS / "etcd-jepsen").rglob("*.log"))
    if logs:
        yield f"{len(logs)} etcd logs", map(read_any, logs)
    else:
        print(f"no etcd logs: there is no {CORPUS / 'etcd-jepsen'}; LABRYS_SHARED names the folder")
    for keys in (100, 1_000):
        for clients in (10, 30):
            yield f"100,000 ops, {keys:,} keys, {clients} clients", [keyed_history(keys, clients)]
    for count, clients in ((1_000, 5), (10_000, 5), (10_000, 10), (10_000, 30)):
        yield f"{count:,} ops, one key, {clients} clients", [register_history(count, clients, 0.01)]


def compare() -> None:
    """Measure all rows and print them."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        try:
            program = build(folder)
        except OSError as error:
            program = None
            print(f"without Porcupine: {error}")
        if kernel.native is None:
            print("without the compiled search: see labrys doctor")
        print(f"{'':42} {'labrys':^28}  {'Porcupine':^18}")
        print(
            f"{'CPU seconds':42}  reading compiled    plain   reading  verdict  "
            "Porcupine/compiled, file by file; from the file on"
        )
        for row, some in histories():
            print(
                f"{row:42} {_told([_measured(one, folder, program) for one in some])}", flush=True
            )


def _measured(history: History, folder: Path, program: Path | None) -> Figures:
    path = folder / "history.jsonl"
    path.write_bytes(b"".join(encode_op(op) + b"\n" for op in history.ops))
    native = kernel.native
    ours, theirs = [], []
    for _ in range(_TURNS):  # by turns, for the speed of a machine varies
        ours.append(_once(path))
        if program is not None and (theirs or len(ours) == 1):
            said = subprocess.run([program, path], capture_output=True, text=True, check=True)
            took, verdict, read = said.stdout.split()
            if verdict != "Unknown":
                theirs.append((float(read), float(took)))
    reading, compiled = map(min, zip(*ours, strict=True))
    their_reading, porcupine = map(min, zip(*theirs, strict=True)) if theirs else (None, None)
    try:
        kernel.native = None
        plain = min(_once(path)[1] for _ in range(_TURNS))
        return Figures(reading, compiled, plain, their_reading, porcupine)
    finally:
        kernel.native = native


def _once(path: Path) -> tuple[float, float]:
    """Return the CPU seconds of reading, and of the verdict with all that `valid` rests on."""
    gc.collect()
    with no_collection():
        started = time.process_time()
        columns = _read_columns(EventFile(path), CasRegister())
        read = time.process_time()
        columns.is_observed()
        _doubtful(columns, Evidence())
        return read - started, time.process_time() - read


def _told(some: list[Figures]) -> str:
    ours = " ".join(f"{sum(one[place] or 0 for one in some):8.4f}" for place in range(3))
    theirs = [one for one in some if one.porcupine is not None]
    if not theirs:
        return f"{ours}      none"
    reading = sum(one.their_reading or 0 for one in theirs)
    verdict = sum(one.porcupine or 0 for one in theirs)
    ratios = [(one.porcupine or 0) / one.compiled for one in theirs]
    whole = [
        ((one.their_reading or 0) + (one.porcupine or 0)) / (one.reading + one.compiled)
        for one in theirs
    ]
    missing = f", {len(some) - len(theirs)} without a verdict" if len(theirs) < len(some) else ""
    return f"{ours}  {reading:8.4f} {verdict:8.4f}  {_range(ratios)}; {_range(whole)}{missing}"


def _range(ratios: list[float]) -> str:
    if len(ratios) == 1:
        return f"{ratios[0]:.1f}"
    return f"{median(ratios):.1f} ({min(ratios):.1f} to {max(ratios):.1f})"
