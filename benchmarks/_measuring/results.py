"""The results of many hunts, and their totals in words."""

from collections import Counter
from collections.abc import Iterator, Sequence
from statistics import median
from typing import Final, NamedTuple

from benchmarks._measuring.rig import Hunt, Labrys, Run

FAULTS_MAX: Final = 3
OPERATIONS_MAX: Final = 10
"""A shrunk finding is small if it is within both limits."""
HEADING: Final = (
    f"{'bug':<44}{'labrys':<16}{'from':>5}  {'found':<6}{'CPU s':>6}{'seeds':>7}  finding"
)


class Plan(NamedTuple):
    """What all hunts of one command have in common."""

    rigs: Sequence[Labrys]
    first_seeds: Sequence[int]
    jobs: int
    words: Sequence[str] = ()
    """More arguments for `labrys hunt`."""


class Result(NamedTuple):
    """One finished hunt."""

    rig: Labrys
    first_seed: int
    hunt: Hunt
    group: str = "tuned"
    """The group of its bug, if that is a planted one."""
    bug: str = ""

    def row(self) -> str:
        """Return its line of the table that begins with `HEADING`."""
        runs, cpu_s, finding, shrunk = self.hunt
        text = described(finding) if finding else _missed(runs)
        if shrunk and shrunk.faults < float("inf"):
            text += f"; shrunk to {shrunk.faults} faults, {shrunk.operations} operations"
            text += f" in {shrunk.cpu_s:.1f} CPU s"
        elif shrunk:
            text += f"; not shrunk in {shrunk.cpu_s:.1f} CPU s"
        return (
            f"{self.bug:<44}{self.rig.name:<16}{self.first_seed:5}  {'yes' if finding else 'no':<6}"
            f"{cpu_s:6.1f}{len(runs):7}  {text}"
        )


def count_found(results: Sequence[Result]) -> int:
    """Return how many hunts found their bug."""
    return sum(one.hunt.finding is not None for one in results)


def by_first_seed(results: Sequence[Result]) -> Iterator[tuple[int, list[Result]]]:
    """Yield each first seed with its results."""
    for first in sorted({one.first_seed for one in results}):
        yield first, [one for one in results if one.first_seed == first]


def per_minute(results: Sequence[Result]) -> float:
    """Return how many bugs the hunts found per CPU minute."""
    return count_found(results) / sum(one.hunt.cpu_s for one in results) * 60


def found(results: Sequence[Result]) -> str:
    """Return how many hunts found their bug, also by first seed, and how fast."""
    cpu_s = sum(one.hunt.cpu_s for one in results)
    text = f"{count_found(results)} of {len(results)} found in {cpu_s:.0f} CPU s: "
    text += f"{per_minute(results):.2f} bugs a CPU minute"
    groups = [group for _, group in by_first_seed(results)]
    if len(groups) == 1:
        return text
    shares = ", ".join(f"{count_found(group)} of {len(group)}" for group in groups)
    return f"{text}; by first seed {shares}"


def are_small(results: Sequence[Result]) -> list[bool]:
    """Return, for each finding that was shrunk, whether it became small."""
    sizes = [one.hunt.shrunk for one in results if one.hunt.shrunk]
    return [size.faults <= FAULTS_MAX and size.operations <= OPERATIONS_MAX for size in sizes]


def shrunk(results: Sequence[Result]) -> str:
    """Return the median size of the shrunk findings, and how many of them are small."""
    sizes = [one.hunt.shrunk for one in results if one.hunt.shrunk]
    if not sizes:
        return "no finding to shrink"
    faults = median(size.faults for size in sizes)
    operations = median(size.operations for size in sizes)
    cpu_s = median(size.cpu_s for size in sizes)
    return (
        f"medians of {faults:g} faults, {operations:g} operations and {cpu_s:.1f} CPU s; "
        f"{sum(are_small(results))} of {len(sizes)} findings have at most {FAULTS_MAX} faults "
        f"and {OPERATIONS_MAX} operations"
    )


def verdicts_of(results: Sequence[Result]) -> Counter[str]:
    """Count the verdicts of all seeds."""
    return Counter(run.verdict for one in results for run in one.hunt.runs)


def false_alarms(results: Sequence[Result]) -> str:
    """Return the verdicts of hunts of programs without a bug."""
    counts = verdicts_of(results)
    return (
        f"{counts['invalid']} false alarms in {counts.total()} seeds; {counts['unknown']} unknown, "
        f"{counts['error']} errors; {sum(one.hunt.cpu_s for one in results):.0f} CPU s"
    )


def is_clean(results: Sequence[Result]) -> bool:
    """Whether no seed was invalid or ended with an error."""
    return verdicts_of(results).keys().isdisjoint(("invalid", "error"))


def described(run: Run) -> str:
    """Return the seed and the failures of a run."""
    return f"seed {run.seed}, {', '.join(run.failures) or run.verdict}"


def verdicts(runs: Sequence[Run]) -> str:
    """Return how many runs had each verdict."""
    counts = Counter(run.verdict for run in runs)
    return ", ".join(f"{count} {name}" for name, count in counts.most_common()) or "no seed ended"


def _missed(runs: Sequence[Run]) -> str:
    """Return what a hunt saw instead of its bug."""
    shared = {name for run in runs if run.verdict == "invalid" for name in run.failures}
    errors = [run.why for run in runs if run.verdict == "error"]
    also = f"; also without the bug: {', '.join(sorted(shared))}" if shared else ""
    return f"({verdicts(runs)}{also}{f'; {errors[0]}' if errors else ''})"
