"""What a weak level costs on a history full of anomalies, beside a clean history of that size.

    python -m benchmarks.weak_levels [--count 16000]

Prints the CPU seconds from file to verdict, the best of three, and their ratio to those of the
clean history at the default level. Fails if a ratio is above 2.
"""

import argparse
import json
import random
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import labrys.checkers
from labrys.checkers.transactions.levels import LEVELS, STRONGEST
from labrys.control.judging.judge import no_collection

_RATIO_MAX = 2
_STORES = {
    "split": "two copies that never talk",
    "stale": "a fifth of the reads are one write behind",
    "amnesic": "no transaction sees another one",
}
_WEAK = [
    level
    for level in LEVELS
    if LEVELS[level] <= LEVELS["strong-causal"] and level != "strong-session-causal"
]


def main(args: list[str]) -> int:
    """Judge the histories of all stores at all weak levels."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--count", type=int, default=16_000, help="transactions")
    count = parser.parse_args(args).count
    worst = 0.0
    with tempfile.TemporaryDirectory() as folder:
        for data in ("rw-register", "list-append"):
            paths = {store: Path(folder) / store for store in ("clean", *_STORES)}
            for store, path in paths.items():
                path.write_text("".join(_lines(data, store, count)))
            clean_s, _ = _measured(paths["clean"], data, STRONGEST)
            print(f"{data}, {count:,} transactions; clean: {clean_s:.2f} s")
            print(f"{'':34}" + "".join(f"{store:>24}" for store in _STORES))
            for level in _WEAK:
                row = [_measured(paths[store], data, level) for store in _STORES]
                cells = (f"{verdict} {took:.2f} s {took / clean_s:.1f}x" for took, verdict in row)
                print(f"  {level:32}" + "".join(f"{cell:>24}" for cell in cells), flush=True)
                worst = max(worst, *(took / clean_s for took, _ in row))
    print("; ".join(f"{store}: {what}" for store, what in _STORES.items()))
    print(f"worst ratio: {worst:.1f}")
    return int(worst > _RATIO_MAX)


def _measured(path: Path, data: str, level: str) -> tuple[float, str]:
    times = []
    for _ in range(3):
        with no_collection():
            began = time.process_time()
            result = labrys.checkers.check(labrys.checkers.read(path), data, level=level)
            times.append(time.process_time() - began)
    return min(times), str(result.verdict)


def _lines(data: str, store: str, count: int) -> Iterator[str]:
    """Yield the events of four clients, one transaction after the other, on changing keys."""
    rng = random.Random(1)
    copies: list[dict[int, Any]] = [{}, {}]
    behind: dict[int, Any] = {}
    for number in range(count):
        process = rng.randrange(4)
        state = {} if store == "amnesic" else copies[process % 2 if store == "split" else 0]
        done: list[list[Any]] = []
        for step in rng.sample(range(10), rng.randint(1, 4)):
            key, value = number // 25 + step, number
            if rng.random() < 0.5:
                is_stale = store == "stale" and rng.random() < 0.2
                done.append(["r", key, (behind if is_stale else state).get(key)])
                continue
            behind[key] = state.get(key)
            state[key] = [*state.get(key, ()), value] if data == "list-append" else value
            done.append(["append" if data == "list-append" else "w", key, value])
        asked = [[f, key, None if f == "r" else value] for f, key, value in done]
        for kind, micros in (("invoke", asked), ("ok", done)):
            yield json.dumps({"type": kind, "process": process, "f": "txn", "value": micros}) + "\n"


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
