"""Hunts bugs and correct stores, and prints each result as soon as it is known."""

import math
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

from benchmarks._measuring.running import each
from benchmarks.yardstick._labrys import Hunt, Labrys
from benchmarks.yardstick._stores import Bug

SHRINK_S: Final = 20
"""The CPU time for shrinking one finding."""


class Plan(NamedTuple):
    """What all hunts of one command have in common."""

    rigs: Sequence[Labrys]
    first_seeds: Sequence[int]
    words: Sequence[str]
    jobs: int


class Result(NamedTuple):
    """One finished hunt."""

    rig: Labrys
    first_seed: int
    hunt: Hunt
    is_held_out: bool = False


def hunt_bugs(
    plan: Plan, bugs: Sequence[Bug], words: Sequence[str], budget_s: float, *, shrinks: bool
) -> Iterator[Result]:
    """Hunt each bug from each first seed with each labrys."""

    def hunted(task: tuple[int, Bug, Labrys]) -> Hunt:
        first, bug, rig = task
        flags = [*bug.flags, "--seed", str(first), *words, *plan.words]
        with TemporaryDirectory(prefix="yardstick-") as folder:
            hunt = rig.hunt(bug.store, flags, budget_s, Path(folder))
            seeds = [rig.confirmed(bug.store, seed) for seed in hunt.seeds]
            runs = [seed.run for seed in seeds if seed.run and seed.verdict == "invalid"]
            shrunk = rig.shrink(runs[0], SHRINK_S, Path(folder)) if shrinks and runs else None
        return Hunt(seeds, hunt.cpu_s, shrunk)

    _warm_up(plan, [bug.store for bug in bugs])
    print(f"{'bug':<44}{'labrys':<10}{'from':>5}  {'found':<6}{'CPU s':>6}{'seeds':>7}  finding")
    tasks = [(first, bug, rig) for first in plan.first_seeds for bug in bugs for rig in plan.rigs]
    for (first, bug, rig), hunt in each(hunted, tasks, plan.jobs):
        print(
            f"{bug!s:<44}{rig.name:<10}{first:5}  {'yes' if hunt.is_found else 'no':<6}"
            f"{hunt.cpu_s:6.1f}{len(hunt.seeds):7}  {_finding(hunt)}"
        )
        yield Result(rig, first, hunt, bug.is_held_out)


def hunt_correct(plan: Plan, stores: Sequence[str], seeds: int) -> Iterator[Result]:
    """Hunt the stores without a bug. The stores and the first seeds share the seeds evenly."""
    share = math.ceil(seeds / len(stores) / len(plan.first_seeds))

    def hunted(task: tuple[int, str, Labrys]) -> Hunt:
        first, store, rig = task
        flags = ["--seed", str(first), "--seeds", str(share), *plan.words, "--findings", "0"]
        with TemporaryDirectory(prefix="yardstick-") as folder:
            return rig.hunt(store, flags, math.inf, Path(folder))

    _warm_up(plan, stores)
    tasks = [(first, one, rig) for first in plan.first_seeds for one in stores for rig in plan.rigs]
    for (first, store, rig), hunt in each(hunted, tasks, plan.jobs):
        print(f"{store} from seed {first}, labrys {rig.name}: {alarms([hunt])}")
        for seed in hunt.seeds:
            if seed.verdict in ("invalid", "error"):
                print(f"  seed {seed.seed}: {seed.verdict}: {seed.why}")
        yield Result(rig, first, hunt)


def alarms(hunts: Sequence[Hunt]) -> str:
    """Return the verdicts of hunts without a bug, in words."""
    counts = Counter(seed.verdict for hunt in hunts for seed in hunt.seeds)
    return (
        f"{counts['invalid']} false alarms in {counts.total()} seeds; {counts['unknown']} unknown, "
        f"{counts['error']} errors; {sum(hunt.cpu_s for hunt in hunts):.0f} CPU s"
    )


def _warm_up(plan: Plan, stores: Sequence[str]) -> None:
    for rig in plan.rigs:
        for store in sorted({*stores}):
            rig.warm_up(store)


def _finding(hunt: Hunt) -> str:
    found = [seed.why for seed in hunt.seeds if seed.verdict == "invalid"]
    wrong = [seed for seed in hunt.seeds if seed.verdict in ("error", "false alarm")]
    text = [*found, *(f"{seed.verdict}: {seed.why}" for seed in wrong), ""][0]
    if hunt.shrunk is None:
        return text
    faults, operations, cpu_s = hunt.shrunk
    size = f"shrunk to {faults} faults, {operations} operations"
    return f"{text}; {size if faults < math.inf else 'not shrunk'} in {cpu_s:.1f} CPU s"
