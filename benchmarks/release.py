"""Compares the speed of this checkout with another one, such as a release, in one run.

    python -m benchmarks.release PATH      # a checkout whose .venv exists

The simulations run in both checkouts by turns; their figures are CPU seconds, including child
processes, and the least of several runs. The check at the end of a run is timed by the run itself.
`benchmarks.checkers` runs in both at the same time, and reports its own times. A ratio above 1
means that this checkout is slower.
"""

import argparse
import json
import os
import re
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

HERE: Final = Path(__file__).resolve().parents[1]
_MINUTE: Final = (
    *("-m", "labrys", "test", "--env", "sim", "--faults", "partition,kill"),
    *("--time-limit", "60", "--seed", "1", "--to-the-end"),
)
_PROGRAM: Final = ("--system", str(HERE / "control/systems/example/mydb.py"), "--rate", "50")
_VERDICTS: Final = (0, 1, 3)


def output(checkout: Path, arguments: tuple[str, ...]) -> str:
    """Run the Python of a checkout with these arguments, and return what it prints."""
    command = [checkout / ".venv/bin/python", *arguments]
    done = subprocess.run(command, cwd=checkout, capture_output=True, text=True, check=False)
    if done.returncode not in _VERDICTS or "Traceback" in done.stderr:
        raise SystemExit(f"{checkout}: {' '.join(arguments)} failed:\n{done.stderr}")
    return done.stdout


def cpu_seconds(checkout: Path, arguments: tuple[str, ...]) -> float:
    """Return the CPU time that such a run takes."""
    before = os.times()
    output(checkout, arguments)
    after = os.times()
    used = after.children_user + after.children_system
    return used - before.children_user - before.children_system


def check_seconds(runs: Path) -> float:
    """Return how long the latest run took to check its history."""
    return float(json.loads((runs / "latest/results.json").read_text())["timings"]["check_s"])


def checker_seconds(checkout: Path) -> dict[str, float]:
    """Return the time of each case of the checker benchmark."""
    printed = output(checkout, ("-m", "benchmarks.checkers"))
    cases = re.findall(r"(?m)^(.{52}) .*?(\d+\.\d+) (m?)s\b", printed)
    return {name.strip(): float(time) / (1000 if milli else 1) for name, time, milli in cases}


def show(name: str, this: float, other: float) -> None:
    """Print one line of the table."""
    ratio = f"{this / other:.2f}" if other else "-"
    print(f"{name:54}{this:8.3f}{other:8.3f}{ratio:>7}", flush=True)


def main() -> None:
    """Print both times and their ratio for each case."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("other", type=Path, help="the checkout to compare with")
    parser.add_argument("--turns", type=int, default=3, help="how often each simulation runs")
    wish = parser.parse_args()
    checkouts = HERE, wish.other.resolve()
    with tempfile.TemporaryDirectory() as runs:
        minute = (*_MINUTE, "--runs-dir", runs)
        cases = {
            "a simulated minute of raftkv": minute,
            "a simulated minute of a Python program": (*minute, *_PROGRAM),
        }
        print(f"{'':54}{'this':>8}{'other':>8}{'ratio':>7}")
        for name, arguments in cases.items():
            turns = [
                [(cpu_seconds(each, arguments), check_seconds(Path(runs))) for each in checkouts]
                for _ in range(wish.turns)
            ]
            for place, what in enumerate((name, "  the check at its end")):
                least = (min(one[place] for one in each) for each in zip(*turns, strict=True))
                show(what, *least)
    with ThreadPoolExecutor() as pool:
        these, others = pool.map(checker_seconds, checkouts)
    shared = [name for name in these if name in others]
    for name in shared:
        show(name, these[name], others[name])
    show("all checker cases", *(sum(map(each.__getitem__, shared)) for each in (these, others)))


if __name__ == "__main__":
    main()
