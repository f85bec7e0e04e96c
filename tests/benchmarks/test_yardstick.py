"""The yardstick's runner works, and the scripts still show their bugs."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
STORES = ROOT / "benchmarks" / "yardstick"
ONE_BUG = ("--store", "raft", "--bug", "ack-before-flush")
ITS_SCRIPT = ("--", str(STORES / "raft" / "bugs" / "ack-before-flush.yaml"))


def yardstick(*words):
    command = [sys.executable, "-m", "benchmarks.yardstick", *words]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    if "perf_event_open" in done.stderr:
        pytest.skip(f"CPU time cannot be counted here: {done.stderr.strip()}")
    return done


def test_a_hunt_prints_the_finding_and_what_it_cost():
    done = yardstick("hunt", *ONE_BUG, *ITS_SCRIPT)
    assert done.returncode == 0, done.stderr
    assert re.search(r"raft/ack-before-flush +tuned +now +yes +[\d.]+ +\d+  lost\n", done.stdout)
    assert re.search(r"now +tuned +1 of +1 found", done.stdout)


def test_a_hunt_ends_when_its_budget_is_used_up():
    no_end = ("--", "--no-swarm", "--faults", "none", "--time-limit", "1h")
    done = yardstick("hunt", *ONE_BUG, "--budget", "1", *no_end)
    assert done.returncode == 0, done.stderr
    assert re.search(r"now +all +0 of +1 found", done.stdout)


def test_a_bug_that_does_not_exist_is_refused():
    done = yardstick("hunt", "--store", "raft", "--bug", "none-such")
    assert done.returncode == 2
    assert "--bug none-such: no such bug in raft" in done.stderr


@pytest.mark.nightly
def test_a_bug_of_raftkv_is_hunted_and_confirmed_by_a_run_without_it():
    done = yardstick("hunt", "--store", "raftkv", "--bug", "stale-read", "--", "--no-invariants")
    assert done.returncode == 0, done.stderr
    assert re.search(r"raftkv/stale-read +tuned +now +yes ", done.stdout)


@pytest.mark.nightly
@pytest.mark.timeout(900)
def test_a_goal_is_printed_with_its_figure():
    done = yardstick("goals", "--only", "etcd-3.5.1")
    assert done.returncode == 0, done.stderr
    assert "# etcd-3.5.1; the goal: found" in done.stdout
    assert re.search(r"now +all +1 of +1 found", done.stdout)


@pytest.mark.nightly
def test_a_commit_is_measured_beside_today():
    done = yardstick("hunt", *ONE_BUG, "--before", "HEAD", *ITS_SCRIPT)
    assert done.returncode == 0, done.stderr
    assert re.findall(r"(\w+) +all +1 of +1 found", done.stdout) == ["HEAD", "now"]


@pytest.mark.nightly
@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    "script",
    sorted(STORES.glob("*/bugs/*.yaml")),
    ids=lambda path: f"{path.parts[-3]}/{path.stem}",
)
def test_a_script_is_invalid_with_its_bug_and_only_then(script):
    done = yardstick("show", "--store", script.parts[-3], "--bug", script.stem)
    assert done.returncode == 0, done.stdout + done.stderr
