"""Hunts versions of the programs, and decides whether a failure counts as finding a bug."""

import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import product
from pathlib import Path
from typing import Any, Final, NamedTuple

from benchmarks._measuring.results import HEADING, Plan, Result, described, verdicts
from benchmarks._measuring.rig import Hunt, Labrys, Run, continued
from benchmarks._measuring.running import each
from benchmarks.published._catalogue import DEBIAN, Bug

BUDGET_S: Final = 120
"""The CPU time for hunting one bug."""
RUNS_DIR: Final = Path("runs/published")


class Target(NamedTuple):
    """A system file with one version of its program."""

    system: Path
    version: str

    @property
    def words(self) -> list[str]:
        """The arguments of `labrys hunt` that select it."""
        # Without the quotes, labrys would read a version such as 1.2 as a number.
        options = [f'--system-option={key}="{value}"' for key, value in self._options.items()]
        return ["--system", str(self.system), *options]

    def in_spec(self, spec: Mapping[str, Any]) -> dict[str, Any]:
        """Return the spec for this target, whichever system and version it named before."""
        options = {**spec.get("system_options", {})}
        options.pop("version", None)
        return {**spec, "system": str(self.system), "system_options": options | self._options}

    @property
    def _options(self) -> dict[str, str]:
        return {} if self.version == DEBIAN else {"version": self.version}


def hunt_bugs(
    plan: Plan, bugs: Sequence[Bug], budget_s: float = BUDGET_S, runs_dir: Path = RUNS_DIR
) -> Iterator[Result]:
    """Hunt the broken version of each bug from each first seed with each labrys."""

    def searched(task: tuple[int, Bug, Labrys]) -> Hunt:
        first, bug, rig = task
        return search(rig, bug, first, budget_s, runs_dir / rig.name / bug.name, plan.words)

    _warm_up(plan, [Target(bug.system_file(), bug.broken) for bug in bugs])
    print(HEADING)
    tasks = [*product(plan.first_seeds, bugs, plan.rigs)]
    for (first, bug, rig), hunt in each(searched, tasks, plan.jobs):
        result = Result(rig, first, hunt, bug=bug.name)
        print(result.row())
        yield result


def hunt_versions(
    plan: Plan, targets: Sequence[Target], budget_s: float, runs_dir: Path
) -> Iterator[Result]:
    """Hunt each target for the whole budget, and print the first run of each failure."""

    def hunted(task: tuple[int, Target, Labrys]) -> Hunt:
        first, target, rig = task
        folder = runs_dir / rig.name / f"{target.system.stem}-{target.version}"
        words = [*target.words, "--seeds", "100000"]
        return rig.hunt(words, first, budget_s, folder, is_endless=True)

    _warm_up(plan, targets)
    tasks = [*product(plan.first_seeds, targets, plan.rigs)]
    for (first, target, rig), hunt in each(hunted, tasks, plan.jobs):
        print(
            f"{target.system.name} {target.version}, labrys {rig.name}, from seed {first}: "
            f"{verdicts(hunt.runs)}; {hunt.cpu_s:.0f} CPU s"
        )
        failed = [run for run in reversed(hunt.runs) if run.verdict != "valid"]
        for run in {tuple(run.failures) or run.why: run for run in failed}.values():
            print(f"  {described(run)}: {run.why}\n    {run.path or 'not stored'}")
        yield Result(rig, first, hunt)


def search(
    rig: Labrys, bug: Bug, seed: int, budget_s: float, runs_dir: Path, words: Sequence[str] = ()
) -> Hunt:
    """Hunt until a finding counts or the budget is used up.

    If the hunt stops earlier, a new one continues from the next seed. The tests of the fixed
    version are not charged to the budget.
    """
    broken, fixed = (Target(bug.system_file(), one) for one in (bug.broken, bug.fixed))
    runs: list[Run] = []
    cpu_s = 0.0
    begin = partial(rig.hunt, [*broken.words, *words], runs_dir=runs_dir, is_endless=False)
    for hunt in continued(begin, seed, budget_s):
        runs += hunt.runs
        cpu_s = hunt.cpu_s
        for run in hunt.runs:
            if run.verdict != "invalid" or not run.path:
                continue
            if bug.checker and bug.checker not in _checkers(run):
                continue
            if failures := only_when_broken(run, rig.test(fixed.in_spec(run.spec()))):
                return Hunt(runs, cpu_s, run._replace(failures=failures))
    return Hunt(runs, cpu_s)


def only_when_broken(broken: Run, fixed: Run) -> list[str]:
    """Return the failures of a run that the same test does not show with the fixed version.

    Failures of one checker count as the same, since one bug can cause both a stale and a lost read.
    """
    if fixed.verdict == "error":
        return []
    return [name for name in broken.failures if name.partition(":")[0] not in _checkers(fixed)]


def _checkers(run: Run) -> set[str]:
    return {name.partition(":")[0] for name in run.failures}


def _warm_up(plan: Plan, targets: Iterable[Target]) -> None:
    """Run a short test, so that no hunt pays for downloading packages or compiling a kernel."""
    spec = {"time_limit": 1, "rate": 20, "seed": 1, "native": True}
    for target, rig in product(dict.fromkeys(targets), plan.rigs):
        if (run := rig.test(target.in_spec(spec))).verdict == "error":
            name = f"{target.system.name} {target.version}"
            sys.exit(f"{name} does not run with labrys {rig.name}: {run.why}")
