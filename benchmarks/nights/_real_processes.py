"""Hunts each bug in the simulator, and replays the finding on real processes."""

from collections.abc import Mapping
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks._measuring import page
from benchmarks.nights._commands import labrys
from benchmarks.nights._projects import Bug, Catalogue
from benchmarks.nights._regressions import hunted

from labrys.control.store.files.real_tries import RealTries, read_real_tries


def table(catalogue: Catalogue, seed: int) -> list[str]:
    """Replay the findings of both sets of bugs, and return the manual's table."""
    rows = [page.heading("Bugs", "Recurred", "At the first try", "Under load", "Did not recur")]
    for name, is_aside in ("First set", False), ("Second set", True):
        bugs = (bug for bug in catalogue.bugs if bug.is_aside == is_aside)
        rows.append(_row(name, {bug.name: _replayed(catalogue, bug, seed) for bug in bugs}))
    return rows


def _replayed(catalogue: Catalogue, bug: Bug, seed: int) -> RealTries:
    """Return the tries of one replay. There are none if the hunt has missed the bug."""
    with TemporaryDirectory(prefix="nights-") as name:
        folder = Path(name)
        catalogue.write(bug, bug.bug, folder)
        if (run := hunted(bug, folder, seed)) is None:
            return RealTries()
        labrys(folder, ["replay", str(run), "--env", "netns"])
        record = read_real_tries(run)
    print(f"  {record.sentence() or 'Its first try ended with an error.'}", flush=True)
    return record


def _row(name: str, records: Mapping[str, RealTries]) -> str:
    """A replay stops at the try in which its finding recurs."""
    tries = {bug: record.tries for bug, record in records.items()}
    hits = {bug: each for bug, each in tries.items() if each and each[-1].has_recurred}
    return page.row(
        name,
        f"{len(hits)} of {len(tries)}",
        sum(len(each) == 1 for each in hits.values()),
        sum(each[-1].is_under_load for each in hits.values()),
        page.names(bug for bug in tries if bug not in hits),
    )
