"""What a seed of a simulated compose file costs, beside the same test on real containers.

    python -m benchmarks.compose --compose compose.yaml --system ./shop.py

Each of `--seeds` seeds runs for 8 s with kills and partitions, first in the simulation and then in
Docker. One hunt then runs the same seeds in the simulation. It starts labrys only once, and its
total is divided by the number of seeds. Arguments after `--` are passed to labrys unchanged. A
first run builds and exports the images, and is not counted.

The first column is the CPU time of labrys and all its descendants. It does not include Docker's
containers, so the second column covers the whole machine, which must be otherwise idle.
"""

import argparse
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

from benchmarks.native import open_counter

_TEST: Final = ("--time-limit", "8", "--faults", "kill,partition", "--rate", "50")
_VALID_OR_UNKNOWN: Final = (0, 3)
_IDLE: Final = (3, 4, 7)
"""The columns of /proc/stat for idle time, waiting for the disk, and time stolen by the host."""


class Cost(NamedTuple):
    """The seconds that one run took."""

    own_cpu: float
    machine_cpu: float
    wall: float


def _machine_cpu_s() -> float:
    ticks = Path("/proc/stat").read_text().split()[1:9]
    return sum(int(n) for at, n in enumerate(ticks) if at not in _IDLE) / os.sysconf("SC_CLK_TCK")


def _cost(env: str, seed: int, words: Sequence[str], subcommand: str = "test") -> Cost:
    with TemporaryDirectory(prefix="labrys-compose-") as folder:
        command = [sys.executable, "-m", "labrys", subcommand, "--json", "--runs-dir", folder]
        command += ["--env", env, "--seed", str(seed), *words]
        counter, machine_s, began_s = open_counter(), _machine_cpu_s(), time.monotonic()
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        own_s = int.from_bytes(os.read(counter, 8), sys.byteorder) / 1e9
        os.close(counter)
        cost = Cost(own_s, _machine_cpu_s() - machine_s, time.monotonic() - began_s)
    if done.returncode not in _VALID_OR_UNKNOWN:
        sys.exit(f"{' '.join(command)}: exit code {done.returncode}\n{done.stderr}")
    return cost


def main() -> int:
    """Print the median costs of both, and their ratio."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--compose", required=True, metavar="FILE")
    parser.add_argument("--system", required=True, metavar="FILE")
    parser.add_argument("--seeds", type=int, default=5)
    parser.add_argument("words", nargs="*", help="more flags for labrys test, behind --")
    options = parser.parse_args()
    words = ["--compose", options.compose, "--system", options.system, *_TEST, *options.words]
    _cost("sim", 0, words)
    costs: dict[str, list[Cost]] = {"sim": [], "docker": []}
    for seed in range(1, options.seeds + 1):
        for env, found in costs.items():
            found.append(_cost(env, seed, words))
    sim, docker = (Cost(*map(statistics.median, zip(*its, strict=True))) for its in costs.values())
    same_seeds = ["--no-swarm", "--jobs", "1", "--seeds", str(options.seeds)]
    hunt = Cost(*(total / options.seeds for total in _cost("sim", 1, words + same_seeds, "hunt")))
    print("for each seed      labrys CPU s  machine CPU s  wall s")
    for row, cost in (("hunt, mean", hunt), ("sim, median", sim), ("docker, median", docker)):
        print(f"{row:<18}{cost.own_cpu:13.1f}{cost.machine_cpu:15.1f}{cost.wall:8.1f}")
    cpu, wall = sim.machine_cpu / docker.machine_cpu, sim.wall / docker.wall
    print(f"a simulated test takes {cpu:.2f} of Docker's CPU time and {wall:.2f} of its wall time")
    return 0


if __name__ == "__main__":
    sys.exit(main())
