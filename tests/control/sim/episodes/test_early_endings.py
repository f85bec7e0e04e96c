"""Episodes end as soon as jobs are stuck or a program has crashed, before a fault can hide that."""

from pathlib import Path

import pytest
from tests.results import results_from

from labrys.checkers.fault import FaultStage
from labrys.control.judging.failures.names import sentences_of
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.run.deployment import early_crashes
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve

pytestmark = pytest.mark.integration(needs="native")

TEST = {
    "env": "sim",
    "system": str(Path(__file__).with_name("working.py")),
    "fault_rounds": 8,
    "time_limit": 900,
    "rate": 10,
    "concurrency": 2,
    "seed": 1,
}
STALLS = {"pause": {"targets": ["app"], "hold_s": 1.5, "at": ["time"]}}
THEN_RESTARTS = {**STALLS, "restart-storm": {"targets": ["worker"], "optional": True}}
"""The restarts come last, and would cure the worker."""


def run(folder, style, faults, **fields):
    spec = resolve({**TEST, "system_options": {"style": style}, "faults": faults, **fields})
    outcome = run_test(spec, folder, RunOptions(say=str, to_the_end=False, draw=False))
    ledger = read_ledger(outcome.run.ledger)
    return outcome.results.as_dict(), [
        each.kind for each in ledger if each.stage is FaultStage.APPLIED
    ]


def test_a_worker_that_hangs_is_found_before_a_restart_cures_it(tmp_path):
    results, kinds = run(tmp_path, "hangs", THEN_RESTARTS)
    assert [*sentences_of(results_from(results))] == ["promises:never-held:is_done"]
    assert kinds == ["pause"]


@pytest.mark.parametrize(("style", "verdict"), [("hangs", "invalid"), ("backs-off", "valid")])
def test_the_wait_for_jobs_ends_although_some_final_reads_time_out(tmp_path, style, verdict):
    """Eight clients overflow the server's queue of five connections."""
    results, _ = run(tmp_path, style, STALLS, concurrency=8)
    assert results["verdict"] == verdict


@pytest.mark.parametrize(("style", "faults"), [("retries", 8), ("batches", 8), ("backs-off", 1)])
def test_correct_workers_pass_however_slow_they_are(tmp_path, style, faults):
    results, kinds = run(tmp_path, style, THEN_RESTARTS)
    assert (results["verdict"], len(kinds)) == ("valid", faults)


def test_jobs_that_are_not_done_yet_do_not_count_against_the_availability(tmp_path):
    results, _ = run(tmp_path, "batches", {"pause": {"targets": ["worker"]}}, fault_rounds=2)
    assert results["checkers"]["stats"]["data"]["phases"]["main"]["is_done"]["fail"]
    assert results["checkers"]["availability"]["data"]["answered_rate"] == 1


def test_a_crash_ends_the_run_although_the_supervisor_has_restarted_the_node(tmp_path):
    results, kinds = run(tmp_path, "exits", STALLS)
    assert (results["checkers"]["logs"]["verdict"], results["errors"]) == ("invalid", [])
    assert results["ended_at_violation"]
    assert kinds == ["pause"]


def test_a_run_begins_again_if_the_final_check_sees_no_crash(tmp_path, monkeypatch):
    monkeypatch.setattr(early_crashes.EarlyCrashes, "look", mistaken_look)
    results, kinds = run(tmp_path, "retries", STALLS)
    assert (results["verdict"], len(kinds)) == ("valid", 8)


def mistaken_look(self):
    self.has_found = True
    return "a crash"


@pytest.mark.parametrize(
    ("style", "verdict"), [("leaks", "invalid"), ("releases", "valid"), ("lingers", "valid")]
)
def test_a_hung_request_is_found_before_a_crash_cures_it(tmp_path, style, verdict):
    stall = {"targets": ["back"], "hold_s": 0.5, "at": ["time"]}
    faults = {"pause": stall, "restart-storm": {"targets": ["front"], "optional": True}}
    system = str(Path(__file__).with_name("locking.py"))
    results, kinds = run(tmp_path, style, faults, system=system, fault_rounds=2)
    assert results["verdict"] == verdict
    assert ("restart-storm" in kinds) == (verdict == "valid")


@pytest.mark.parametrize(("style", "verdict"), [("ignores", "invalid"), ("exits", "valid")])
def test_a_disk_error_meets_a_large_write(tmp_path, style, verdict):
    faults = {"disk": {"modes": ["full"], "weight": 4}, "kill": {}}
    load = {"workload": "read-write", "workload_options": {"values": "large"}}
    test = {"system": str(Path(__file__).with_name("spilling.py")), "fault_timing": "application"}
    results, _ = run(tmp_path, style, faults, **test, **load, fault_rounds=5)
    assert results["verdict"] == verdict
