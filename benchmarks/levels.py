"""Compare every level of consistency with an oracle that tries all orders.

    python -m benchmarks.levels rw-register [--count 2000] [--first-seed 0] [--as-long] [LEVEL ...]

Judges small random histories of transactions. Prints for each level how many histories violate it,
what became of those, and how many sound ones were judged invalid (false alarms, like what was
missed, are bugs: their seeds are printed and the command fails).
"""

import argparse
import random
import sys
from collections import Counter

from tests.checkers.transaction_histories import compared, random_txns, scrambled_txns

from labrys.checkers.transactions import inquiry, isolation, weak_levels
from labrys.checkers.transactions.levels import LEVELS

_COLUMNS = ("histories", "violations", "found", "unknown", "missed", "false alarm")


def main(args: list[str]) -> int:
    """Judge the histories of all seeds at all levels that are asked for."""
    parser = argparse.ArgumentParser(description=__doc__, add_help=True)
    parser.add_argument("data", choices=["list-append", "rw-register"])
    parser.add_argument("levels", nargs="*", metavar="LEVEL", default=[])
    parser.add_argument("--count", type=int, default=2000)
    parser.add_argument("--first-seed", type=int, default=0)
    parser.add_argument("--as-long", action="store_true", help="judge them as long ones are judged")
    asked = parser.parse_args(args)
    if asked.as_long:
        isolation.SHORT_MAX, inquiry._SURVEYED_MAX, weak_levels._BLOCK = 0, 1, 2
    levels = asked.levels or list(LEVELS)
    counts: Counter[tuple[str, str]] = Counter()
    for seed in range(asked.first_seed, asked.first_seed + asked.count):
        make = scrambled_txns if seed % 2 else random_txns
        txns = make(random.Random(f"{asked.data} {seed}"), asked.data)
        for level in levels:
            is_sound, outcome = compared(asked.data, level, txns)
            counts[level, "histories"] += 1
            counts[level, "violations"] += not is_sound
            counts[level, outcome] += 1
            if outcome in ("missed", "false alarm"):
                print(f"{outcome}: {level}, seed {seed}", flush=True)
    print(f"{asked.data:34}" + "".join(f"{column:>12}" for column in _COLUMNS))
    for level in levels:
        print(f"{level:34}" + "".join(f"{counts[level, column]:12,}" for column in _COLUMNS))
    return int(any(counts[level, bad] for level in levels for bad in ("missed", "false alarm")))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
