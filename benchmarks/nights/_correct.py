"""Runs a suite of short simulated tests of correct systems, in which nothing may fail."""

import math
from collections import Counter
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import yaml
from benchmarks.nights._commands import labrys
from benchmarks.yardstick._stores import system

_TESTS: Final = [
    *(
        {"nodes": 3, "faults": faults, "workload": workload}
        for faults in ("partition,kill", "partition,kill,pause", "leadership,partition")
        for workload in ("register", "bank")
    ),
    {"system": system("raft"), "nodes": 3, "faults": "partition,kill", "follow_leader": True},
    {"system": system("lsm"), "nodes": 1, "faults": "kill,power", "faults_at_once": 1},
]


def run(runs: int, seed: int) -> bool:
    """Run at least this many tests, and return whether all are valid."""
    suite = {
        "test": {"env": "sim", "time_limit": 5, "rate": 20, "fault_interval": 1},
        "include": _TESTS,
    }
    words = ["suite", "short.yaml", "--seed", str(seed), "--jobs", "1"]
    with TemporaryDirectory(prefix="nights-") as folder:
        Path(folder, "short.yaml").write_text(yaml.safe_dump(suite))
        printed = labrys(Path(folder), [*words, "--count", str(math.ceil(runs / len(_TESTS)))])
    *results, summary = printed.lines
    for result in results:
        if result["verdict"] != "valid":
            print(f"{result['cell']}, seed {result['seed']}: {result['verdict']}: {result['why']}")
    verdicts = Counter(result["verdict"] for result in results)
    replaced = sum(len(result["replaced"]) for result in results)
    print(
        f"{verdicts['valid']} of {len(results)} tests are valid; {replaced} inconclusive runs were "
        f"replaced; {printed.cpu_s:.0f} CPU s"
    )
    return summary["exit"] == 0
