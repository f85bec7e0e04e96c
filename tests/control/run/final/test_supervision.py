"""One supervisor restarts the programs that exit on purpose, in every phase."""

import pytest
from tests.control.run.final.ticket_runs import BUILT_IN, ROLE, kill, run_tickets

from labrys.checkers.history import read_history

pytestmark = pytest.mark.integration(needs="simulator")

HARMLESS = "harmless_exit_codes = [7]"


def exits(results):
    return len(results["checkers"]["logs"]["data"]["ends"])


@pytest.mark.nightly_cases("read-write")
@pytest.mark.parametrize(
    ("workload", "members"), [(BUILT_IN, "pass"), (BUILT_IN, ROLE), ("totals", "pass")]
)
def test_a_server_that_exits_on_purpose_keeps_serving(tmp_path, workload, members):
    settings, members = {"exits_after": 80}, f"{HARMLESS}; {members}"
    results = run_tickets(tmp_path, workload, settings, members, time_limit=12)
    assert results["verdict"] == "valid"
    assert exits(results) >= 2
    assert results["checkers"]["availability"]["data"]["answered_rate"] > 0.7


def test_an_exit_that_is_not_declared_is_still_a_crash(tmp_path):
    results = run_tickets(tmp_path, "totals", {"exits_after": 25})
    assert results["checkers"]["logs"]["findings"][0]["kind"] == "crash"


def test_it_does_not_end_a_fault_early(tmp_path):
    fields = {"fault_plan": [kill(1, 6)], "time_limit": 8}
    run_tickets(tmp_path, "totals", {}, HARMLESS, **fields)
    ops = read_history(tmp_path / "runs/latest/history.jsonl").operations
    outcomes = {one.is_ok for one in ops if 2e9 < one.invoke.time < 7e9}
    assert outcomes == {False}


def test_a_crash_loop_is_restarted_ever_less_often(tmp_path):
    members = f"{HARMLESS}; healthy_within_s = 1"
    results = run_tickets(tmp_path, "totals", {"exits_after": 1}, members, time_limit=100, rate=1)
    assert results["checkers"]["liveness"]["findings"][0]["kind"] == "not-recovered"
    assert 6 <= exits(results) <= 12


@pytest.mark.parametrize(("lease_s", "verdict"), [(90, "valid"), (135, "valid"), (1e9, "invalid")])
def test_a_program_may_exit_until_its_lease_ends(tmp_path, lease_s, verdict):
    fields = {"faults": ["kill"], "fault_rounds": 1, "time_limit": 400, "rate": 2}
    results = run_tickets(tmp_path, "totals", {"lease": lease_s}, HARMLESS, **fields)
    assert results["verdict"] == verdict
    assert ("waits" in results["checkers"]) == (verdict == "valid")
