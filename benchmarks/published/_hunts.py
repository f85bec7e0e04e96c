"""Hunts the broken version of a bug, and decides whether a failure counts as finding it."""

from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import yaml
from benchmarks.published._catalogue import Bug
from benchmarks.published._labrys import Labrys, Run, Target


class Search(NamedTuple):
    """The outcome of hunting one bug from one first seed."""

    runs: Sequence[Run]
    cpu_s: float
    finding: Run | None = None
    """The run that counts, with only the failures that the fixed version does not show."""


def search(rig: Labrys, bug: Bug, seed: int, budget_s: float, runs_dir: Path) -> Search:
    """Hunt until a finding counts or the budget is used up.

    If the hunt stops earlier, a new one continues from the next seed. The tests of the fixed
    version are not charged to the budget.
    """
    broken, fixed = (Target(bug.system_file(), one) for one in (bug.broken, bug.fixed))
    runs: list[Run] = []
    cpu_s = 0.0
    while cpu_s < budget_s:
        hunt = rig.hunt(broken, seed, budget_s - cpu_s, runs_dir, is_endless=False)
        runs += hunt.runs
        cpu_s += hunt.cpu_s
        for run in hunt.runs:
            if run.verdict == "invalid" and run.path:
                control = rig.test(fixed, yaml.safe_load((run.path / "test.yaml").read_text()))
                if failures := only_when_broken(run, control):
                    return Search(runs, cpu_s, run._replace(failures=failures))
        if all(run.verdict == "error" for run in hunt.runs):
            break
        seed = max(run.seed for run in hunt.runs) + 1
    return Search(runs, cpu_s)


def only_when_broken(broken: Run, fixed: Run) -> list[str]:
    """Return the failures of a run that the same test does not show with the fixed version.

    Failures of one checker count as the same, since one bug can cause both a stale and a lost read.
    """
    if fixed.verdict == "error":
        return []
    checkers = {name.partition(":")[0] for name in fixed.failures}
    return [name for name in broken.failures if name.partition(":")[0] not in checkers]
