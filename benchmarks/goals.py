"""The figures of the hunt, beside their goals.

    python -m benchmarks.goals --before fd9ee7b2
    python -m benchmarks.goals --only yardstick shrinking --first-seeds 1
    python -m benchmarks.goals --only yardstick planted-aside clients-alone --write

`--write` replaces the manual's tables of seeded bugs, shrinking and false alarms, if they are among
the goals. Words after `--` go to `labrys hunt` as they are. After Ctrl-C the figures so far are
printed.
"""

import argparse
import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

from benchmarks._measuring import page, tables
from benchmarks._measuring import results as totals
from benchmarks._measuring.command_line import (
    add_seed_options,
    add_without_option,
    first_seeds,
    positive,
    run_main,
)
from benchmarks._measuring.results import FAULTS_MAX, OPERATIONS_MAX, Plan, Result
from benchmarks._measuring.rig import rigs
from benchmarks.published import _hunts as published
from benchmarks.published._catalogue import catalogue, copy_aside_programs
from benchmarks.yardstick._hunts import BUDGET_S, ENDLESS, SHRINK_S, hunt_bugs, hunt_correct
from benchmarks.yardstick._stores import ETCD, RAFTKV, Bug, bugs_of, stores

_CORRECT_SEEDS: Final = 500
_UNKNOWN_MAX: Final = 0.03
_ETCD_SEEDS: Final = 200
_ASIDE_BUDGET_S: Final = 180
_SEEDED: Final = {"yardstick": "Yes", "planted-aside": "No", "clients-alone": "Yes"}
"""The rows of the manual's table of seeded bugs, and whether they guided the tuning."""


class Goal(NamedTuple):
    """One figure, which is taken over the results of one labrys from all first seeds."""

    target: str
    figure: Callable[[Sequence[Result]], str]
    is_met: Callable[[Sequence[Result]], bool]


def _finding(count: int, of: int, how: str, per_minute: float = 0) -> Goal:
    def is_met(results: Sequence[Result]) -> bool:
        is_enough = totals.count_found(results) * of >= count * len(results)
        return is_enough and totals.per_minute(results) >= per_minute

    rate = f", and {per_minute:g} bugs a CPU minute" if per_minute else ""
    return Goal(f"{count} of {of} {how}{rate}", totals.found, is_met)


def _no_alarm(seeds: int, of: str, unknown_max: float = 1) -> Goal:
    def is_met(results: Sequence[Result]) -> bool:
        counts = totals.verdicts_of(results)
        is_decided = counts["unknown"] <= unknown_max * counts.total()
        return totals.is_clean(results) and counts.total() >= seeds and is_decided

    unknown = f", and at most {unknown_max:.0%} unknown" if unknown_max < 1 else ""
    return Goal(f"no false alarm in {seeds} seeds of {of}{unknown}", totals.false_alarms, is_met)


_IN_BUDGET: Final = f"within {BUDGET_S} CPU s each"
_PUBLISHED: Final = f"published bugs within {published.BUDGET_S} CPU s each"
GOALS: Final = {
    "published": _finding(22, 30, _PUBLISHED),
    "set-aside": _finding(2, 4, f"published bugs within {_ASIDE_BUDGET_S} CPU s each"),
    "yardstick": _finding(24, 25, _IN_BUDGET, per_minute=4),
    "shrinking": Goal(
        f"the median finding of the yardstick shrinks to {FAULTS_MAX} faults and "
        f"{OPERATIONS_MAX} operations within {SHRINK_S} CPU s",
        totals.shrunk,
        lambda results: sum(small := totals.are_small(results)) * 2 > len(small),
    ),
    "held-out": _finding(8, 10, _IN_BUDGET),
    "planted-aside": _finding(6, 8, _IN_BUDGET),
    "clients-alone": _finding(50, 63, f"of raftkv with --no-invariants, {_IN_BUDGET}"),
    "invariants": _finding(60, 63, "of raftkv within 60 seeds each"),
    "correct": _no_alarm(_CORRECT_SEEDS, "the correct stores", _UNKNOWN_MAX),
    "etcd-3.4": _no_alarm(_ETCD_SEEDS, "etcd 3.4"),
}


def goals(names: Sequence[str], plan: Plan) -> dict[str, list[Result]]:
    """Measure these goals, and print them even after Ctrl-C; return today's results of each."""
    # Shrinking works on the findings of the yardstick, so the two goals share their hunts.
    parts = {name: "yardstick" if name == "shrinking" else name for name in names}
    results: dict[str, list[Result]] = {part: [] for part in parts.values()}
    finished = set()
    try:
        for part, so_far in results.items():
            print(f"\n# {part}")
            so_far.extend(_hunts(part, plan, shrinks="shrinking" in names))
            finished.add(part)
    finally:
        print(f"\n# The goals, from the first seeds {', '.join(map(str, plan.first_seeds))}")
        for name, part in parts.items():
            _print_goal(name, plan, results[part], is_finished=part in finished)
    today = plan.rigs[-1]
    return {
        name: [one for one in results[part] if one.rig == today] for name, part in parts.items()
    }


def tables_of(results: Mapping[str, Sequence[Result]]) -> dict[str, list[str]]:
    """Return the manual's tables for the goals that were measured, by their sections."""
    made = {}
    if names := [name for name in _SEEDED if name in results]:
        sets = (tables.Bugs(f"`{name}`", _SEEDED[name], results[name]) for name in names)
        made["Seeded bugs"] = [*tables.found(sets)]
    if "shrinking" in results:
        made["Shrinking"] = [*tables.shrunk(results["shrinking"])]
    if "correct" in results:
        made["False alarms"] = [*tables.false_alarms(results["correct"])]
    return made


def _hunts(part: str, plan: Plan, *, shrinks: bool) -> Iterator[Result]:
    match part:
        case "published":
            return published.hunt_bugs(plan, catalogue(aside=False))
        case "set-aside":
            copy_aside_programs()
            return published.hunt_bugs(plan, catalogue(aside=True), _ASIDE_BUDGET_S)
        case "yardstick":
            return hunt_bugs(plan, _bugs("tuned"), ENDLESS, BUDGET_S, shrinks=shrinks)
        case "held-out":
            return hunt_bugs(plan, _bugs("held-out"), ENDLESS, BUDGET_S, shrinks=False)
        case "planted-aside":
            return hunt_bugs(plan, _bugs("set-aside"), ENDLESS, BUDGET_S, shrinks=False)
        case "clients-alone":
            words = (*ENDLESS, "--no-invariants")
            return hunt_bugs(plan, bugs_of(RAFTKV), words, BUDGET_S, shrinks=False)
        case "invariants":
            return hunt_bugs(plan, bugs_of(RAFTKV), ("--seeds", "60"), math.inf, shrinks=False)
        case "correct":
            return hunt_correct(plan, stores(), _CORRECT_SEEDS)
        case _:
            return hunt_correct(plan, [ETCD], _ETCD_SEEDS)


def _print_goal(name: str, plan: Plan, results: Sequence[Result], *, is_finished: bool) -> None:
    goal = GOALS[name]
    print(f"{name}: {goal.target}")
    for rig in plan.rigs:
        if own := [one for one in results if one.rig == rig]:
            state = "unfinished" if not is_finished else "met" if goal.is_met(own) else "missed"
            print(f"  {rig.name:<16}{state:<12}{goal.figure(own)}")
        else:
            print(f"  {rig.name:<16}not measured")


def _bugs(group: str) -> list[Bug]:
    return [bug for store in stores() for bug in bugs_of(store) if bug.group == group]


def main(arguments: Sequence[str]) -> int:
    """Do what the command line says, and return the exit code."""
    place = arguments.index("--") if "--" in arguments else len(arguments)
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.goals",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--only", nargs="+", choices=GOALS, default=[*GOALS], help="default: all")
    parser.add_argument("--jobs", type=positive, default=1, help="commands that run at once")
    add_seed_options(parser, first_seeds=3)
    add_without_option(parser)
    page.add_write_option(parser)
    options, more = parser.parse_args(arguments[:place]), arguments[place + 1 :]
    page.refuse_beside_write(parser, options, "before", "without")
    if options.write and not tables_of(dict.fromkeys(options.only, ())):
        parser.error(f"--write needs one of the goals {', '.join(_SEEDED)}, shrinking or correct")
    with TemporaryDirectory(prefix="goals-") as folder:
        compared = rigs(options.before, Path(folder), options.without)
        plan = Plan(compared, first_seeds(options), options.jobs, more)
        results = goals(options.only, plan)
    if options.write:
        for section, table in tables_of(results).items():
            page.write(section, table, "benchmarks.goals", arguments)
    return int(not all(GOALS[name].is_met(own) for name, own in results.items()))


if __name__ == "__main__":
    run_main(main)
