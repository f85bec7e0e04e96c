"""What an environment costs: set-up, tear-down, and one partition of five nodes.

    python -m benchmarks.environments --write
    python -m benchmarks.environments --env ssh --runs 10 -- --hosts m1,m2,m3,m4,m5

Each figure is the median over short runs of the register workload. `nodes up` is what the
environment itself says, `set-up` ends with a write through every node, `tear-down` collects the
logs and removes everything, and a partition is the time from its plan to its rules in all nodes,
the ledger's two fsyncs included. Words behind `--` go to `labrys test` as they are.
"""

import argparse
import json
import re
import statistics
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from benchmarks._measuring import page
from benchmarks._measuring.command_line import positive, run_main


def partition_ms(history: Path) -> list[float]:
    """How long each partition and each heal took."""
    found: list[float] = []
    begun: dict[str, Any] | None = None
    for line in history.read_text().splitlines():
        op = json.loads(line)
        if op["process"] != "nemesis" or not op["f"].endswith("-partition"):
            continue
        if begun is None:
            begun = op
        else:
            found.append((op["time"] - begun["time"]) / 1e6)
            begun = None
    return found


def measure(env: str, options: argparse.Namespace) -> str:
    """Return the row of one environment."""
    up_s: list[float] = []
    set_up_s: list[float] = []
    tear_down_s: list[float] = []
    partitions_ms: list[float] = []
    for seed in range(1, options.runs + 1):
        with TemporaryDirectory(prefix="labrys-environments-") as folder:
            command = ["labrys", "test", "--json", "--env", env, "--seed", str(seed)]
            command += ["--nodes", str(options.nodes), "--runs-dir", folder, "--time-limit", "3"]
            command += ["--faults", "partition", "--fault-interval", "0.4", *options.words]
            run = subprocess.run(command, capture_output=True, text=True, check=False)
            if not run.stdout.startswith("{"):
                sys.exit(run.stderr)
            facts = json.loads(run.stdout)
            for up, unit in re.findall(r"nodes? (?:up|ready) in ([0-9.]+) (ms|s)", run.stderr):
                up_s.append(float(up) / (1000 if unit == "ms" else 1))
            set_up_s.append(facts["results"]["timings"]["setup_s"])
            tear_down_s.append(facts["results"]["timings"]["teardown_s"])
            partitions_ms += partition_ms(Path(facts["path"], "history.jsonl"))
    times = (f"{statistics.median(each):.2f} s" for each in (up_s, set_up_s, tear_down_s))
    return page.row(f"`{env}`", *times, f"{statistics.median(partitions_ms):.0f} ms")


def main(arguments: Sequence[str]) -> int:
    """Print a row for each environment."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--env", action="append", help="default: netns and docker")
    parser.add_argument("--runs", type=positive, default=5)
    parser.add_argument("--nodes", type=positive, default=5)
    parser.add_argument("words", nargs="*", help="more words for labrys test")
    page.add_write_option(parser)
    options = parser.parse_args(arguments)
    table = [page.heading("Environment", "Nodes up", "Set-up", "Tear-down", "One partition")]
    table += [measure(env, options) for env in options.env or ("netns", "docker")]
    print(*table, sep="\n")
    if options.write:
        page.write("Environments", table, "benchmarks.environments", arguments)
    return 0


if __name__ == "__main__":
    run_main(main)
