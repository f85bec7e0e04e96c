"""The yardstick's runner works, and the scripts still show their bugs."""

import math
import re
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest
from benchmarks._measuring.results import Plan, Result
from benchmarks._measuring.rig import Hunt, Labrys, Run, Shrunk
from benchmarks.goals import GOALS, goals
from benchmarks.yardstick._stores import RAFTKV, bugs_of, stores, without_script

pytestmark = pytest.mark.integration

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


@pytest.mark.integration(needs="simulator")
def test_a_hunt_prints_the_finding_and_what_it_cost():
    done = yardstick("hunt", *ONE_BUG, *ITS_SCRIPT)
    assert done.returncode == 0, done.stderr
    assert re.search(
        r"raft/ack-before-flush +now +1 +yes +[\d.]+ +\d+  seed \d+, \S+:lost\n", done.stdout
    )
    assert re.search(r"now +tuned +1 of +1 found", done.stdout)


@pytest.mark.integration(needs="simulator")
def test_a_hunt_ends_when_its_budget_is_used_up():
    no_end = ("--", "--no-swarm", "--faults", "none", "--time-limit", "1h")
    done = yardstick("hunt", *ONE_BUG, "--budget", "1", *no_end)
    assert done.returncode == 0, done.stderr
    assert re.search(r"now +tuned +0 of +1 found", done.stdout)


def results(*verdicts, cpu_s=10, shrunk=None):
    runs = [Run(1, verdict) for verdict in verdicts]
    hunts = [Hunt([run], cpu_s, run if run.verdict == "invalid" else None, shrunk) for run in runs]
    return [Result(Labrys(), 1, hunt) for hunt in hunts]


@pytest.mark.parametrize(
    ("found", "cpu_s", "is_met"), [(72, 14, True), (71, 13, False), (72, 15, False)]
)
def test_the_yardstick_needs_both_the_count_and_the_rate(found, cpu_s, is_met):
    verdicts = ["invalid"] * found + ["valid"] * (75 - found)
    assert GOALS["yardstick"].is_met(results(*verdicts, cpu_s=cpu_s)) == is_met


@pytest.mark.parametrize(
    ("middle", "is_met"),
    [((3, 10), True), ((4, 10), False), ((3, 11), False), ((math.inf, math.inf), False)],
)
def test_the_median_finding_must_be_small_in_both_ways(middle, is_met):
    sizes = [(1, 2), middle, (18, 300)]
    found = [one for size in sizes for one in results("invalid", shrunk=Shrunk(*size, 5))]
    assert GOALS["shrinking"].is_met([*found, *results("valid")]) == is_met


def test_the_medians_include_findings_with_and_without_a_key():
    sizes = [Shrunk(1, 2, 5, on_key=2), Shrunk(3, 10, 20), Shrunk(18, 300, 21)]
    found = [one for size in sizes for one in results("invalid", shrunk=size)]
    said = GOALS["shrinking"].figure(found)
    assert said.startswith("medians of 3 faults, 10 operations and 20.0 CPU s; 2 of 3 findings")


@pytest.mark.parametrize(
    ("last", "is_met"), [(["valid"], True), ([], False), (["invalid"], False), (["error"], False)]
)
def test_no_false_alarm_counts_only_with_enough_seeds(last, is_met):
    assert GOALS["etcd-3.4"].is_met(results(*["valid"] * 199, *last)) == is_met


@pytest.mark.parametrize(("unknown", "is_met"), [(15, True), (16, False)])
def test_few_seeds_of_the_correct_stores_may_be_unknown(unknown, is_met):
    verdicts = ["unknown"] * unknown + ["valid"] * (500 - unknown)
    assert GOALS["correct"].is_met(results(*verdicts)) == is_met


def test_there_are_as_many_bugs_as_the_goals_say():
    counts = Counter(bug.group for store in stores() for bug in bugs_of(store))
    assert counts == {"tuned": 25, "held-out": 10, "set-aside": 8}


def test_each_bug_of_raftkv_has_either_a_script_or_a_reason():
    scripts = [path.stem for path in (STORES / RAFTKV / "bugs").iterdir()]
    assert sorted([*scripts, *without_script()]) == sorted(bug.name for bug in bugs_of(RAFTKV))


def test_a_script_shows_a_bug_of_raftkv_to_clients_and_a_missing_one_is_explained():
    done = yardstick("show", "--store", RAFTKV, "--bug", "own-copy-at-once", "snapshot-older")
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.search(r"own-copy-at-once +\d+ +valid +invalid linearizable", done.stdout)
    assert re.search(r"snapshot-older +no script: A follower", done.stdout)
    assert "1 of 1 bugs are shown" in done.stdout


@pytest.mark.parametrize(
    ("goal", "group", "count"),
    [("yardstick", "tuned", 25), ("held-out", "held-out", 10), ("planted-aside", "set-aside", 8)],
)
def test_a_goal_hunts_only_the_bugs_of_its_group(monkeypatch, goal, group, count):
    hunted = []

    def hunt_bugs(plan, bugs, *limits, shrinks):
        hunted.extend(bug.group for bug in bugs)
        return results("invalid")

    monkeypatch.setattr("benchmarks.goals.hunt_bugs", hunt_bugs)
    goals([goal], Plan([Labrys()], [1], 1))
    assert hunted == [group] * count


@pytest.mark.parametrize(("found", "is_met"), [(18, True), (17, False)])
def test_six_of_the_eight_bugs_that_are_set_aside_must_be_found(found, is_met):
    verdicts = ["invalid"] * found + ["valid"] * (24 - found)
    assert GOALS["planted-aside"].is_met(results(*verdicts)) == is_met


@pytest.mark.parametrize("flag", ["--held-out", "--set-aside"])
def test_a_bug_for_tuning_is_in_no_other_group(flag):
    done = yardstick("show", *ONE_BUG, flag)
    assert done.returncode == 2
    assert f"{flag} leaves none of these bugs" in done.stderr


@pytest.mark.integration(needs="simulator")
def test_a_store_on_one_node_is_hunted_without_a_bug():
    no_faults = ("--", "--no-swarm", "--faults", "none", "--time-limit", "1")
    done = yardstick("correct", "--store", "lsm", "--seeds", "1", *no_faults)
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.search(r"now +0 false alarms in 1 seeds; 0 unknown", done.stdout)


def test_a_bug_that_does_not_exist_is_refused():
    done = yardstick("hunt", "--store", "raft", "--bug", "none-such")
    assert done.returncode == 2
    assert "--bug none-such: no such bug in raft" in done.stderr


@pytest.mark.nightly
def test_a_bug_of_raftkv_is_hunted_and_confirmed_by_a_run_without_it():
    done = yardstick("hunt", "--store", "raftkv", "--bug", "stale-read", "--", "--no-invariants")
    assert done.returncode == 0, done.stderr
    assert re.search(r"raftkv/stale-read +now +1 +yes ", done.stdout)


@pytest.mark.nightly
@pytest.mark.timeout(900)
def test_the_bug_of_a_release_of_etcd_is_found():
    done = yardstick("hunt", "--store", "etcd", "--budget", "600")
    assert done.returncode == 0, done.stderr
    assert re.search(r"now +tuned +1 of +1 found", done.stdout)


@pytest.mark.nightly
def test_the_finding_of_each_first_seed_is_shrunk():
    done = yardstick("hunt", *ONE_BUG, "--seed", "5", "--first-seeds", "2", "--shrink", *ITS_SCRIPT)
    assert done.returncode == 0, done.stderr
    assert re.findall(r"now +(\d+) +yes .* shrunk to 1 faults", done.stdout) == ["5", "1005"]
    assert "2 of 2 findings have at most 3 faults and 10 operations" in done.stdout


@pytest.mark.nightly
def test_interrupted_goals_are_printed_as_far_as_they_are_known():
    command = [sys.executable, "-m", "benchmarks.goals"]
    command += ["--only", "invariants", "correct", "--", "--seeds", "1", "--time-limit", "1"]
    with subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, text=True) as process:
        rows = (line for line in process.stdout if line.startswith("raftkv/"))
        if not (next(rows, None) and next(rows, None)):
            pytest.skip("CPU time cannot be counted here")
        process.terminate()
        summary = process.stdout.read()
    assert process.returncode == 130
    assert "first seeds 1, 1001, 2001" in summary
    assert re.search(r"invariants: 60 of 63 .*\n +now +unfinished +\d+ of \d+ found", summary)
    assert re.search(r"correct: no false alarm .*\n +now +not measured", summary)


@pytest.mark.nightly
def test_a_commit_is_measured_beside_today():
    done = yardstick("hunt", *ONE_BUG, "--before", "HEAD", *ITS_SCRIPT)
    assert done.returncode == 0, done.stderr
    assert re.findall(r"(\w+) +tuned +1 of +1 found", done.stdout) == ["HEAD", "now"]


@pytest.mark.nightly
@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    "script",
    [
        pytest.param(path, marks=pytest.mark.xdist_group(f"script {path.stem}"))
        for path in sorted(STORES.glob("*/bugs/*.yaml"))
    ],
    ids=lambda path: f"{path.parts[-3]}/{path.stem}",
)
def test_a_script_is_invalid_with_its_bug_and_only_then(script):
    done = yardstick("show", "--store", script.parts[-3], "--bug", script.stem)
    assert done.returncode == 0, done.stdout + done.stderr
