"""Hunts bugs and correct stores, and prints each result as soon as it is known."""

import math
import sys
from collections.abc import Iterator, Sequence
from functools import partial
from itertools import product
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from benchmarks._measuring.results import HEADING, Plan, Result, false_alarms
from benchmarks._measuring.rig import Hunt, Labrys, Run, continued
from benchmarks._measuring.running import each
from benchmarks.yardstick._stores import ETCD, RAFTKV, Bug, system, with_bug

BUDGET_S: Final = 60
"""The CPU time for hunting one bug."""
SHRINK_S: Final = 20
"""The CPU time for shrinking one finding."""
ENDLESS: Final = ("--time-budget", "24h")
_DIVERGENCE: Final = "agreement:divergence"


def hunt_bugs(
    plan: Plan, bugs: Sequence[Bug], words: Sequence[str], budget_s: float, *, shrinks: bool
) -> Iterator[Result]:
    """Hunt each bug from each first seed with each labrys."""

    def hunted(task: tuple[int, Bug, Labrys]) -> Hunt:
        first, bug, rig = task
        flags = ["--system", system(bug.store), *bug.flags, *words, *plan.words]
        runs: list[Run] = []
        with TemporaryDirectory(prefix="yardstick-") as name:
            folder = Path(name)
            begin = partial(rig.hunt, flags, runs_dir=folder, is_endless=False, wants_cause=shrinks)
            for hunt in continued(begin, first, budget_s):
                runs += hunt.runs
                run = next((run for run in hunt.runs if run.verdict == "invalid"), None)
                if run and _shows(rig, bug, run):
                    shrunk = rig.shrink(run.path, SHRINK_S, folder) if shrinks else None
                    return Hunt(runs, hunt.cpu_s, run, shrunk)
                if run is None or bug.store != ETCD:
                    break
        return Hunt(runs, hunt.cpu_s)

    _warm_up(plan, [bug.store for bug in bugs])
    print(HEADING)
    tasks = [*product(plan.first_seeds, bugs, plan.rigs)]
    for (first, bug, rig), hunt in each(hunted, tasks, plan.jobs):
        result = Result(rig, first, hunt, bug.group, str(bug))
        print(result.row())
        yield result


def _shows(rig: Labrys, bug: Bug, run: Run) -> bool:
    """Whether a run fails because of this bug. Every release of etcd has others too."""
    if bug.store == ETCD and _DIVERGENCE not in run.failures:
        return False
    return rig.test(with_bug(bug.store, run.spec(), None)).verdict != "invalid"


def hunt_correct(plan: Plan, stores: Sequence[str], seeds: int) -> Iterator[Result]:
    """Hunt the stores without a bug. The stores and the first seeds share the seeds evenly."""
    share = math.ceil(seeds / len(stores) / len(plan.first_seeds))

    def hunted(task: tuple[int, str, Labrys]) -> Hunt:
        first, store, rig = task
        flags = ["--system", system(store), "--seeds", str(share), *plan.words]
        with TemporaryDirectory(prefix="yardstick-") as folder:
            return rig.hunt(flags, first, math.inf, Path(folder), is_endless=True)

    _warm_up(plan, stores)
    tasks = [*product(plan.first_seeds, stores, plan.rigs)]
    for (first, store, rig), hunt in each(hunted, tasks, plan.jobs):
        result = Result(rig, first, hunt)
        print(f"{store} from seed {first}, labrys {rig.name}: {false_alarms([result])}")
        for run in hunt.runs:
            if run.verdict != "valid":
                print(f"  seed {run.seed}: {run.verdict}: {run.why}")
        yield result


def _warm_up(plan: Plan, stores: Sequence[str]) -> None:
    """Let labrys and the stores compile what they keep, so that no hunt pays for that."""
    for rig, store in product(plan.rigs, sorted({*stores})):
        spec = {"time_limit": 1, "rate": 20, "seed": 1, "native": store != RAFTKV}
        if (run := rig.test(with_bug(store, spec, None))).verdict == "error":
            sys.exit(f"{store} does not run with labrys {rig.name}: {run.why}")
