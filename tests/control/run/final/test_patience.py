"""Before the simulator blames a timeout, it lets hours pass."""

import pytest
from tests.control.run.final.ticket_runs import (
    BUILT_IN,
    ROLE,
    checked_again,
    kill,
    run_tickets,
)

pytestmark = pytest.mark.integration(needs="simulator")

KILLED = {"fault_plan": [kill(1.5)]}
ROUNDS = {"faults": ["kill"], "fault_rounds": 3, "time_limit": 1000}
DATA_DIR = "def data_dir(self, node): return f'{self.home(node)}/data'"
HEALTH = "health_path = '/'"


def took_s(results, awaited):
    return results["checkers"]["waits"]["data"]["took_s"][awaited]


@pytest.mark.nightly_cases("Role|health_path")
@pytest.mark.parametrize(
    ("workload", "setting", "members", "fields"),
    [
        ("totals", "closed_for", "pass", KILLED),
        ("totals", "closed_for", HEALTH, ROUNDS),
        ("totals", "read_only_for", ROLE, KILLED),
        (BUILT_IN, "closed_for", ROLE, ROUNDS),
        (BUILT_IN, "read_only_for", "pass", KILLED),
    ],
)
def test_a_service_may_recover_within_minutes(tmp_path, workload, setting, members, fields):
    results = run_tickets(tmp_path, workload, {setting: 600}, members, **fields)
    assert results["verdict"] == checked_again(tmp_path) == "valid"
    assert 590 <= took_s(results, "recovery") <= 800


@pytest.mark.nightly_cases("read-write")
@pytest.mark.parametrize(
    ("workload", "setting", "members", "seconds"),
    [
        ("totals", "closed_for", "pass", 7200),
        ("totals", "closed_for", HEALTH, 10**9),
        (BUILT_IN, "closed_for", "pass", 7200),
        (BUILT_IN, "read_only_for", "pass", 7200),
    ],
)
def test_a_slower_recovery_fails_and_says_whether_it_came(
    tmp_path, workload, setting, members, seconds
):
    results = run_tickets(tmp_path, workload, {setting: seconds}, members, **KILLED)
    (finding,) = results["checkers"]["liveness"]["findings"]
    assert (results["verdict"], finding["kind"]) == ("invalid", "not-recovered")
    if seconds == 7200:
        assert 7200 <= finding["data"]["ended_after_s"] <= 9100
    else:
        assert "It never recovered in 6 hours" in finding["message"]


@pytest.mark.parametrize(
    ("settings", "verdict", "says"),
    [
        ({"locked_for": 100}, "valid", "the recovery took"),
        ({"locked_for": 10**9}, "invalid", "k0 cannot be read"),
        ({"locked_for": 10**9, "heartbeat": 0.01}, "unknown", "only once labrys had skipped time"),
    ],
    ids=["slow", "stuck", "stuck, and too busy to wait for"],
)
def test_skipped_time_cures_no_stuck_key(tmp_path, settings, verdict, says):
    results = run_tickets(tmp_path, BUILT_IN, settings, **KILLED)
    assert results["verdict"] == checked_again(tmp_path) == verdict
    assert says in str(results["checkers"])


@pytest.mark.parametrize(("seconds", "verdict"), [(20, "valid"), (100, "invalid")])
def test_a_locked_key_gets_the_whole_stated_limit(tmp_path, seconds, verdict):
    limit = "healthy_within_s = 40"
    results = run_tickets(tmp_path, BUILT_IN, {"locked_for": seconds}, limit, **KILLED)
    assert results["verdict"] == verdict


@pytest.mark.parametrize("limit", ["healthy_within_s = 40", "progress_within_s = 40"])
def test_a_stated_limit_is_strict(tmp_path, limit):
    results = run_tickets(tmp_path, "totals", {"closed_for": 600}, limit, **KILLED)
    assert results["checkers"]["liveness"]["findings"][0]["kind"] == "not-recovered"


@pytest.mark.nightly_cases("Role")
@pytest.mark.parametrize("members", ["pass", ROLE, DATA_DIR])
def test_a_service_may_take_minutes_to_start(tmp_path, members):
    results = run_tickets(tmp_path, "totals", {"starts_after": 200}, members)
    assert results["verdict"] == "valid"
    assert 200 <= took_s(results, "start-up") <= 260


@pytest.mark.parametrize(("seconds", "members"), [(7200, "pass"), (200, "healthy_within_s = 40")])
def test_a_start_that_takes_too_long_is_an_error(tmp_path, seconds, members):
    assert run_tickets(tmp_path, "totals", {"starts_after": seconds}, members)["verdict"] == "error"


def test_a_job_may_take_hours(tmp_path):
    results = run_tickets(tmp_path, "mails", {"mails_after": 3 * 3600})
    assert results["verdict"] == "valid"
    assert 3 * 3600 <= took_s(results, "background work") <= 4 * 3600


def test_a_job_that_waits_for_the_night_is_too_late(tmp_path):
    results = run_tickets(tmp_path, "mails", {"mails_after": 12 * 3600})
    (finding,) = results["checkers"]["promises"]["findings"]
    assert finding["kind"] == "never-held"
    assert 12 * 3600 <= finding["data"]["ended_after_s"] <= 15 * 3600


def test_stuck_jobs_are_each_asked_only_a_few_times(tmp_path):
    fields = {"rate": 300, "workload_options": {"ops_per_key": 1}}
    results = run_tickets(tmp_path, "mails", {"mails_until": 0}, **fields)
    phases = results["checkers"]["stats"]["data"]["phases"]
    objects, tries = phases["main"]["open_ticket"]["ok"], phases["final"]["is_mailed"]["fail"]
    assert results["verdict"] == "invalid"
    assert objects > 150
    assert tries < 3 * objects + 400


@pytest.mark.parametrize(("again_s", "verdict"), [(600, "valid"), (1e9, "invalid")])
def test_a_condition_that_stops_holding_gets_time_to_hold_again(tmp_path, again_s, verdict):
    settings = {"mails_again_after": 100, "mailed_again_after": again_s}
    members = 'keeps_data_s = float("inf")'
    results = run_tickets(tmp_path, "mails", settings, members)
    assert results["verdict"] == verdict
