"""Hunts and shrinks each bug, and then runs its regression test on edited programs."""

import math
import shutil
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

from benchmarks._measuring import page
from benchmarks._measuring.running import has_announced_finding
from benchmarks.nights._commands import labrys
from benchmarks.nights._projects import Bug, Catalogue, Edits

from labrys.control.judging.failures.names import (
    ALONE,
    OTHER_OBJECTS,
    RACE,
    failures_of,
    named_failures,
    sentences_of,
)
from labrys.control.store.results import decode_results

_HUNT_S, _SHRINK_S = 120, 20
"""The CPU time for hunting and for shrinking one bug."""
_HUNT_ASIDE_S: Final = 180
"""The bugs that were set aside include slower programs with several roles."""
_GOALS: Final = {"harmless edits": 0.98, "partial fixes": 11 / 12, "right fixes": 1.0}
HEADLINES: Final = 11 / 12
"""The share of the bugs whose headline should agree with the true cause."""


class Edited(NamedTuple):
    """How the regression tests have fared. The counts are by the sort of edit."""

    tried: Counter[str]
    right: Counter[str]
    passing_s: Sequence[float]

    @property
    def meets_goals(self) -> bool:
        """Whether enough verdicts of each sort are right."""
        return all(self.right[sort] >= share * self.tried[sort] for sort, share in _GOALS.items())

    def share(self, sort: str) -> str:
        """Return how many verdicts of this sort are right, or nothing if there were none."""
        return f"{self.right[sort]} of {self.tried[sort]}" if self.tried[sort] else ""


def table(catalogue: Catalogue, seed: int) -> tuple[list[str], bool]:
    """Make new regression tests for both sets of bugs, and run them.

    Returns the manual's table, and whether all goals are met.
    """
    columns, is_met = [], True
    for is_aside in False, True:
        bugs = [bug for bug in catalogue.bugs if bug.is_aside == is_aside]
        with TemporaryDirectory(prefix="nights-") as folder:
            agreeing = find(catalogue, bugs, Path(folder), seed)
            tested = [bug for bug in bugs if Path(folder, f"{bug.name}.yaml").exists()]
            edited = edit(catalogue, tested, Path(folder))
        columns.append(_column(len(bugs), agreeing, edited))
        is_met &= tested == bugs and agreeing >= HEADLINES * len(bugs) and edited.meets_goals
    rows = (page.row(name, *(column[name] for column in columns)) for name in columns[0])
    return [page.heading("Measurement", "First set", "Second set"), *rows], is_met


def _column(bugs: int, agreeing: int, edited: Edited) -> dict[str, str]:
    longest = f"{max(edited.passing_s):.0f}" if edited.passing_s else ""
    return {
        "Bugs that are found and get a test": f"{edited.tried['right fixes']} of {bugs}",
        "Headlines that agree with the true cause": f"{agreeing} of {bugs}",
        "Tests that still fail after a harmless edit": edited.share("harmless edits"),
        "Tests that still fail after a partial fix": edited.share("partial fixes"),
        "Tests that pass after the right fix": edited.share("right fixes"),
        "Median CPU seconds of a test that passes": page.middle(edited.passing_s),
        "The longest of those tests": longest,
    }


def find(catalogue: Catalogue, bugs: Sequence[Bug], tests: Path, seed: int) -> int:
    """Print the headline of each bug, and write its regression test unless that exists.

    Returns how many headlines agree with the true cause.
    """
    tests.mkdir(parents=True, exist_ok=True)
    agreeing = 0
    for bug in bugs:
        with TemporaryDirectory(prefix="nights-") as name:
            folder = Path(name)
            catalogue.write(bug, bug.bug, folder)
            if (run := hunted(bug, folder, seed)) is None:
                continue
            agreeing += _names_the_cause(bug, run)
            if not (test := tests / f"{bug.name}.yaml").exists():
                words = ["shrink", str(run), "--jobs", "1", "--time", "3600"]
                shrunk = labrys(folder, words, _SHRINK_S)
                for line in shrunk.lines:
                    shutil.copy(folder / line["spec"], test)
                print(f"  {'shrunk' if shrunk.lines else 'NOT shrunk'} in {shrunk.cpu_s:.1f} CPU s")
    print(f"{agreeing} of {len(bugs)} headlines blame the faults of the true cause")
    return agreeing


def hunted(bug: Bug, folder: Path, seed: int) -> Path | None:
    """Return the run in which a hunt finds the bug."""
    found_s = math.inf

    def watch(printed: str, cpu_s: float) -> None:
        nonlocal found_s
        if has_announced_finding(folder):
            found_s = min(found_s, cpu_s)

    words = ["hunt", "--system", f"./{bug.system}", "--seed", str(seed), "--jobs", "1"]
    hunt = labrys(folder, words, _HUNT_ASIDE_S if bug.is_aside else _HUNT_S, watch)
    found = next((line for line in hunt.lines if line.get("verdict") == "invalid"), None)
    if found is None:
        print(f"{bug.name}: not found in {hunt.cpu_s:.0f} CPU s")
        return None
    found_s = min(found_s, hunt.cpu_s)
    print(f"{bug.name}: found in {found_s:.1f} CPU s; experiments {hunt.cpu_s - found_s:.1f} CPU s")
    return folder / found["path"]


def _names_the_cause(bug: Bug, run: Path) -> bool:
    results = decode_results((run / "results.json").read_text())
    failure, finding = next(iter(failures_of(results).items()))
    needs = finding.data.get("needs")
    agrees = needs is not None and bug.is_caused_by(needs["kinds"])
    label = named_failures(results)[0].label
    if bug.needs_overlap and label in (ALONE, OTHER_OBJECTS):
        agrees = False
    if label == RACE and not bug.is_caused_by(()):  # The headline says that no fault is needed.
        agrees = False
    print(f"  cause     {bug.cause}\n  headline  {sentences_of(results)[failure.name]}")
    print(f"  the headline {'agrees' if agrees else 'DOES NOT agree'}")
    return agrees


def edit(catalogue: Catalogue, bugs: Sequence[Bug], tests: Path) -> Edited:
    """Run each regression test after each edit, and print its verdict."""
    tried: Counter[str] = Counter()
    right: Counter[str] = Counter()
    passing_s = []
    for bug in bugs:
        cases: list[tuple[str, str, Edits]] = [
            *(
                ("harmless edits", n, bug.bug + it)
                for n, it in catalogue.harmless_edits(bug).items()
            ),
            ("partial fixes", "partial fix", bug.bug + bug.partial_fix),
            ("right fixes", "right fix", []),
        ]
        for sort, name, edits in cases:
            verdict, cpu_s = _tested(catalogue, bug, edits, tests / f"{bug.name}.yaml")
            is_right = verdict == ("invalid" if edits else "valid")
            tried[sort] += 1
            right[sort] += is_right
            passing_s += [cpu_s] * (verdict == "valid")
            line = f"{bug.name:<30}{name:<14}{verdict:<9}{cpu_s:5.1f} CPU s"
            print(line if is_right else f"{line}  WRONG")
    for sort in _GOALS:
        print(f"{sort}: {right[sort]} of {tried[sort]} verdicts are right")
    if passing_s:
        print(f"a passing test takes {median(passing_s):.1f} CPU s, at most {max(passing_s):.1f}")
    return Edited(tried, right, passing_s)


def _tested(catalogue: Catalogue, bug: Bug, edits: Edits, test: Path) -> tuple[str, float]:
    """Return the verdict of a regression test on an edited program, and its CPU time."""
    if not test.exists():
        return "no test", 0.0
    with TemporaryDirectory(prefix="nights-") as folder:
        catalogue.write(bug, edits, Path(folder))
        shutil.copy(test, folder)
        printed = labrys(Path(folder), ["test", test.name])
    return printed.lines[-1]["verdict"], printed.cpu_s
