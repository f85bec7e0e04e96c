"""A binary search for the first bad revision, where a bad one fails only in some of its runs.

Before the first bad revision no run is invalid. From it on, each run is invalid at the same unknown
rate. So an invalid run acquits all later revisions of being the first, for certain, while a valid
run only makes the earlier ones less probable: by how much depends on the rate, which the same runs
show. The next run is that of which the most information about the first bad revision is expected.

All functions take the results of all revisions, in order. Their cost is linear in the revisions.
"""

from collections.abc import Sequence
from functools import cache
from itertools import accumulate
from math import exp, lgamma, log2
from typing import Final, NamedTuple

SURE: Final = 0.975
"""The probability at which the search ends. More than 19 in 20, since the rate is a guess, too."""
RUNS_MAX: Final = 1000
"""More runs would need smaller numbers than a float has."""
CONFIRM: Final = 40
"""The valid runs that confirm an answer. A bug that shows in 1 of 10 runs passes so many in 1.5 %
of cases, and a search may give it several chances."""
_ALWAYS: Final = 0.4
"""How probable it is, before any run, that the bug shows in every run."""
_RARE: Final = 0.5
"""Otherwise the rate has the distribution Beta(_RARE, 1): lower rates are more probable."""


class Results(NamedTuple):
    """The results of the runs of one revision."""

    invalid: int = 0
    valid: int = 0


def probabilities(results: Sequence[Results]) -> list[float]:
    """Return for each revision how probable it is that it is the first bad one."""
    likelihoods = [_likelihood(*seen) if seen else 0.0 for seen in _if_first(results)]
    total = sum(likelihoods)
    return [each / total for each in likelihoods]


def suspects(results: Sequence[Results]) -> list[int]:
    """Return the fewest revisions of which one is the first bad one, as good as surely."""
    found = probabilities(results)
    chosen: list[int] = []
    missed = 1.0
    for revision in sorted(range(len(found)), key=found.__getitem__, reverse=True):
        chosen.append(revision)
        missed -= found[revision]
        if missed <= 1 - SURE:
            break
    return sorted(chosen)


def next_run(results: Sequence[Results]) -> int:
    """Return the revision to run next: first both ends, the last one until it is seen to fail."""
    if not results[-1].invalid:
        return len(results) - 1
    if not any(results[0]):
        return 0
    expected = information(results)
    return expected.index(max(expected))


def information(results: Sequence[Results]) -> list[float]:
    """Return how many bits about the first bad revision a run of each revision is expected to
    give."""
    rates = [
        _likelihood(seen.invalid + 1, seen.valid) / _likelihood(*seen) if seen else 0.0
        for seen in _if_first(results)
    ]
    found = probabilities(results)
    # A revision fails at its rate if the first bad one is itself or an earlier one.
    fails = accumulate(chance * rate for chance, rate in zip(found, rates, strict=True))
    noise = accumulate(chance * _bits(rate) for chance, rate in zip(found, rates, strict=True))
    return [_bits(min(all_, 1.0)) - lost for all_, lost in zip(fails, noise, strict=True)]


def _if_first(results: Sequence[Results]) -> list[Results | None]:
    """Return for each revision the results of all bad ones if it is the first, or None if it
    cannot be."""
    found: list[Results | None] = []
    invalid = sum(each.invalid for each in results)
    valid = sum(each.valid for each in results)
    is_possible = True
    for each in results:
        found.append(Results(invalid, valid) if is_possible else None)
        is_possible = is_possible and not each.invalid
        valid -= each.valid
    return found


@cache
def _likelihood(invalid: int, valid: int) -> float:
    """Return how probable these results of bad revisions are, over all rates."""
    sometimes = _beta(_RARE + invalid, 1 + valid) / _beta(_RARE, 1)
    return _ALWAYS * (valid == 0) + (1 - _ALWAYS) * sometimes


def _beta(a: float, b: float) -> float:
    return exp(lgamma(a) + lgamma(b) - lgamma(a + b))


def _bits(chance: float) -> float:
    """Return the entropy of an event."""
    return -sum(each * log2(each) for each in (chance, 1 - chance) if each > 0)
