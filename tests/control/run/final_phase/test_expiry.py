"""Only an experiment excuses a change: objects of the same age, with the same calls, no fault."""

import json
import re
import subprocess
import sys

import pytest
from tests.control.run.final_phase.ticket_runs import (
    BUILT_IN,
    ROLE,
    checked_again,
    kill,
    run_tickets,
    tickets_with,
)
from tests.whole_runs import labrys

pytestmark = pytest.mark.integration(needs="simulator")

AGE = {"faults": {"age": {"hours": [1.1]}}, "fault_rounds": 1, "time_limit": 200}
DRAWN_OUTAGE = {"faults": {"kill": {"hold_s": 130}}, "fault_rounds": 2, "time_limit": 400}
FOR_EVER = 'keeps_data_s = float("inf")'
SHORT_OUTAGES = """from labrys.control.judging._rules import lifetimes as _limits
    _limits._LONG_OUTAGE_S, _limits.MINUTE_NS = 4, 3 * 10**9"""
"""Lets a kill of four seconds stand for one of two minutes."""


def outcome(results):
    return results["verdict"], bool(results["checkers"].get("expiry"))


@pytest.mark.nightly_cases("Role|counts")
@pytest.mark.parametrize(
    ("workload", "members", "fields"),
    [
        ("counts", "pass", {"fault_plan": [kill(1)]}),
        ("counts", ROLE, DRAWN_OUTAGE),
        ("totals", "pass", AGE),
        ("mails", "pass", AGE),
        (BUILT_IN, "pass", DRAWN_OUTAGE),
        (BUILT_IN, ROLE, AGE),
    ],
)
def test_what_age_alone_changes_is_excused(tmp_path, workload, members, fields):
    results = run_tickets(tmp_path, workload, {"lifetime": 100}, members, **fields)
    assert outcome(results) == ("valid", True)
    assert checked_again(tmp_path) == "valid"


@pytest.mark.nightly_cases("read-write")
@pytest.mark.parametrize("workload", ["counts", BUILT_IN])
def test_a_loss_before_the_end_of_the_lifetime_is_a_violation(tmp_path, workload):
    results = run_tickets(tmp_path, workload, {"lifetime": 600, "forgets": True}, **DRAWN_OUTAGE)
    assert outcome(results) == ("invalid", False)
    assert checked_again(tmp_path) == "invalid"


def test_a_bug_that_needs_no_time_is_not_excused_by_the_age_of_its_object(tmp_path):
    calls = [(0, "open_ticket"), (0.1, "punch"), (0.2, "punch"), (0.3, "punch"), (20, "count")]
    operations = [{"at_s": s, "worker": 0, "f": f, "key": "k", "value": {}} for s, f in calls]
    results = run_tickets(
        tmp_path, "counts", {"drops_third": True}, operations=operations, time_limit=21
    )
    assert outcome(results) == ("invalid", False)


def test_a_run_that_has_stopped_at_an_expiry_is_played_to_its_end(tmp_path):
    results = run_tickets(tmp_path, "lookups", {"lifetime": 6}, time_limit=15, rate=15)
    assert outcome(results) == ("valid", True)
    assert not results["ended_at_violation"]
    assert "only an expiry" in (tmp_path / "output").read_text()


@pytest.mark.parametrize(
    ("workload", "setting", "verdict"),
    [("counts", "resets_every", "valid"), ("totals", "wipes_every", "invalid")],
)
def test_the_calendar_may_reset_a_quota_but_not_break_an_invariant(
    tmp_path, workload, setting, verdict
):
    results = run_tickets(tmp_path, workload, {setting: 3600}, **AGE)
    assert results["verdict"] == verdict


@pytest.mark.parametrize(
    ("workload", "setting", "members", "expected"),
    [
        ("totals", "fades_after", "pass", ("unknown", True)),
        ("audits", "fades_after", "pass", ("unknown", True)),
        ("totals", "fades_after", FOR_EVER, ("invalid", False)),
        ("totals", "fades_after", "keeps_data_s = 15", ("valid", False)),
        ("totals", "wipes_every", "pass", ("invalid", False)),
        ("lookups", "lifetime", "pass", ("valid", True)),
    ],
)
def test_age_does_not_excuse_an_invariant_of_an_object_that_still_exists(
    tmp_path, workload, setting, members, expected
):
    check = {"totals": "adds_up", "audits": "all_add_up", "lookups": "is_open"}[workload]
    calls = [(0, "open_ticket"), (0.1, "punch"), *((s, check) for s in range(1, 23))]
    operations = [
        {"at_s": s, "worker": 0, "f": f, "key": None if f == "all_add_up" else "k", "value": {}}
        for s, f in calls
    ]
    fields = {"operations": operations, "time_limit": 23}
    results = run_tickets(tmp_path, workload, {setting: 20}, members, **fields)
    assert outcome(results) == expected
    assert checked_again(tmp_path) == expected[0]


@pytest.mark.parametrize(
    ("sweeps", "members", "expected"),
    [
        ("on-write", "pass", ("valid", True)),
        ("at-start", "pass", ("unknown", True)),
        ("at-start", FOR_EVER, ("invalid", False)),
    ],
)
def test_a_sweep_that_needs_a_write_or_a_start_is_not_convicted(
    tmp_path, sweeps, members, expected
):
    age = {"at_s": 1, "hold_s": 0.1, "kind": "age", "plan": {"hours": 1.1}}
    fields = {"fault_plan": [age, kill(36)], "time_limit": 38, "rate": 5}
    if sweeps == "on-write":
        fields = AGE | {"faults": {"age": {"hours": [2.1]}}}
    results = run_tickets(tmp_path, "totals", {"sweeps": sweeps}, members, **fields)
    assert outcome(results) == expected
    output = (tmp_path / "output").read_text()
    assert ("set keeps_data_s" in output) == (members == "pass")
    assert ("assuming that data may expire" in output.splitlines()[-1]) == (expected[0] == "valid")


@pytest.mark.parametrize(
    ("settings", "verdict"), [({"lifetime": 100}, "valid"), ({"forgets": True}, "invalid")]
)
def test_the_fixture_gets_control_runs_for_a_built_in_workload_too(tmp_path, settings, verdict):
    script = f"""if True:
        import labrys
        options = {{"settings": {json.dumps(settings)!r}}}
        fields = {{"system": {str(tickets_with(tmp_path))!r}, "workload": "read-write"}}
        try:
            with labrys.cluster(env="sim", seed=1, system_options=options, **fields) as nodes:
                nodes.client().put("k0", 1)
                nodes.kill("n1")
                nodes.sleep(125)
                nodes.heal()
                nodes.client().get("k0")
        finally:
            print(nodes.judged.verdict)
    """
    done = subprocess.run(
        [sys.executable, "-c", script], cwd=tmp_path, capture_output=True, text=True
    )
    assert done.stdout.split()[-1:] == [verdict], done.stderr


@pytest.mark.integration(needs="netns")
@pytest.mark.parametrize(
    ("workload", "settings", "expected"),
    [
        (BUILT_IN, {"lifetime": 4}, ("valid", True)),
        (BUILT_IN, {"forgets": True}, ("invalid", False)),
        pytest.param("totals", {"lifetime": 4}, ("valid", True), marks=pytest.mark.nightly),
        pytest.param("totals", {"forgets": True}, ("invalid", False), marks=pytest.mark.nightly),
    ],
)
def test_real_nodes_show_whether_new_data_expires_too(tmp_path, workload, settings, expected):
    steps = [(0, "write", 1), (5.5, "read", None)]
    if workload != BUILT_IN:
        steps = [(0, "open_ticket", {}), (5.5, "adds_up", {})]
    operations = [{"at_s": s, "worker": 0, "f": f, "key": "k", "value": v} for s, f, v in steps]
    fields = {"env": "netns", "operations": operations, "time_limit": 6, "regression": True}
    results = run_tickets(
        tmp_path, workload, settings, SHORT_OUTAGES, fault_plan=[kill(0.5, 4.5)], **fields
    )
    assert outcome(results) == expected
    assert "to see whether new data expires too" in (tmp_path / "output").read_text()
    assert checked_again(tmp_path) == expected[0]


def test_young_objects_may_not_break_an_invariant_of_the_whole_service(tmp_path):
    settings = {"wipes_every": 3600}
    assert run_tickets(tmp_path, "audits", settings, **AGE)["verdict"] == "invalid"


def test_nothing_excuses_a_job_that_never_runs(tmp_path):
    results = run_tickets(tmp_path, "mails", {"mails_until": 500, "lifetime": 2000}, **AGE)
    assert results["checkers"]["promises"]["findings"][0]["kind"] == "never-held"


def test_only_a_few_of_many_stuck_jobs_get_a_control_run(tmp_path):
    calls = [(n / 10, f"k{n}") for n in range(40)] + [(99, "young")]
    operations = [
        {"at_s": s, "worker": 0, "f": "open_ticket", "key": key, "value": {}} for s, key in calls
    ]
    results = run_tickets(
        tmp_path, "mails", {"mails_until": 0}, operations=operations, time_limit=100
    )
    assert outcome(results) == ("invalid", False)
    log = (tmp_path / "runs/latest/run.log").read_text()
    assert re.findall(r"control run: (\d+) failed", log) == ["16"]


@pytest.mark.parametrize(("until_s", "verdict"), [(0, "invalid"), (1000, "valid")])
def test_a_stated_lifetime_does_not_excuse_such_a_job(tmp_path, until_s, verdict):
    settings = {"mails_until": until_s, "lifetime": 100, "mails_after": 30}
    assert run_tickets(tmp_path, "mails", settings, "keeps_data_s = 90")["verdict"] == verdict


def test_the_shrunk_test_of_a_loss_passes_once_only_the_expiry_is_left(tmp_path):
    fields = DRAWN_OUTAGE | {"fault_rounds": 1, "concurrency": 1}
    run_tickets(tmp_path, "counts", {"lifetime": 300, "forgets": True}, **fields)
    runs = ("--runs-dir", str(tmp_path / "runs"))
    labrys("shrink", "latest", "--time", "10", *runs)
    shrunk = str(next(tmp_path.glob("runs/**/shrunk.yaml")))
    assert labrys("test", shrunk, *runs).returncode == 1
    fixed = f"settings='{json.dumps({'lifetime': 300})}'"
    assert labrys("test", shrunk, "--system-option", fixed, *runs).returncode == 0


def test_a_stored_run_that_was_excused_without_a_control_run_keeps_its_verdict(tmp_path):
    results = run_tickets(tmp_path, "totals", {"lifetime": 100}, **AGE)
    del results["checkers"]["expiry"]["data"]["expired"]
    del results["checkers"]["expiry"]["data"]["doubtful"]
    (tmp_path / "runs/latest/results.json").write_text(json.dumps(results))
    assert checked_again(tmp_path) == "valid"
    del results["checkers"]["expiry"]
    (tmp_path / "runs/latest/results.json").write_text(json.dumps(results))
    assert checked_again(tmp_path) == "invalid"


@pytest.mark.parametrize(
    ("setting", "code", "ending"),
    [("lifetime", 0, "see keeps_data_s)"), ("fades_after", 3, "UNKNOWN  exit 3")],
)
def test_a_hunt_names_its_assumption_or_asks(tmp_path, setting, code, ending):
    options = ("--system-option", f"settings='{json.dumps({setting: 100})}'")
    options += ("--system-option", "client=Totals", "--workload", "totals")
    faults = ("--faults", "age:0.1", "--fault-rounds", "1", "--seeds", "1", "--seed", "1")
    runs = ("--runs-dir", str(tmp_path / "runs"))
    done = labrys("hunt", "--system", str(tickets_with(tmp_path)), *options, *faults, *runs)
    assert done.returncode == code, done.stdout + done.stderr
    assert done.stdout.splitlines()[-1].endswith(ending)
    assert "set keeps_data_s" in done.stdout
