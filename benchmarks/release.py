"""Compares the speed of this checkout with another one, such as a release, in one run.

    python -m benchmarks.release PATH      # a checkout whose .venv exists

Each case runs in both checkouts by turns. The figures are CPU seconds, including child processes,
and the least of several runs. A ratio above 1 means that this checkout is slower.
"""

import argparse
import os
import subprocess
import tempfile
from pathlib import Path
from typing import Final

from benchmarks.checkers import CASES

HERE: Final = Path(__file__).resolve().parents[1]
_MINUTE: Final = (
    *("-m", "labrys", "test", "--env", "sim", "--faults", "partition,kill"),
    *("--time-limit", "60", "--seed", "1", "--to-the-end"),
)
_PROGRAM: Final = ("--system", str(HERE / "control/systems/example/mydb.py"), "--rate", "50")
_VERDICTS: Final = (0, 1, 3)


def cpu_seconds(checkout: Path, arguments: tuple[str, ...]) -> float:
    """Run the Python of a checkout with these arguments, and return its CPU time."""
    before = os.times()
    command = [checkout / ".venv/bin/python", *arguments]
    done = subprocess.run(command, cwd=checkout, capture_output=True, text=True, check=False)
    after = os.times()
    if done.returncode not in _VERDICTS or "Traceback" in done.stderr:
        raise SystemExit(f"{checkout}: {' '.join(arguments)} failed:\n{done.stderr}")
    used = after.children_user + after.children_system
    return used - before.children_user - before.children_system


def main() -> None:
    """Print both times and their ratio for each case."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("other", type=Path, help="the checkout to compare with")
    parser.add_argument("--turns", type=int, default=3, help="how often each case runs")
    wish = parser.parse_args()
    checkouts = HERE, wish.other.resolve()
    with tempfile.TemporaryDirectory() as runs:
        minute = (*_MINUTE, "--runs-dir", runs)
        cases = {
            "a simulated minute of raftkv": minute,
            "a simulated minute of a Python program": (*minute, *_PROGRAM),
            f"all {len(CASES)} cases of benchmarks.checkers": ("-m", "benchmarks.checkers"),
        }
        print(f"{'':42}{'this':>8}{'other':>8}{'ratio':>7}")
        for name, arguments in cases.items():
            turns = [
                [cpu_seconds(each, arguments) for each in checkouts] for _ in range(wish.turns)
            ]
            this, other = map(min, zip(*turns, strict=True))
            print(f"{name:42}{this:8.2f}{other:8.2f}{this / other:7.2f}", flush=True)


if __name__ == "__main__":
    main()
