"""The manual's tables of simulated hunts. Each has one row for each first seed."""

from collections.abc import Iterable, Iterator, Sequence
from statistics import median
from typing import NamedTuple

from benchmarks._measuring import page
from benchmarks._measuring.results import Result, are_small, by_first_seed, count_found, verdicts_of


class Bugs(NamedTuple):
    """The hunts of one set of bugs."""

    name: str
    tuning: str
    """Whether the bugs guided the tuning of the hunt."""
    results: Sequence[Result]
    lists_misses: bool = True


def found(sets: Iterable[Bugs]) -> Iterator[str]:
    """Yield the table of the bugs that were found and missed."""
    columns = "First seed", "Found", "CPU seconds to a finding", "Seeds in a miss", "Missed"
    yield page.heading("Bugs", "Guided the tuning", *columns)
    for bugs in sets:
        for first, results in by_first_seed(bugs.results):
            missed = [one for one in results if not one.hunt.finding]
            yield page.row(
                bugs.name,
                bugs.tuning,
                first,
                f"{count_found(results)} of {len(results)}",
                page.middle([one.hunt.cpu_s for one in results if one.hunt.finding]),
                page.middle([len(one.hunt.runs) for one in missed]),
                page.names(one.bug for one in missed if bugs.lists_misses),
            )


def shrunk(all_results: Sequence[Result]) -> Iterator[str]:
    """Yield the table of what shrinking has left of the findings."""
    yield page.heading("First seed", "Faults", "Operations", "Small findings")
    for first, results in by_first_seed([one for one in all_results if one.hunt.shrunk]):
        sizes = [one.hunt.shrunk for one in results if one.hunt.shrunk]
        yield page.row(
            first,
            f"{median(size.faults for size in sizes):g}",
            f"{median(size.operations for size in sizes):g}",
            f"{sum(are_small(results))} of {len(sizes)}",
        )


def false_alarms(all_results: Sequence[Result]) -> Iterator[str]:
    """Yield the table of the verdicts of correct stores."""
    yield page.heading("First seed", "Valid", "Inconclusive", "Errors", "False alarms")
    for first, results in by_first_seed(all_results):
        counts = verdicts_of(results)
        yield page.row(first, *(counts[name] for name in ("valid", "unknown", "error", "invalid")))
