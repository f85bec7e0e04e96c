"""Waiting neither cures a hang, nor accuses a service that limits its requests."""

from pathlib import Path

import pytest
from tests.control.nemesis.test_application import played

from labrys.control.scenario.resolve import resolve

pytestmark = [pytest.mark.integration(needs="native"), pytest.mark.nightly]

ROOT = Path(__file__).parents[4]


def test_a_follower_that_stays_behind_is_cured_by_no_move_and_no_skipped_time(tmp_path):
    test = {
        "env": "sim",
        "system": str(ROOT / "benchmarks/yardstick/raft/system.py"),
        "system_options": {"flaw": "snapshot-limbo"},
        "workload": "append",
        "workload_options": {"ops_per_key": 500, "threads_per_key": 72},
        "faults": {"partition": {}, "kill": {}, "pause": {}, "power": {"expire_s": 30.0}},
        **{"nodes": 3, "moves": 48, "time_limit": 300, "concurrency": 72},
        **{"follow_leader": True, "seed": 16},
    }
    results = played(resolve(test), tmp_path).results.as_dict()
    assert results["checkers"]["liveness"]["findings"][0]["kind"] == "not-recovered"


def test_the_final_reads_and_writes_outlast_a_rate_limit(tmp_path):
    test = {
        "env": "sim",
        "system": str(ROOT / "tests/habits/services/rate_limits.py"),
        "workload": "read-write",
        "workload_options": {"ops_per_key": 2, "threads_per_key": 1},
        "faults": ["kill"],
        "fault_timing": "cluster",
        **{"rate": 250, "time_limit": 9, "fault_interval": 1, "concurrency": 2},
        **{"native": True, "seed": 1},
    }
    results = played(resolve(test), tmp_path).results.as_dict()
    assert results["verdict"] == "valid"
    assert results["checkers"]["waits"]["data"]["took_s"]["recovery"] > 30
