"""Reads the summaries of a suite's earlier nights."""

from collections.abc import Iterator
from pathlib import Path

import msgspec

from labrys.checkers.verdict import Verdict
from labrys.control.suite.summary import _EarlierBug
from labrys.control.suite.writing import SUMMARY


class Past(msgspec.Struct, frozen=True):
    """What a later night needs of a run in `summary.json`."""

    cell: str
    verdict: Verdict
    path: str | None = None
    interrupted: bool = False
    expect: Verdict | None = None
    is_accepted: bool = False
    seed: int | None = None


class PastNight(msgspec.Struct, frozen=True):
    """What a later night needs of `summary.json`."""

    runs: list[Past] = []
    seed: int | None = None
    shard: str = "1/1"
    started_at: str = ""
    merged: list[str] = []
    bugs: list[_EarlierBug] | None = None
    """None in the files of earlier releases."""

    @property
    def knows_its_bugs(self) -> bool:
        """Whether `bugs` tells which bugs the night had."""
        if self.bugs is None and any(run.verdict is not Verdict.VALID for run in self.runs):
            return False
        return bool(self.runs)


def earlier_nights(folder: Path) -> Iterator[tuple[Path, PastNight]]:
    """Yield the readable suites before the one in `folder` with their folders, the newest first."""
    own = folder.resolve()
    files = [file for file in own.parent.glob(f"*Z-*/{SUMMARY}") if file.parent.name < own.name]
    for file in sorted(files, reverse=True):
        try:
            night = msgspec.json.decode(file.read_bytes(), type=PastNight)
        except (OSError, msgspec.DecodeError, UnicodeDecodeError, RecursionError):
            continue
        yield file.parent, night
