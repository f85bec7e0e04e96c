"""How many bugs from etcd's own track record the default hunt of `--system etcd` finds.

    python -m benchmarks.etcd_record --program old/etcd new/etcd

The record is the table in the README of etcd's robustness tests. labrys downloads the releases
that conda-forge and PyPI have. Unpack the others from Debian's `etcd-server` packages, and name
their programs. A failure counts for a row if it has that bug's symptom, and if the same test does
not have the symptom with the fixed release.
"""

import argparse
import os
import re
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from itertools import product
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks._measuring import page
from benchmarks._measuring.command_line import first_seeds, positive, run_main
from benchmarks._measuring.results import described, verdicts
from benchmarks._measuring.rig import Labrys, Run, continued
from benchmarks._measuring.running import each

from labrys.control.systems.builtin.etcd import Etcd

_DIVERGENCE: Final = "agreement:divergence"
_WENT_BACK: Final = f"{_DIVERGENCE}|the-revision-went-back"
_LOSS: Final = f"{_WENT_BACK}|linearizable:"
_STALE: Final = "stale|the-revision-went-back"
_LOST_DATA: Final = f"{_DIVERGENCE}|two-leaders|:lost"
_FIRST_REVISION: Final = "a-watch-(skipped|lost-a-part-of)-its-first-revision"
_OLD: Final = ("3.4.16", "3.5.1")
_OLDER: Final = (*_OLD, "3.4.23")
_LOST_RENAME: Final = re.compile(r'"what":"older"[^}]*\.snap\.db"')
"""A bug that no release fixes, and that has the symptoms of several rows; see the track record."""


class Row(NamedTuple):
    """A bug, with the newest broken and the oldest fixed release that is available."""

    name: str
    broken: str
    fixed: str
    failure: str
    """A pattern for the name of a failure."""
    logged: str = ""
    """A pattern that the log of some member must match too."""
    not_logged: str | None = None
    """A pattern that no log may match, since it points to another row."""
    nodes: int | None = None
    also: Sequence[str] = ()
    """Other broken releases, in which no other row has the same symptom."""
    unless: str | None = None
    """A pattern for a failure that this bug cannot cause, and that explains its symptom."""

    def may_explain(self, run: Run) -> bool:
        """Whether a run has this bug's symptom, as far as its failures show."""
        return any(re.search(self.failure, name) for name in run.failures)

    def explains(self, run: Run) -> bool:
        """Whether a stored run has all of this bug's symptoms."""
        if not run.path or not self.may_explain(run):
            return False
        if self.unless and any(re.search(self.unless, name) for name in run.failures):
            return False
        losses = "".join(path.read_text() for path in run.path.glob("losses.jsonl"))
        logs = "".join(log.read_text(errors="replace") for log in run.path.glob("nodes/*/log"))
        if _LOST_RENAME.search(losses) or (self.not_logged and re.search(self.not_logged, logs)):
            return False
        return bool(re.search(self.logged, logs)) and self.nodes in (None, run.spec()["nodes"])


ROWS: Final = (
    Row("13766 crash under load", "3.5.1", "3.5.16", _DIVERGENCE, not_logged="defragmenting"),
    Row("14370 single node loses a write", "3.4.16", "3.4.23", _LOSS, nodes=1),
    Row("14685 crash during defrag", "3.5.1", "3.5.16", _DIVERGENCE, "defragmenting"),
    Row("15220 progress overtakes events", "3.4.23", "3.5.16", "overtook-events", also=_OLD),
    Row("15271 watch goes back in time", "3.4.23", "3.5.16", "repeated-or-split", also=_OLD),
    Row("17529 starved watch loses events", "3.4.23", "3.5.16", "skipped-a-revision", also=_OLD),
    Row("17780 crash during compaction", "3.4.23", "3.5.16", _WENT_BACK, "resume scheduled"),
    Row("18089 compaction drops a delete", "3.4.23", "3.5.30", _FIRST_REVISION, also=_OLD),
    Row("19179 watch at the compaction", "3.5.16", "3.5.30", _FIRST_REVISION),
    Row("20221 early notification", "3.5.16", "3.5.30", "notification-came-before", also=_OLDER),
    Row("20221 early event", "3.5.16", "3.5.30", "an-event-came-before", also=_OLDER),
    Row("20271 panic about a page", "3.5.16", "3.5.30", "logs:", "Page expected to be"),
    Row("20418 stale read after a pause", "3.5.16", "3.5.30", _STALE, unless=_LOST_DATA),
)
OUT_OF_REACH: Final = {"14571 enabling auth": "no client enables authentication"}
"""These rows are available, and count as missed without a hunt."""
UNAVAILABLE: Final = {
    "17247 duplicated event": "it was never in a release",
    "18055 panic after two snapshots": "no release is known to fix it",
    "18667 compacted revision in a transaction": "no release that is available fixes it",
}


class Releases:
    """Chooses the release that labrys runs."""

    def __init__(self, programs: Sequence[Path]) -> None:
        self._programs = {_release_of(program): program.resolve() for program in programs}
        self.available = {*self._programs, *Etcd.releases()}

    def rig(self, release: str) -> Labrys:
        """Return a labrys that finds this release first, if it cannot download it."""
        program = self._programs.get(release)
        return Labrys(path=program and f"{program.parent}{os.pathsep}{os.environ['PATH']}")

    def options(self, release: str) -> dict[str, str]:
        """Return the options of the system that select it."""
        return {} if release in self._programs else {"version": release}


class Found(NamedTuple):
    run: Run
    cpu_s: float


def search(
    releases: Releases,
    release: str,
    rows: Sequence[Row],
    seed: int,
    budget_s: float,
    runs_dir: Path,
) -> tuple[dict[Row, Found], list[Run]]:
    """Hunt a release until the budget is used up, or no row that names it as `broken` is left.

    After a failure, a new hunt continues from the next seed. Fixed releases are not charged.
    """
    own = {row for row in rows if row.broken == release}
    words = ["--system", "etcd"]
    words += [f"--system-option={k}={v}" for k, v in releases.options(release).items()]
    found: dict[Row, Found] = {}
    runs: list[Run] = []
    begin = partial(releases.rig(release).hunt, words, runs_dir=runs_dir, is_endless=False)
    for hunt in continued(begin, seed, budget_s) if own else ():
        runs += hunt.runs
        for run, row in product(hunt.runs, rows):
            if row not in found and row.explains(run) and _is_fixed(releases, row, run):
                found[row] = Found(run, hunt.cpu_s)
        if own.issubset(found):
            break
    return found, runs


def _is_fixed(releases: Releases, row: Row, run: Run) -> bool:
    spec = run.spec()
    options = {k: v for k, v in spec.get("system_options", {}).items() if k != "version"}
    spec["system_options"] = options | releases.options(row.fixed)
    again = releases.rig(row.fixed).test(spec)
    return again.verdict != "error" and not row.may_explain(again)


def _release_of(program: Path) -> str:
    printed = subprocess.run([program, "--version"], capture_output=True, text=True, check=True)
    return printed.stdout.split()[2]


def _lines(rows: Sequence[Row], found: Mapping[Row, Found], runs: Sequence[Run]) -> Iterator[str]:
    for row in rows:
        if one := found.get(row):
            yield f"  {row.name:<36}yes{one.cpu_s:7.1f} CPU s  {one.run.path}"
        else:
            yield f"  {row.name:<36}no"
    failed = [run for run in runs if run.verdict != "valid"]
    for run in (run for run in failed if not any(row.explains(run) for row in ROWS)):
        yield f"  not in the record: {described(run)}  {run.path or run.why}"


def table(shown: Mapping[int, set[Row]]) -> list[str]:
    """Return the manual's table of the rows that the hunts from each first seed have found."""
    lines = [page.heading("First seed", "Found", "etcd's issues")]
    for first, rows in shown.items():
        found = ", ".join(row.name for row in ROWS if row in rows)
        lines.append(page.row(first, f"{len(rows)} of {len(ROWS) + len(OUT_OF_REACH)}", found))
    return lines


def main(arguments: Sequence[str]) -> int:
    """Hunt each broken release from each first seed, and print the rows and their total."""
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.etcd_record",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("--program", type=Path, nargs="+", default=[], help="programs that are called etcd")
    add("--release", nargs="+", help="hunt only these broken releases")
    add("--seed", type=int, default=1, help="the first seed (default: 1)")
    add("--first-seeds", type=positive, default=3, metavar="N", help="default: %(default)s")
    add("--cpu-seconds", type=positive, default=300, metavar="S", help="default: %(default)s")
    add("--runs-dir", type=Path, default=Path("runs/etcd-record"), metavar="FOLDER")
    add("--jobs", type=positive, default=1, help="hunts that run at once")
    page.add_write_option(parser)
    options = parser.parse_args(arguments)
    page.refuse_beside_write(parser, options, "release")
    releases, firsts = Releases(options.program), first_seeds(options)
    by_release: dict[str, list[Row]] = {}
    for row in ROWS:
        if missing := {row.broken, row.fixed} - releases.available:
            why = f"{row.name}: not hunted without --program for {', '.join(sorted(missing))}"
            if options.write:
                parser.error(f"--write needs every row. {why}")
            print(why)
        elif row.broken in (options.release or [row.broken]):
            by_release.setdefault(row.broken, []).append(row)
    hunted = [row for rows in by_release.values() for row in rows]
    for release, rows in by_release.items():
        rows += [row for row in hunted if release in row.also]
    for name, why in OUT_OF_REACH.items():
        print(f"{name}: missed, because {why}")
    for name, why in UNAVAILABLE.items():
        print(f"{name}: not available, because {why}")

    def searched(task: tuple[int, str]) -> tuple[dict[Row, Found], list[Run]]:
        first, release = task
        folder = options.runs_dir / release
        return search(releases, release, by_release[release], first, options.cpu_seconds, folder)

    shown: dict[int, set[Row]] = {first: set() for first in firsts}
    try:
        tasks = [*product(firsts, by_release)]
        for (first, release), (found, runs) in each(searched, tasks, options.jobs):
            shown[first].update(found)
            print(f"etcd {release} from seed {first}: {verdicts(runs)}")
            print("\n".join(_lines(by_release[release], found, runs)))
    finally:
        counts = ", ".join(str(len(rows)) for rows in shown.values())
        print(f"Of {len(hunted)} hunted rows, found in some release, by first seed: {counts}")
    if options.write:
        words = ["PROGRAM" if Path(word) in options.program else word for word in arguments]
        page.write("etcd's track record", table(shown), "benchmarks.etcd_record", words)
    return 0


if __name__ == "__main__":
    run_main(main)
