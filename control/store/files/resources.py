"""`resources.jsonl`: what the program on each real node used, sampled during the run."""

from collections.abc import Iterator
from pathlib import Path
from typing import Final, Literal

import msgspec

from labrys.control.store.files.samples import Amount, read_samples

RESOURCES: Final = "resources.jsonl"


class Usage(msgspec.Struct, frozen=True, omit_defaults=True, gc=False):
    """One line of the file. A figure is None if it is unknown, or if the program was down."""

    version: Literal[1]
    """The format of the line. Lines in other formats are skipped."""
    time: Amount
    """Nanoseconds on the clock of the history."""
    node: str
    pid: Amount | None = None
    """The main process. It changes at a restart, when `cpu_ms` starts from zero again."""
    memory_bytes: Amount | None = None
    peak_memory_bytes: Amount | None = None
    """The most that any one of its processes has used so far, even between two samples."""
    cpu_ms: Amount | None = None
    open_files: Amount | None = None
    data_bytes: Amount | None = None


def read_usage(run_dir: Path, last_bytes: int | None = None) -> Iterator[Usage]:
    """Yield the samples of a run, or only the latest ones."""
    return read_samples(run_dir / RESOURCES, Usage, last_bytes)


def peak_memory(run_dir: Path) -> dict[str, int]:
    """Return the peak memory of each sampled node, in bytes."""
    peaks: dict[str, int] = {}
    for usage in read_usage(run_dir):
        if peak := max(usage.memory_bytes or 0, usage.peak_memory_bytes or 0):
            peaks[usage.node] = max(peak, peaks.get(usage.node, 0))
    return dict(sorted(peaks.items()))
