"""How many real, published bugs `labrys hunt` finds without being told where to look.

    python -m benchmarks.published prove
    python -m benchmarks.published hunt --before fd9ee7b2
    python -m benchmarks.published hunt --bug pysyncobj-forgets-term --first-seeds 1
    python -m benchmarks.published fixed
    python -m benchmarks.published newest

After Ctrl-C the totals so far are printed.
"""

import argparse
from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import product
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

from benchmarks._measuring.command_line import BETWEEN, positive, run_main
from benchmarks._measuring.commits import install_commit
from benchmarks._measuring.running import each
from benchmarks.published._catalogue import Bug, catalogue, copy_aside_programs
from benchmarks.published._hunts import Search, search
from benchmarks.published._labrys import Hunt, Labrys, Run, Target

from labrys.control.errors import MachineError
from labrys.control.systems.registry import find_system

_TRIES: Final = 6
"""A directed spec fixes the faults and the load, but its seed still decides a race."""
_HUNTS: Final = {
    "hunt": ("hunt the broken version of each bug", 3, 120),
    "fixed": ("hunt the fixed version of each bug", 3, 120),
    "newest": ("hunt the newest version of each program", 1, 180),
}
"""For each command that hunts: its help, and its default first seeds and CPU seconds."""


class Plan(NamedTuple):
    """What all hunts of one command have in common."""

    rigs: Sequence[Labrys]
    first_seeds: Sequence[int]
    budget_s: float
    jobs: int
    runs_dir: Path


def prove(bugs: Sequence[Bug], jobs: int) -> int:
    """Run each directed spec with both versions; return 1 unless all prove their bugs."""

    def both_ways(bug: Bug) -> tuple[Run, Run]:
        spec = bug.directed_spec()
        for seed in range(spec["seed"], spec["seed"] + _TRIES):
            spec["seed"] = seed
            broken = Labrys().test(Target(bug.system_file(), bug.broken), spec)
            if broken.verdict in ("invalid", "error"):
                break
        return broken, Labrys().test(Target(bug.system_file(), bug.fixed), spec)

    print(f"{'bug':<36}{'seed':<6}{'broken':<18}{'fixed':<18}failure")
    proved = 0
    for bug, (broken, fixed) in each(both_ways, bugs, jobs):
        proved += (broken.verdict, fixed.verdict) == ("invalid", "valid")
        print(
            f"{bug.name:<36}{broken.seed:<6}{bug.broken:<9}{broken.verdict:<9}"
            f"{bug.fixed:<9}{fixed.verdict:<9}"
            f"{', '.join(broken.failures)}{broken.why or fixed.why}"
        )
    print(f"{proved} of {len(bugs)} bugs are proved")
    return int(proved < len(bugs))


def hunt_broken(plan: Plan, bugs: Sequence[Bug]) -> int:
    """Hunt each bug from each first seed with each labrys, and print the results and totals."""

    def searched(task: tuple[int, Bug, Labrys]) -> Search:
        first, bug, rig = task
        return search(rig, bug, first, plan.budget_s, plan.runs_dir / rig.name / bug.name)

    if not _warm_up(plan, [Target(bug.system_file(), bug.broken) for bug in bugs]):
        return 1
    print(f"{'bug':<36}{'labrys':<10}{'from':>5}  {'found':<6}{'CPU s':>6}{'seeds':>7}  finding")
    tasks = [*product(plan.first_seeds, bugs, plan.rigs)]
    found: dict[tuple[str, int], list[bool]] = {}
    try:
        for (first, bug, rig), (runs, cpu_s, finding) in each(searched, tasks, plan.jobs):
            found.setdefault((rig.name, first), []).append(finding is not None)
            print(
                f"{bug.name:<36}{rig.name:<10}{first:5}  {'yes' if finding else 'no':<6}"
                f"{cpu_s:6.1f}{len(runs):7}  {_described(finding) if finding else _missed(runs)}"
            )
    finally:
        print()
        for (name, first), outcomes in sorted(found.items()):
            print(f"{name:<10}from seed {first:<6}{sum(outcomes)} of {len(outcomes)} found")
    return 0


def hunt_others(plan: Plan, targets: Sequence[Target]) -> int:
    """Hunt each target for the whole budget, and print the first run of each failure."""

    def hunted(task: tuple[int, Target, Labrys]) -> Hunt:
        first, target, rig = task
        runs_dir = plan.runs_dir / rig.name / f"{target.system.stem}-{target.version}"
        return rig.hunt(target, first, plan.budget_s, runs_dir, is_endless=True)

    if not _warm_up(plan, targets):
        return 1
    tasks = [*product(plan.first_seeds, targets, plan.rigs)]
    runs_of: dict[str, list[Run]] = {}
    try:
        for (first, target, rig), (runs, cpu_s) in each(hunted, tasks, plan.jobs):
            runs_of.setdefault(rig.name, []).extend(runs)
            print(
                f"{target.system.name} {target.version}, labrys {rig.name}, from seed {first}: "
                f"{_verdicts(runs)}; {cpu_s:.0f} CPU s"
            )
            failed = [run for run in reversed(runs) if run.verdict in ("invalid", "error")]
            for run in {tuple(run.failures): run for run in failed}.values():
                print(f"  {_described(run)}: {run.why}\n    {run.path or 'not stored'}")
    finally:
        print()
        for name, runs in runs_of.items():
            print(f"{name:<10}{_verdicts(runs)}")
    return 0


def main(arguments: Sequence[str]) -> int:
    """Do what the command line says, and return the exit code."""
    parser = _parser()
    options = parser.parse_args(arguments)
    bugs = catalogue(aside=options.aside)
    if unknown := {*options.bug} - {bug.name for bug in bugs}:
        names = ", ".join(bug.name for bug in bugs)
        parser.error(f"--bug {', '.join(sorted(unknown))}: no such bug; choose from {names}")
    bugs = [bug for bug in bugs if bug.name in options.bug or not options.bug]
    if options.aside:
        copy_aside_programs()
    if options.command == "prove":
        return prove(bugs, options.jobs)
    with TemporaryDirectory(prefix="published-") as folder:
        rigs = [Labrys()]
        if options.before:
            rigs.insert(0, Labrys(options.before, install_commit(options.before, Path(folder))))
        first_seeds = [1 + BETWEEN * number for number in range(options.first_seeds)]
        plan = Plan(rigs, first_seeds, options.cpu_seconds, options.jobs, options.runs_dir)
        if options.command == "hunt":
            return hunt_broken(plan, bugs)
        if options.command == "fixed":
            targets = [Target(bug.system_file(), bug.fixed) for bug in bugs]
        else:
            try:
                targets = [_newest(bug.system_file()) for bug in bugs]
            except MachineError as error:
                parser.exit(1, f"{error}\n")
        return hunt_others(plan, [*dict.fromkeys(targets)])


def _newest(system: Path) -> Target:
    return Target(system, find_system(str(system)).releases()[-1])


def _warm_up(plan: Plan, targets: Iterable[Target]) -> bool:
    """Return whether all targets run, and print why if one does not."""
    for target in dict.fromkeys(targets):
        for rig in plan.rigs:
            if (run := rig.warm_up(target)).verdict == "error":
                name = f"{target.system.name} {target.version}"
                print(f"{name} does not run with labrys {rig.name}: {run.why}")
                return False
    return True


def _described(run: Run) -> str:
    return f"seed {run.seed}, {', '.join(run.failures) or run.verdict}"


def _missed(runs: Sequence[Run]) -> str:
    """Return what a hunt saw instead of its bug."""
    shared = {name for run in runs if run.verdict == "invalid" for name in run.failures}
    errors = [run.why for run in runs if run.verdict == "error"]
    also = f"; also with the fixed version: {', '.join(sorted(shared))}" if shared else ""
    return f"({_verdicts(runs)}{also}{f'; {errors[0]}' if errors else ''})"


def _verdicts(runs: Sequence[Run]) -> str:
    counts = Counter(run.verdict for run in runs)
    return ", ".join(f"{count} {name}" for name, count in counts.most_common()) or "no seed ended"


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.published",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("prove", help="run each directed spec with both versions")
    for name, (purpose, first_seeds, cpu_seconds) in _HUNTS.items():
        add = commands.add_parser(name, help=purpose).add_argument
        add("--before", metavar="COMMIT", help="also with the labrys of this commit")
        add(
            "--first-seeds",
            type=positive,
            default=first_seeds,
            metavar="N",
            help=f"hunt from N first seeds: 1, {1 + BETWEEN} and so on (default: %(default)s)",
        )
        add(
            "--cpu-seconds",
            type=positive,
            default=cpu_seconds,
            metavar="S",
            help="the budget of each hunt (default: %(default)s)",
        )
        add(
            "--runs-dir",
            type=Path,
            default=Path("runs/published"),
            metavar="FOLDER",
            help="where failing runs are kept (default: %(default)s)",
        )
    for command in commands.choices.values():
        add = command.add_argument
        add("--bug", nargs="+", action="extend", default=[], metavar="NAME", help="default: all")
        add("--aside", action="store_true", help="the set-aside bugs instead of the others")
        add("--jobs", type=positive, default=1, help="commands that run at once")
    return parser


if __name__ == "__main__":
    run_main(main)
