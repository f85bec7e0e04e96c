"""Counts the work of a hunt, which unlike its CPU time does not depend on the machine's load.

    python -m benchmarks.counts --before COMMIT
    python -m benchmarks.counts --only half-transfer --place 1 --seeds 40

The first form prints the set-ups, starts of nodes, operations and runs until each bug is found, and
until its hunt ends. `tests/benchmarks/test_counts.py` bounds them.

The second form plays only the seed at one place of the ranked list, many times. To compare two
designs of that seed, divide its hits by its work. With 100 hits on each side, a difference of 30 %
is real.
"""

import argparse
import subprocess
from collections.abc import Sequence
from itertools import product
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

from benchmarks._measuring import counting
from benchmarks._measuring.command_line import add_seed_options, first_seeds, positive, run_main
from benchmarks._measuring.rig import Labrys, rigs
from benchmarks._measuring.running import json_lines

_ROOT: Final = Path(__file__).parent.parent
_SERVICES, _SIM = "tests/promises/services", "tests/control/sim"
BUGS: Final = {
    "half-transfer": f"{_SERVICES}/bank.py bug=halves",
    "job-runs-twice": f"{_SERVICES}/jobs.py bug=twice",
    "race": f"{_SERVICES}/stock.py bug=race",
    "expired-lease": f"{_SERVICES}/cards.py bug=lease",
    "cut-response": f"{_SIM}/sizes/mirror.py",
    "stuck-worker": f"{_SIM}/episodes/working.py style=hangs",
    "leaked-lock": f"{_SIM}/episodes/locking.py style=leaks",
    "large-write": f"{_SIM}/episodes/spilling.py style=ignores",
    "crash-in-command": f"{_SIM}/episodes/compacting.py style=in-place occasion=command",
    "crash-in-recovery": f"{_SIM}/episodes/compacting.py style=in-place occasion=recovery",
    "first-start": f"{_SIM}/episodes/migrating.py style=once",
    "replication": "benchmarks/yardstick/raft/system.py flaw=ack-before-flush",
}
"""The system file and the options of each bug."""
SEEDS: Final = 40


class Work(NamedTuple):
    """What a hunt has done, including its first run and its experiments."""

    set_ups: int
    starts: int
    operations: int
    runs: int

    @classmethod
    def of(cls, letters: bytes) -> "Work":
        """Count the letters that `counting` has written."""
        kinds = counting.SET_UP, counting.START, counting.OPERATION, counting.RUN
        return cls(*map(letters.count, kinds))

    def __str__(self) -> str:
        return "".join(f"{count:>8}" for count in self)


class Counted(NamedTuple):
    """One hunt."""

    hits: int
    """The number of invalid seeds."""
    until_finding: Work
    until_end: Work


def hunt(rig: Labrys, bug: str, first: int, seeds: int = SEEDS, place: int = 0) -> Counted:
    """Hunt until the first finding, or play the seed at one place of the list `seeds` times."""
    system, *options = BUGS[bug].split()
    words = [f"--system={_ROOT / system}", *(f"--system-option={each}" for each in options)]
    words += [f"--seed={first}", f"--seeds={seeds}", f"--findings={int(not place)}", "--jobs=1"]
    with TemporaryDirectory(prefix="benchmark-") as folder:
        file = Path(folder, "letters")
        command = [rig.python, "-P", counting.__file__, file, str(place), "hunt", "--json", *words]
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
        if done.returncode not in (0, 1) or not done.stdout:
            raise RuntimeError(f"{bug}: exit code {done.returncode}\n{done.stdout}{done.stderr}")
        letters = file.read_bytes()
    hits = sum(line.get("verdict") == "invalid" for line in json_lines(done.stdout))
    return Counted(hits, Work.of(letters.partition(counting.FINDING)[0]), Work.of(letters))


def main(arguments: Sequence[str]) -> int:
    """Print a row for each hunt."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add_seed_options(parser, 3)
    parser.add_argument("--only", nargs="+", choices=BUGS, default=[*BUGS], metavar="BUG")
    parser.add_argument("--seeds", type=positive, default=SEEDS, help="the limit for each hunt")
    parser.add_argument("--place", type=positive, default=0, help="play only this seed of a lap")
    options = parser.parse_args(arguments)
    columns = " set-ups  starts     ops    runs"
    print(f"{'':40}{'until the finding':>32}{'until the end':>32}")
    print(f"{'bug':20}{'labrys':10}{'seed':>5}{'hits':>5}{columns * 2}")
    with TemporaryDirectory(prefix="benchmark-") as folder:
        compared = rigs(options.before, Path(folder))
        for bug, first, rig in product(options.only, first_seeds(options), compared):
            hits, found, ended = hunt(rig, bug, first, options.seeds, options.place)
            print(f"{bug:20}{rig.name:10}{first:>5}{hits:>5}{found}{ended}")
    return 0


if __name__ == "__main__":
    run_main(main)
