"""Does `labrys bisect` name the right revision, and with how many runs? A culprit is planted.

    python -m benchmarks.bisection --count 2000

No database runs: a bad revision is invalid at a rate that the search does not know. It is constant,
or one later revision changes it (a step), or each of them does a little (a ramp).
"""

import argparse
import random
from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from labrys.checkers.verdict import Verdict
from labrys.control.experiments.bisection.progress import SHOWS_WITHIN, Bisection


class Bug(NamedTuple):
    """How often a bug shows: in the first bad revision, and in the last one."""

    first: float
    last: float
    is_ramp: bool = False

    def rates(self, count: int, rng: random.Random) -> list[float]:
        """Draw the first bad one of `count` revisions, and return the rate of each."""
        good = rng.randrange(1, count if self.first == self.last else count - 1)
        bad = count - good
        if self.is_ramp:
            rates = [self.first + (self.last - self.first) * n / (bad - 1) for n in range(bad)]
        else:
            step = rng.randrange(1, max(bad, 2))
            rates = [self.first] * step + [self.last] * (bad - step)
        return [0.0] * good + rates

    def __str__(self) -> str:
        if self.first == self.last:
            return f"{self.first:.0%}"
        return f"{self.first:.0%} to {self.last:.0%}, {'ramp' if self.is_ramp else 'step'}"


BUGS = (
    *(Bug(rate, rate) for rate in (1.0, 0.5, 0.2, 0.1)),
    Bug(0.2, 1.0),
    Bug(0.1, 0.9),
    Bug(0.1, 0.9, is_ramp=True),
    Bug(0.05, 0.9),
    Bug(0.9, 0.2),
)


def bisected(
    progress: Bisection, rates: Sequence[float], tries: int, rng: random.Random
) -> tuple[str, int]:
    """Search revisions with these rates; return `right`, `wrong` or `open`, and the runs."""
    runs = 0
    while runs < tries and (revision := progress.next()) is not None:
        is_invalid = rng.random() < rates[int(revision.name)]
        revision.add(Verdict.INVALID if is_invalid else Verdict.VALID, "")
        runs += 1
    conclusion = progress.conclusion("")
    if conclusion.exit_code:
        return "open", runs
    return "right" if conclusion.suspects == [str(rates.count(0))] else "wrong", runs


def main() -> None:
    """Print a line for each bug."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--count", type=int, default=1000, help="searches for each bug")
    parser.add_argument("--revisions", type=int, default=32)
    parser.add_argument("--tries", type=int, default=400)
    parser.add_argument("--confirm", type=int, default=SHOWS_WITHIN)
    parser.add_argument("--seed", type=int, default=1)
    args = parser.parse_args()
    rng = random.Random(args.seed)
    names = [str(number) for number in range(args.revisions)]
    print(f"{'rate':<20}{'right':>8}{'wrong':>8}{'open':>8}{'runs':>7}")
    for bug in BUGS:
        found = [
            bisected(
                Bisection(names, confirm=args.confirm), bug.rates(len(names), rng), args.tries, rng
            )
            for _ in range(args.count)
        ]
        ends = Counter(end for end, _ in found)
        shares = "".join(f"{ends[end] / args.count:>8.1%}" for end in ("right", "wrong", "open"))
        print(f"{bug!s:<20}{shares}{sum(runs for _, runs in found) / args.count:>7.1f}", flush=True)


if __name__ == "__main__":
    main()
