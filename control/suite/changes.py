"""What the earlier runs of a suite know: how each test ended, and which bugs there were."""

import os
import shlex
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers.verdict import Verdict
from labrys.control.suite._earlier import Past as Past
from labrys.control.suite._earlier import PastNight, earlier_nights
from labrys.control.suite.expectation import outcome
from labrys.control.suite.summary import Change, Summary, _EarlierNight

EARLIER_MAX: Final = 30
"""How many earlier suites are looked through for a test: a time budget or --only may leave it out.
"""


def with_changes(summary: Summary, folder: Path) -> Summary:
    """Return the summary of the suite in `folder` with what changed since earlier ones."""
    now = [
        Past(run.cell, run._counts_as, run.path, run.interrupted, run.expected)
        for run in summary.runs
    ]
    earlier = dict(islice(_earlier(summary, folder), EARLIER_MAX))
    runs = ((home.name, [_placed(run, home) for run in old.runs]) for home, old in earlier.items())
    return msgspec.structs.replace(
        summary,
        changes=changes([_placed(run, folder) for run in now], runs),
        earlier=[
            _EarlierNight(old.started_at.partition("T")[0], old.bugs or [])
            for old in earlier.values()
            if old.knows_its_bugs
        ],
    )


def changes(now: Sequence[Past], earlier: Iterable[tuple[str, Sequence[Past]]]) -> list[Change]:
    """Return the tests with another verdict than the last time.

    `earlier` has the name and the runs of earlier suites, the newest first.
    """
    current = _by_test(now)
    last: dict[str, tuple[str, Verdict, Past]] = {}
    for suite, runs in earlier:
        for cell, (verdict, run) in _by_test(runs).items():
            last.setdefault(cell, (suite, verdict, run))
        if current.keys() <= last.keys():
            break
    return [
        Change(cell, before, verdict, suite, _compare(was.path, run.path))
        for cell, (verdict, run) in current.items()
        if cell in last
        for suite, before, was in (last[cell],)
        if before is not verdict
    ]


def _by_test(runs: Sequence[Past]) -> dict[str, tuple[Verdict, Past]]:
    """Return the verdict of each test, and a run that shows it."""
    cells: dict[str, list[Past]] = {}
    for run in runs:
        if not run.interrupted:
            cells.setdefault(run.cell, []).append(run)
    found = {}
    for cell, ended in cells.items():
        verdict = outcome(ended[0].expect, [_counts_as(run) for run in ended])
        shown = next((run for run in ended if run.verdict is verdict), ended[0])
        found[cell] = verdict, shown
    return found


def _counts_as(run: Past) -> Verdict:
    return Verdict.VALID if run.is_accepted else run.verdict


def _compare(before: str | None, now: str | None) -> str | None:
    return None if before is None or now is None else shlex.join(["labrys", "compare", before, now])


def _earlier(summary: Summary, folder: Path) -> Iterator[tuple[Path, PastNight]]:
    """Yield the earlier suites, without other shards of this night and shards that were merged."""
    merged = {*summary.merged}
    for home, old in earlier_nights(folder):
        is_other_shard = old.seed == summary.seed and old.shard not in ("1/1", summary.shard)
        if not is_other_shard and (old.shard == "1/1" or home.name not in merged):
            yield home, old
        merged.update(old.merged)


def _placed(run: Past, folder: Path) -> Past:
    """Return a run of the suite in `folder` with its path for commands; None if it was deleted."""
    path = None if run.path is None else folder.resolve() / run.path
    there = path is not None and path.is_dir()
    return msgspec.structs.replace(run, path=os.path.relpath(path) if path and there else None)
