"""The roles in raftkv logs that are too long for the page, so that leader lanes span the run."""

import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Final

from labrys.checkers.logs.raftkv_lines import raftkv_says
from labrys.control.store.files.log_times import bends, line_times
from labrys.control.store.run_files import RunFiles
from labrys.control.store.timed_logs import LOG_LINE_CHARS_MAX, NodeLog

_CHANGE: Final = re.compile(r" (?:role=|event=(?:boot|stop|fatal|snapshot|installed) )")
_INDEXES_MAX: Final = 1_000
"""The number of commit indexes that are read from the earlier part of a log."""


def logs_with_all_roles(run: RunFiles) -> Iterator[NodeLog]:
    """Yield the logs of a run, with the earlier lines that tracks need put before each tail."""
    for log in run.logs:
        lines = log.lines
        if log.cut_lines and any(raftkv_says(text) for _, text in lines):
            path = run.path / "nodes" / log.name / "log"
            with suppress(OSError), path.open(errors="replace") as file:
                texts = [*_for_tracks(file, path.stat().st_size // _INDEXES_MAX)]
                times = line_times(texts, run.zero, bends(run.faults, log.name))
                tail_ns = next((at for at, _ in lines if at is not None), 0)
                timed = zip(times, texts, strict=True)
                lines = (*((at, t) for at, t in timed if at is not None and at <= tail_ns), *lines)
        yield NodeLog(log.name, lines)


def _for_tracks(lines: Iterable[str], chars_between_indexes: int) -> Iterator[str]:
    skipped, skipped_chars = "", 0
    for line in lines:
        skipped_chars += len(line)
        if skipped_chars > chars_between_indexes and " event=commit " in line:
            skipped_chars = 0
        elif not _CHANGE.search(line):
            skipped = line if " mono_ms=" in line else skipped
            continue
        if skipped and " event=boot " in line:  # A killed node had its role until its last line.
            yield skipped[:LOG_LINE_CHARS_MAX]
        skipped = ""
        yield line[:LOG_LINE_CHARS_MAX].rstrip("\n")
