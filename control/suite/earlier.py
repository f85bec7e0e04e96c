"""Reads the summaries of a suite's earlier nights."""

from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

import msgspec

from labrys.checkers.verdict import Verdict
from labrys.control.base.stored_file import read_stored
from labrys.control.suite.summary import EarlierBug
from labrys.control.suite.trends.limits import Broken, Unchecked, with_limits
from labrys.control.suite.trends.nights import AGAIN, Past, Remembered, measured
from labrys.control.suite.trends.usual import Unusual
from labrys.control.suite.writing import SUMMARY


class PastNight(msgspec.Struct, frozen=True):
    """What a later night needs of `summary.json`."""

    runs: list[Past] = []
    seed: int | None = None
    shard: str = "1/1"
    started_at: str = ""
    merged: list[str] = []
    bugs: list[EarlierBug] | None = None
    """None in the files of earlier releases."""
    commit: str | None = None
    dirty: bool | None = None
    branch: str | None = None
    committed_s: int | None = None
    ci_run: str | None = None
    attempt: str | None = None
    set_aside: str | None = None
    finished: bool = True
    interrupted: bool = False
    broken_limits: list[Broken] = []
    unchecked_limits: list[Unchecked] = []
    unusual: list[Unusual] = []
    renamed: dict[str, str] = {}

    @property
    def has_ended(self) -> bool:
        """Whether it was neither killed nor interrupted."""
        return self.finished and not self.interrupted

    @property
    def knows_its_bugs(self) -> bool:
        """Whether `bugs` tells which bugs the night had."""
        if self.bugs is None and any(run.verdict is not Verdict.VALID for run in self.runs):
            return False
        return bool(self.runs)

    def remembered(self, folder: Path) -> Remembered:
        tests = with_limits(measured(self.runs), [*self.broken_limits, *self.unchecked_limits])
        named = frozenset(each.test for each in self.unusual if each.is_worse)
        return Remembered(folder.name, self.started_at, self.commit, self.dirty, tests, named)


Stored = tuple[Path, PastNight]
"""A summary and its folder."""


def earlier_nights(
    folder: Path, renamed: Mapping[str, str], branch: str | None
) -> Iterator[Stored]:
    """Yield the nights of a branch before the one in `folder`, the newest first."""
    own = folder.resolve()
    return stored_nights(own.parent, renamed, before=own.name, branch=branch)


def stored_nights(
    home: Path, renamed: Mapping[str, str], *, before: str | None = None, branch: str | None = None
) -> Iterator[Stored]:
    """Yield the nights that count for a branch, the newest first, with today's names of tests.

    The default is the branch of the newest night. A night without a branch counts for all.
    """
    for file in sorted(home.glob(f"*Z-*/{SUMMARY}"), reverse=True):
        if before is not None and file.parent.name >= before:
            continue
        try:
            night = msgspec.json.decode(read_stored(file), type=PastNight)
        except (OSError, msgspec.DecodeError, UnicodeDecodeError, RecursionError):
            continue
        branch = branch or night.branch
        if night.set_aside or night.branch not in (None, branch):
            continue
        renamed = {**night.renamed, **renamed}
        runs = [_renamed(run, renamed) for run in night.runs]
        yield file.parent, msgspec.structs.replace(night, runs=runs)


def whole_nights(stored: Iterable[Stored], merged: Iterable[str] = ()) -> Iterator[Stored]:
    """Yield each night once: skip the shards that were merged, and join the others."""
    skipped = {*merged}
    parts: list[Stored] = []
    for folder, night in stored:
        skipped.update(night.merged)
        if night.shard != "1/1" and folder.name in skipped:
            continue
        if not all(_are_of_one_night(night, other) for _, other in parts):
            yield _joined(parts)
            parts = []
        parts.append((folder, night))
    if parts:
        yield _joined(parts)


def _are_of_one_night(one: PastNight, other: PastNight) -> bool:
    nights = {(each.seed, each.commit, each.shard.partition("/")[2]) for each in (one, other)}
    return len(nights) == 1 and one.shard != other.shard


def _joined(parts: list[Stored]) -> Stored:
    folder, last = parts[0]
    lists = {
        name: [each for _, part in parts for each in getattr(part, name)]
        for name in ("runs", "broken_limits", "unchecked_limits", "unusual")
    }
    bugs = None if last.bugs is None else [bug for _, part in parts for bug in part.bugs or ()]
    return folder, msgspec.structs.replace(last, **lists, bugs=bugs)


def _renamed(run: Past, renamed: Mapping[str, str]) -> Past:
    if (test := run.cell.removesuffix(AGAIN)) not in renamed:
        return run
    return msgspec.structs.replace(run, cell=renamed[test] + run.cell.removeprefix(test))
