"""The figures of the hunt, and what they should be."""

import math
from collections.abc import Callable, Iterator, Sequence
from statistics import median
from typing import Final, NamedTuple

from benchmarks.yardstick._hunts import SHRINK_S, Plan, Result, alarms, hunt_bugs, hunt_correct
from benchmarks.yardstick._stores import ETCD, RAFTKV, Bug, bugs_of, stores

BUDGET_S: Final = 60
"""The CPU time for hunting one bug."""
ENDLESS: Final = ("--time-budget", "24h")
_FAULTS_MAX: Final = 3
_OPERATIONS_MAX: Final = 10
_CORRECT_SEEDS: Final = 500
_ETCD_SEEDS: Final = 200


class Goal(NamedTuple):
    """One figure, which is taken over the results of one labrys from all first seeds."""

    target: str
    figure: Callable[[Sequence[Result]], str]
    is_met: Callable[[Sequence[Result]], bool]


def found(results: Sequence[Result]) -> str:
    """Return how many hunts found their bug, also by first seed, and how fast."""
    count, cpu_s = _count(results), sum(one.hunt.cpu_s for one in results)
    text = f"{count} of {len(results)} found in {cpu_s:.0f} CPU s: "
    text += f"{_per_minute(results):.2f} bugs a CPU minute"
    firsts = sorted({one.first_seed for one in results})
    if len(firsts) == 1:
        return text
    groups = [[one for one in results if one.first_seed == first] for first in firsts]
    return f"{text}; by first seed {', '.join(f'{_count(one)} of {len(one)}' for one in groups)}"


def shrunk(results: Sequence[Result]) -> str:
    """Return the median size of the shrunk findings, and how many of them are small."""
    sizes = [one.hunt.shrunk for one in results if one.hunt.shrunk]
    if not sizes:
        return "no finding to shrink"
    faults, operations, cpu_s = (median(column) for column in zip(*sizes, strict=True))
    return (
        f"medians of {faults:g} faults, {operations:g} operations and {cpu_s:.1f} CPU s; "
        f"{sum(_are_small(results))} of {len(sizes)} findings have at most {_FAULTS_MAX} faults "
        f"and {_OPERATIONS_MAX} operations"
    )


def false_alarms(results: Sequence[Result]) -> str:
    """Return the verdicts of the stores without a bug."""
    return alarms([one.hunt for one in results])


def is_clean(results: Sequence[Result]) -> bool:
    """Whether no seed was invalid or ended with an error."""
    return not any(
        seed.verdict in ("invalid", "error") for one in results for seed in one.hunt.seeds
    )


def _finding(count: int, of: int, how: str, per_minute: float = 0) -> Goal:
    def is_met(results: Sequence[Result]) -> bool:
        return _count(results) * of >= count * len(results) and _per_minute(results) >= per_minute

    rate = f", and {per_minute:g} bugs a CPU minute" if per_minute else ""
    return Goal(f"{count} of {of} {how}{rate}", found, is_met)


def _no_alarm(seeds: int, of: str) -> Goal:
    def is_met(results: Sequence[Result]) -> bool:
        return is_clean(results) and sum(len(one.hunt.seeds) for one in results) >= seeds

    return Goal(f"no false alarm in {seeds} seeds of {of}", false_alarms, is_met)


_IN_BUDGET: Final = f"within {BUDGET_S} CPU s each"
GOALS: Final = {
    "yardstick": _finding(23, 25, _IN_BUDGET, per_minute=4),
    "shrinking": Goal(
        f"the median finding of the yardstick shrinks to {_FAULTS_MAX} faults and "
        f"{_OPERATIONS_MAX} operations within {SHRINK_S} CPU s",
        shrunk,
        lambda results: sum(small := _are_small(results)) * 2 > len(small),
    ),
    "held-out": _finding(8, 10, _IN_BUDGET),
    "clients-alone": _finding(45, 63, f"of raftkv with --no-invariants, {_IN_BUDGET}"),
    "invariants": _finding(60, 63, "of raftkv within 60 seeds each"),
    "correct": _no_alarm(_CORRECT_SEEDS, "the correct stores"),
    "etcd-3.4": _no_alarm(_ETCD_SEEDS, "etcd 3.4"),
}


def goals(names: Sequence[str], plan: Plan) -> int:
    """Measure these goals, and print them even after Ctrl-C; return 1 unless all are met."""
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
    today = {part: [one for one in results[part] if one.rig == plan.rigs[-1]] for part in results}
    return int(not all(GOALS[name].is_met(today[part]) for name, part in parts.items()))


def _hunts(part: str, plan: Plan, *, shrinks: bool) -> Iterator[Result]:
    match part:
        case "yardstick":
            return hunt_bugs(plan, _bugs(held_out=False), ENDLESS, BUDGET_S, shrinks=shrinks)
        case "held-out":
            return hunt_bugs(plan, _bugs(held_out=True), ENDLESS, BUDGET_S, shrinks=False)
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
            print(f"  {rig.name:<10}{state:<12}{goal.figure(own)}")
        else:
            print(f"  {rig.name:<10}not measured")


def _bugs(*, held_out: bool) -> list[Bug]:
    return [bug for store in stores() for bug in bugs_of(store) if bug.is_held_out == held_out]


def _count(results: Sequence[Result]) -> int:
    return sum(one.hunt.is_found for one in results)


def _per_minute(results: Sequence[Result]) -> float:
    return _count(results) / sum(one.hunt.cpu_s for one in results) * 60


def _are_small(results: Sequence[Result]) -> list[bool]:
    sizes = [one.hunt.shrunk for one in results if one.hunt.shrunk]
    return [size.faults <= _FAULTS_MAX and size.operations <= _OPERATIONS_MAX for size in sizes]
