"""How many bugs `labrys hunt` finds in a stranger's store for a minute of CPU time.

    python -m benchmarks.yardstick show
    python -m benchmarks.yardstick show --store raftkv
    python -m benchmarks.yardstick hunt --tuned --seed 1001 --shrink
    python -m benchmarks.yardstick hunt --tuned --store raft --budget 20 -- --nodes 3
    python -m benchmarks.yardstick hunt --store raftkv --bug lose-tail -- --no-invariants
    python -m benchmarks.yardstick correct --seeds 500

Words behind `--` go to `labrys hunt` as they are. After Ctrl-C the totals so far are printed.
"""

import argparse
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import yaml
from benchmarks._measuring.command_line import add_seed_options, first_seeds, positive, run_main
from benchmarks._measuring.results import Plan, Result, false_alarms, found, is_clean, shrunk
from benchmarks._measuring.rig import Labrys, Run, rigs
from benchmarks._measuring.running import each
from benchmarks.yardstick._hunts import BUDGET_S, ENDLESS, SHRINK_S, hunt_bugs, hunt_correct
from benchmarks.yardstick._stores import (
    BUILT_IN,
    GROUPS,
    RAFTKV,
    Bug,
    bugs_of,
    stores,
    with_bug,
    without_script,
)

_TRIES: Final = 10
"""A script fixes faults and operations, but not who wins an election or how long a flush takes."""


def scripted(bug: Bug) -> tuple[Run, Run]:
    """Return the first invalid run of a bug's script, or the last try, and that without the bug."""
    spec = yaml.safe_load(bug.script.read_text())
    first = spec.get("seed", 1)
    for seed in range(first, first + _TRIES):
        spec["seed"] = seed
        if (flawed := Labrys().test(with_bug(bug.store, spec, bug.name))).verdict == "invalid":
            break
    return flawed, Labrys().test(with_bug(bug.store, spec, None))


def is_shown(flawed: Run, correct: Run) -> bool:
    """Whether the two runs of a script show its bug."""
    return flawed.verdict == "invalid" and correct.verdict in ("valid", "unknown")


def show(bugs: Sequence[Bug], jobs: int) -> int:
    """Run the script of each bug with and without it; return 1 unless all show their bugs."""
    print(f"{'bug':<40}{'seed':>5}  {'without':<9}with")
    for bug in bugs:
        if not bug.script.exists():
            print(f"{bug!s:<40}no script: {without_script()[bug.name]}")
    bugs = [bug for bug in bugs if bug.script.exists()]
    shown = 0
    for bug, (flawed, correct) in each(scripted, bugs, jobs):
        shown += is_shown(flawed, correct)
        why = ", ".join(flawed.failures) or flawed.why
        print(f"{bug!s:<40}{flawed.seed:5}  {correct.verdict:<9}{flawed.verdict} {why}")
    print(f"{shown} of {len(bugs)} bugs are shown")
    return int(shown < len(bugs))


def hunt(plan: Plan, bugs: Sequence[Bug], budget_s: float, *, shrinks: bool) -> int:
    """Hunt each bug, and print the results and their totals."""
    results: list[Result] = []
    try:
        results += hunt_bugs(plan, bugs, ENDLESS, budget_s, shrinks=shrinks)
    finally:
        print()
        for rig in plan.rigs:
            for group in GROUPS:
                some = [one for one in results if (one.rig, one.group) == (rig, group)]
                if some:
                    print(f"{rig.name:<10}{group:<10}{found(some)}")
                if some and shrinks:
                    print(f"{rig.name:<10}{group:<10}{shrunk(some)}")
    return 0


def correct(plan: Plan, names: Sequence[str], seeds: int) -> int:
    """Hunt the stores without a bug; return 1 if a seed is invalid or ends with an error."""
    results: list[Result] = []
    try:
        results += hunt_correct(plan, names, seeds)
    finally:
        print()
        for rig in plan.rigs:
            print(f"{rig.name:<10}{false_alarms([r for r in results if r.rig == rig])}")
    return int(not is_clean(results))


def main(arguments: Sequence[str]) -> int:
    """Do what the command line says, and return the exit code."""
    place = arguments.index("--") if "--" in arguments else len(arguments)
    parser = _parser()
    options, more = parser.parse_args(arguments[:place]), arguments[place + 1 :]
    names = options.store or stores()
    bugs = [bug for store in names for bug in bugs_of(store)]
    if unknown := {*options.bug} - {bug.name for bug in bugs}:
        parser.error(f"--bug {', '.join(sorted(unknown))}: no such bug in {', '.join(names)}")
    bugs = [bug for bug in bugs if bug.name in options.bug or not options.bug]
    bugs = [bug for bug in bugs if options.group in (None, bug.group)]
    if not bugs:
        parser.error(f"--{options.group} leaves none of these bugs")
    if options.command == "show":
        if more:
            parser.error("show takes no words for labrys hunt")
        return show(bugs, options.jobs)
    with TemporaryDirectory(prefix="yardstick-") as folder:
        plan = Plan(rigs(options.before, Path(folder)), first_seeds(options), options.jobs, more)
        if options.command == "hunt":
            return hunt(plan, bugs, options.budget, shrinks=options.shrink)
        return correct(plan, names, options.seeds)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.yardstick",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.set_defaults(bug=[], group=None, store=None)
    commands = parser.add_subparsers(dest="command", required=True)
    showing = commands.add_parser("show", help="run each bug's script, with and without the bug")
    hunting = commands.add_parser("hunt", help="hunt each bug for a budget of CPU time")
    checking = commands.add_parser("correct", help="count the false alarms without a bug")
    for one in (showing, hunting, checking):
        choices = [*stores(), *([RAFTKV] if one is showing else BUILT_IN)]
        one.add_argument("--store", nargs="+", choices=choices, help="default: the yardstick's")
    for one in (showing, hunting, checking):
        one.add_argument("--jobs", type=positive, default=1, help="commands that run at once")
    for one in (showing, hunting):
        one.add_argument("--bug", nargs="+", default=[], metavar="NAME", help="default: all")
        which = one.add_mutually_exclusive_group().add_argument
        flag = {"dest": "group", "action": "store_const"}
        which("--tuned", const="tuned", help="only the bugs for tuning", **flag)
        which("--held-out", const="held-out", help="only the held-out bugs", **flag)
        which("--set-aside", const="set-aside", help="only the bugs that are set aside", **flag)
    for one in (hunting, checking):
        add_seed_options(one, first_seeds=1)
    hunting.add_argument(
        "--budget", type=positive, default=BUDGET_S, help="CPU s (default: %(default)s)"
    )
    hunting.add_argument(
        "--shrink", action="store_true", help=f"also shrink each finding, for {SHRINK_S} CPU s"
    )
    checking.add_argument("--seeds", type=positive, default=500, help="in all (default: 500)")
    return parser


if __name__ == "__main__":
    run_main(main)
