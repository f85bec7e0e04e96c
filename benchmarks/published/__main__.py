"""How many real, published bugs `labrys hunt` finds without being told where to look.

    python -m benchmarks.published prove
    python -m benchmarks.published hunt --before fd9ee7b2
    python -m benchmarks.published hunt --bug pysyncobj-forgets-term --first-seeds 1
    python -m benchmarks.published hunt --write    # also the set-aside bugs; replaces the table
    python -m benchmarks.published fixed
    python -m benchmarks.published newest

After Ctrl-C the totals so far are printed.
"""

import argparse
from collections.abc import Iterable, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from benchmarks._measuring import page, tables
from benchmarks._measuring.command_line import (
    add_seed_options,
    add_without_option,
    first_seeds,
    positive,
    run_main,
)
from benchmarks._measuring.results import Plan, Result, found, verdicts
from benchmarks._measuring.rig import Labrys, Run, rigs
from benchmarks._measuring.running import each
from benchmarks.published._catalogue import Bug, catalogue, copy_aside_programs
from benchmarks.published._hunts import BUDGET_S, RUNS_DIR, Target, hunt_bugs, hunt_versions

from labrys.control.errors import MachineError
from labrys.control.systems.registry import find_system

_TRIES: Final = 6
"""A directed spec fixes the faults and the load, but its seed still decides a race."""
_HUNTS: Final = {
    "hunt": ("hunt the broken version of each bug", 3, BUDGET_S),
    "fixed": ("hunt the fixed version of each bug", 3, BUDGET_S),
    "newest": ("hunt the newest version of each program", 1, 180),
}
"""For each command that hunts: its help, and its default first seeds and CPU seconds."""
_COLLECTIONS: Final = (
    (1, 20, "Yes, and so did seed 1"),
    (21, 30, "Only the order of the seeds"),
    (31, 34, "No"),
)
"""The numbers of the bugs that were collected together, and whether they guided the tuning."""


def prove(bugs: Sequence[Bug], jobs: int) -> int:
    """Run each directed spec with both versions; return 1 if any has an unexpected outcome.

    A bug that the catalogue marks as not provoked gets one seed, and may pass with both versions.
    """

    def both_ways(bug: Bug) -> tuple[Run, Run]:
        spec = bug.directed_spec()
        for seed in range(spec["seed"], spec["seed"] + (1 if bug.not_provoked else _TRIES)):
            spec["seed"] = seed
            broken = Labrys().test(Target(bug.system_file(), bug.broken).in_spec(spec))
            if broken.verdict in ("invalid", "error"):
                break
        return broken, Labrys().test(Target(bug.system_file(), bug.fixed).in_spec(spec))

    print(f"{'bug':<36}{'seed':<6}{'broken':<18}{'fixed':<18}failure")
    proved = not_provoked = 0
    for bug, (broken, fixed) in each(both_ways, bugs, jobs):
        outcome = (broken.verdict, fixed.verdict)
        proved += outcome == ("invalid", "valid")
        remark = f"{', '.join(broken.failures)}{broken.why or fixed.why}"
        if bug.not_provoked and outcome == ("valid", "valid"):
            not_provoked += 1
            remark = f"not provoked: {bug.not_provoked}"
        print(
            f"{bug.name:<36}{broken.seed:<6}{bug.broken:<9}{broken.verdict:<9}"
            f"{bug.fixed:<9}{fixed.verdict:<9}{remark}"
        )
    others = f"; not provoked: {not_provoked}" if not_provoked else ""
    print(f"{proved} of {len(bugs)} bugs are proved{others}")
    return int(proved + not_provoked < len(bugs))


def hunt_broken(plan: Plan, bugs: Sequence[Bug], budget_s: float, runs_dir: Path) -> list[Result]:
    """Hunt each bug, and print the results and their totals."""
    results: list[Result] = []
    try:
        results += hunt_bugs(plan, bugs, budget_s, runs_dir)
    finally:
        print()
        for rig in plan.rigs:
            if own := [one for one in results if one.rig == rig]:
                print(f"{rig.name:<16}{found(own)}")
    return results


def table(bugs: Sequence[Bug], results: Sequence[Result]) -> list[str]:
    """Return the manual's table: the bugs in the order of their collection, and by language."""

    def of(chosen: Iterable[Bug]) -> list[Result]:
        names = {bug.name for bug in chosen}
        return [one for one in results if one.bug in names]

    sets = [
        tables.Bugs(f"{low} to {high}", tuning, of(b for b in bugs if low <= b.number <= high))
        for low, high, tuning in _COLLECTIONS
    ]
    for name, is_native in ("Those in Python", False), ("Those in Go, C, C++ or Rust", True):
        chosen = of(bug for bug in bugs if (bug.language != "Python") == is_native)
        sets.append(tables.Bugs(name, "Most", chosen, lists_misses=False))
    return [*tables.found(sets)]


def hunt_others(plan: Plan, targets: Sequence[Target], budget_s: float, runs_dir: Path) -> int:
    """Hunt each target for the whole budget, and print its failures and the totals."""
    results: list[Result] = []
    try:
        results += hunt_versions(plan, targets, budget_s, runs_dir)
    finally:
        print()
        for rig in plan.rigs:
            runs = [run for one in results if one.rig == rig for run in one.hunt.runs]
            print(f"{rig.name:<16}{verdicts(runs)}")
    return 0


def main(arguments: Sequence[str]) -> int:
    """Do what the command line says, and return the exit code."""
    parser = _parser()
    options = parser.parse_args(arguments)
    bugs = catalogue(aside=options.aside)
    if options.write:
        page.refuse_beside_write(parser, options, "bug", "aside", "before", "without")
        bugs += catalogue(aside=True)
    if unknown := {*options.bug} - {bug.name for bug in bugs}:
        names = ", ".join(bug.name for bug in bugs)
        parser.error(f"--bug {', '.join(sorted(unknown))}: no such bug; choose from {names}")
    bugs = [bug for bug in bugs if bug.name in options.bug or not options.bug]
    if any(bug.is_aside for bug in bugs):
        copy_aside_programs()
    if options.command == "prove":
        return prove(bugs, options.jobs)
    with TemporaryDirectory(prefix="published-") as folder:
        compared = rigs(options.before, Path(folder), options.without)
        plan = Plan(compared, first_seeds(options), options.jobs)
        if options.command == "hunt":
            results = hunt_broken(plan, bugs, options.cpu_seconds, options.runs_dir)
            if options.write:
                page.write(
                    "Published bugs", table(bugs, results), "benchmarks.published", arguments
                )
            return 0
        if options.command == "fixed":
            targets = [Target(bug.system_file(), bug.fixed) for bug in bugs]
        else:
            try:
                targets = [_newest(bug.system_file()) for bug in bugs]
            except MachineError as error:
                parser.exit(1, f"{error}\n")
        return hunt_others(plan, [*dict.fromkeys(targets)], options.cpu_seconds, options.runs_dir)


def _newest(system: Path) -> Target:
    return Target(system, find_system(str(system)).releases()[-1])


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.published",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("prove", help="run each directed spec with both versions")
    for name, (purpose, seeds, cpu_seconds) in _HUNTS.items():
        hunting = commands.add_parser(name, help=purpose)
        add_seed_options(hunting, seeds)
        add_without_option(hunting)
        add = hunting.add_argument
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
            default=RUNS_DIR,
            metavar="FOLDER",
            help="where failing runs are kept (default: %(default)s)",
        )
    parser.set_defaults(write=False)
    page.add_write_option(commands.choices["hunt"])
    for command in commands.choices.values():
        add = command.add_argument
        add("--bug", nargs="+", action="extend", default=[], metavar="NAME", help="default: all")
        add("--aside", action="store_true", help="the set-aside bugs instead of the others")
        add("--jobs", type=positive, default=1, help="commands that run at once")
    return parser


if __name__ == "__main__":
    run_main(main)
