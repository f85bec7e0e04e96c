"""Whole simulated runs: the same seed is the same run, wherever and however often."""

import hashlib
import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any, Final

import pytest

from labrys.checkers.fault_kinds import ALL
from labrys.control.environments.backends import SIM_RAFTKV
from labrys.control.nemesis.registry import PACKAGES
from labrys.control.report.data.build import report_data
from labrys.control.store.run_directory import RunDirectory
from labrys.control.store.run_files import read_run

pytestmark = pytest.mark.integration

LABRYS = Path(sys.executable).with_name("labrys")
SEEDS = range(1, 1 + int(os.environ.get("LABRYS_SIM_SEEDS", "8")))
"""How many are run twice; 50 take a minute."""
_MANY = """\
import sys
from pathlib import Path
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve
kinds = sys.argv[1].split(",")
for seed in map(int, sys.argv[2:]):
    some = [kinds[(5 * seed + place) % len(kinds)] for place in range(5)]
    spec = resolve({
        "env": "sim", "seed": seed, "nodes": 3 + 2 * (seed % 2), "time_limit": 4.0, "rate": 100.0,
        "fault_interval": 1.0, "faults": some, "name": f"seed-{seed}",
        "system_options": {"snapshot-entries": 50} if seed % 3 == 0 else {},
    })
    run_test(spec, Path("runs"), RunOptions(draw=False))
"""


def _begin(folder: Path, hash_seed: str, seeds: range) -> "subprocess.Popen[bytes]":
    folder.mkdir()
    kinds = ",".join(kind for kind in ALL if kind not in SIM_RAFTKV.refused_faults)
    return subprocess.Popen(
        [sys.executable, "-c", _MANY, kinds, *map(str, seeds)],
        cwd=folder,
        env={**os.environ, "PYTHONHASHSEED": hash_seed},
    )


def _facts(folder: Path, seed: int) -> dict[str, Any]:
    run = folder / f"runs/seed-{seed}/latest"
    results = json.loads((run / "results.json").read_text())
    return {
        "history": hashlib.sha256((run / "history.jsonl").read_bytes()).hexdigest(),
        "faults": hashlib.sha256((run / "faults.jsonl").read_bytes()).hexdigest(),
        "verdict": results["verdict"],
        "errors": results["errors"],
        "end_states": {
            node: state and {**state, "started_at": None}
            for node, state in results["end_states"].items()
        },
    }


@pytest.mark.nightly_cases("first")
@pytest.mark.parametrize("seeds", [SEEDS[:3], SEEDS[3:]], ids=["first", "others"])
def test_a_seed_is_the_same_run_in_another_process_with_another_hash_seed(
    tmp_path: Path, seeds: range
) -> None:
    processes = [_begin(tmp_path / seed, seed, seeds) for seed in ("0", "4711")]
    assert [process.wait() for process in processes] == [0, 0]
    histories = set()
    for seed in seeds:
        once, again = (_facts(tmp_path / hash_seed, seed) for hash_seed in ("0", "4711"))
        assert once == again
        assert once["errors"] == []
        assert once["verdict"] in ("valid", "unknown"), f"seed {seed}: the correct node failed"
        histories.add(once["history"])
    assert len(histories) == len(seeds)


FOUND: Final = {
    # Of five nodes two were damaged, a third one replaced, and all three emptied: they took
    # themselves for a new cluster beside the two that were left.
    100338: "--system-option snapshot-entries=1000 --system-option append-entries=5 "
    "--system-option inflight-appends=2 --system-option segment-kib=16 --option ops_per_key=20 "
    "--option threads_per_key=1 --option sessions=true --faults delay:one+majority,bandwidth,"
    "slow-cpu,disk,corrupt:truncate+lose-data,membership --fault-interval 4.7 --fault-quiet 0.27 "
    "--faults-at-once 3 --time-limit 10 --rate 28 --concurrency 5",
}
"""Seeds of hunts that broke a promise of the correct node once, with their flags."""


@pytest.mark.parametrize("seed", FOUND)
def test_what_a_hunt_has_found_is_mended(folder: Path, seed: int) -> None:
    words = ["test", "--env", "sim", *FOUND[seed].split(), "--seed", str(seed)]
    done = subprocess.run(
        [LABRYS, *words, "--runs-dir", str(folder)], capture_output=True, text=True, check=False
    )
    assert done.returncode in (0, 3), done.stdout
    results = json.loads((folder / "latest" / "results.json").read_text())
    assert results["checkers"]["raft"]["verdict"] == "valid"


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    return tmp_path / "runs"


def _labrys(folder: Path, *words: str) -> "subprocess.CompletedProcess[str]":
    argv = [str(LABRYS), "test", "--env", "sim", "--runs-dir", str(folder), *words]
    return subprocess.run(argv, capture_output=True, text=True, check=False)


def test_a_run_as_a_user_starts_it(folder: Path) -> None:
    words = ("--faults", "partition,kill,pause", "--fault-interval", "2", "--time-limit", "15")
    done = _labrys(folder, *words, "--rate", "50", "--seed", "3")
    assert done.returncode == 0, done.stdout + done.stderr
    run = folder / "latest"
    assert "x real time" in RunDirectory(run).log.read_text()
    results = json.loads((run / "results.json").read_text())
    assert results["environment"] == "sim"
    assert results["checkers"]["coverage"]["verdict"] == "valid"
    assert {path.name for path in run.iterdir()} >= {
        "history.jsonl", "faults.jsonl", "report.html", "junit.xml", "test.yaml", "run.log",
    }  # fmt: skip
    assert {path.name for path in (run / "nodes").glob("*/log")} == {"log"}
    again = _labrys(folder, str(run / "test.yaml"))
    assert again.returncode == 0, again.stdout + again.stderr


def test_a_planted_bug_is_found(folder: Path) -> None:
    done = _labrys(
        folder, "--bug", "stale-read", "--faults", "partition", "--time-limit", "15",
        "--fault-interval", "2", "--seed", "1",
    )  # fmt: skip
    assert done.returncode == 1, done.stdout + done.stderr
    assert "INVALID" in done.stdout


def test_a_broken_promise_ends_the_run_at_that_step(folder: Path) -> None:
    done = _labrys(folder, "--bug", "early-ack", "--time-limit", "15", "--seed", "1")
    assert done.returncode == 1, done.stdout + done.stderr
    assert "Broken Raft invariant (durability): entry 1 is committed" in done.stdout
    log = (folder / "latest/run.log").read_text()
    assert "a Raft invariant was violated: durability: entry 1 is committed" in log
    results = json.loads((folder / "latest/results.json").read_text())
    assert results["checkers"]["raft"]["verdict"] == "invalid"
    assert results["duration_s"] < 10
    (finding, *_) = results["checkers"]["raft"]["findings"]
    assert "(durability): entry 1 is committed, but is on no disk" in finding["message"]
    hints = [c["hint"] for c in results["checkers"].values() if c["verdict"] == "unknown"]
    assert hints
    assert all("--no-invariants" in hint for hint in hints), "a longer run would end here, too"
    page = report_data(read_run(folder / "latest"))
    assert page.anomalies[0].end <= page.end, "the timeline reaches it, although nothing was asked"


def test_what_cannot_be_simulated_is_refused_by_name(folder: Path) -> None:
    done = _labrys(folder, "--leave-cluster")
    assert (done.returncode, "--leave-cluster" in done.stderr) == (2, True)


def test_every_kind_of_fault_can_be_simulated() -> None:
    left_out = {"answers", "fragment", "silence", "upgrade", "age"}
    assert SIM_RAFTKV.refused_faults.keys() == left_out, (
        "raftkv has no TCP connections, it has one version, and its timers ignore clocks"
    )
    assert all(package.is_offered("sim") for package in PACKAGES.values())
