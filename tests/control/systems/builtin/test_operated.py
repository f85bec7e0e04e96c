"""Real stores in the simulator, with snapshots, maintenance and changes of members."""

import json
from pathlib import Path

import pytest
from tests.whole_runs import labrys

pytestmark = pytest.mark.integration(needs="native")

COMPACTING = """
system: etcd
nodes: 1
workload: revisions
faults: {compact: {every_writes: 3}}
rate: 100
time_limit: 3
"""

STUCK_LEADER = """
system: pysyncobj
system_options: {snapshot-entries: 10}
nodes: 3
workload: append
workload_options: {ops_per_key: 500, threads_per_key: 72}
concurrency: 72
follow_leader: true
faults: {kill: {}, partition: {}, pause: {}, power: {expire_s: 30}}
moves: 48
time_limit: 9
"""


def run(folder, *words):
    done = labrys("test", "--env", "sim", "--seed", "1", "--runs-dir", str(folder), *words)
    return done, json.loads((folder / "latest" / "results.json").read_text())


def logs_of(folder):
    return "".join(log.read_text() for log in Path(folder, "latest").glob("nodes/*/log"))


@pytest.mark.parametrize(
    "words", [("etcd",), ("nats", "--system-option", "sync=always")], ids=["etcd", "nats"]
)
def test_member_is_removed_and_returns(tmp_path, words):
    faults = ("--faults", "membership", "--nodes", "3", "--rate", "5", "--time-limit", "25")
    done, results = run(tmp_path, "--system", *words, *faults)
    assert done.returncode == 0, done.stdout + done.stderr
    assert results["checkers"]["coverage"]["data"]["kinds"]["membership"]["bit"] >= 1


@pytest.mark.parametrize(("nodes", "has_raft"), [(3, True), (1, False)])
def test_nats_reports_the_raft_status_of_its_stream(tmp_path, nodes, has_raft):
    short = ("--faults", "none", "--nodes", str(nodes), "--rate", "20", "--time-limit", "3")
    done, results = run(tmp_path, "--system", "nats", *short)
    assert done.returncode == 0, done.stdout + done.stderr
    summary = results["checkers"].get("raft-status", {}).get("summary", "")
    assert summary.startswith("one leader in the only term") == has_raft


def test_watch_whose_connection_a_fault_has_dropped_unnoticed_is_not_silent(tmp_path):
    plan = ("--fault-plan", "[{at_s: 15, hold_s: 80, kind: answers}]", "--time-limit", "97")
    etcd = ("--system", "etcd", "--workload", "revisions", "--nodes", "1", "--rate", "5")
    done, _ = run(tmp_path, *etcd, *plan)
    assert done.returncode == 0, done.stdout + done.stderr


def old_etcd(folder, *words):
    spec = folder / "spec.yaml"
    spec.write_text(COMPACTING)
    return run(folder, str(spec), "--system-option", "version=3.5.1", *words)


def test_old_etcd_breaks_a_promise_of_watches_and_the_model_accepts_all_else(tmp_path):
    progress = ("--system-option", "progress-notify-ms=500")
    done, results = old_etcd(tmp_path, "--faults", "none", *progress)
    assert done.returncode == 1, done.stdout + done.stderr
    assert "a progress notification" in done.stdout
    assert results["checkers"]["linearizable"]["verdict"] == "valid"


def test_old_etcd_drops_an_event_at_the_compacted_revision(tmp_path):
    done, _ = old_etcd(tmp_path)
    assert done.returncode == 1, done.stdout + done.stderr
    assert "its first revision" in done.stdout


def test_old_etcd_passes_without_compaction_and_progress(tmp_path):
    done, _ = old_etcd(tmp_path, "--faults", "none")
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize(
    ("system", "option", "logged"),
    [
        ("etcd", "snapshot-count=10", "saved snapshot"),
        ("redis", "aof-rewrite-kib=1", "Background AOF rewrite finished"),
    ],
)
def test_low_limit_leads_to_a_snapshot(tmp_path, system, option, logged):
    words = ("--system", system, "--nodes", "3", "--rate", "40", "--time-limit", "4")
    done, _ = run(tmp_path, *words, "--system-option", option)
    assert done.returncode == 0, done.stdout + done.stderr
    assert logged in logs_of(tmp_path)


def test_run_ends_although_a_leader_of_pysyncobj_has_lost_its_snapshot(tmp_path):
    spec = tmp_path / "spec.yaml"
    spec.write_text(STUCK_LEADER)
    done, _ = run(tmp_path, str(spec))
    assert done.returncode == 1, done.stdout + done.stderr
    assert "No recovery" in done.stdout
