"""Only a stated lifetime excuses a change of an old object. Without one, labrys asks."""

import json
import subprocess
import sys

import pytest
from tests.control.run.final.ticket_runs import (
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
STATED = "keeps_data_s = 90"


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
def test_what_age_may_have_changed_is_a_question(tmp_path, workload, members, fields):
    results = run_tickets(tmp_path, workload, {"lifetime": 100}, members, **fields)
    assert outcome(results) == ("unknown", True)
    assert "keeps_data_s = math.inf" in (tmp_path / "output").read_text()
    assert checked_again(tmp_path) == "unknown"


@pytest.mark.nightly_cases("read-write")
@pytest.mark.parametrize("workload", ["counts", BUILT_IN])
@pytest.mark.parametrize(("forgets", "verdict"), [(False, "valid"), (True, "invalid")])
def test_a_stated_lifetime_excuses_no_earlier_loss(tmp_path, workload, forgets, verdict):
    lifetime_s = 600 if forgets else 100
    settings, members = {"lifetime": lifetime_s, "forgets": forgets}, f"keeps_data_s = {lifetime_s}"
    results = run_tickets(tmp_path, workload, settings, members, **DRAWN_OUTAGE)
    assert outcome(results) == (verdict, False)
    assert checked_again(tmp_path) == verdict


def test_a_failure_within_a_minute_is_a_violation(tmp_path):
    calls = [(0, "open_ticket"), (0.1, "punch"), (0.2, "punch"), (0.3, "punch"), (20, "count")]
    operations = [{"at_s": s, "worker": 0, "f": f, "key": "k", "value": {}} for s, f in calls]
    results = run_tickets(
        tmp_path, "counts", {"drops_third": True}, operations=operations, time_limit=21
    )
    assert outcome(results) == ("invalid", False)


def test_a_run_that_has_stopped_at_a_possible_expiry_is_played_to_its_end(tmp_path):
    results = run_tickets(tmp_path, "lookups", {"lifetime": 62}, time_limit=100, rate=3)
    assert outcome(results) == ("unknown", True)
    assert not results["ended_at_violation"]


@pytest.mark.parametrize(
    ("members", "expected"),
    [("pass", ("unknown", True)), (FOR_EVER, ("invalid", False)), (STATED, ("valid", False))],
)
def test_a_stated_lifetime_settles_the_question(tmp_path, members, expected):
    calls = [(0, "open_ticket"), (0.1, "punch"), *((s, "adds_up") for s in range(1, 120, 9))]
    operations = [{"at_s": s, "worker": 0, "f": f, "key": "k", "value": {}} for s, f in calls]
    fields = {"operations": operations, "time_limit": 120}
    results = run_tickets(tmp_path, "totals", {"fades_after": 100}, members, **fields)
    assert outcome(results) == expected
    assert checked_again(tmp_path) == expected[0]


@pytest.mark.parametrize(("members", "verdict"), [("pass", "unknown"), (FOR_EVER, "invalid")])
def test_the_fixture_asks_too(tmp_path, members, verdict):
    settings = {"lifetime": 100}
    script = f"""if True:
        import labrys
        options = {{"settings": {json.dumps(settings)!r}}}
        fields = {{"system": {str(tickets_with(tmp_path, members))!r}, "workload": "read-write"}}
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


def test_nothing_excuses_a_job_that_never_runs(tmp_path):
    results = run_tickets(tmp_path, "mails", {"mails_until": 500, "lifetime": 2000}, **AGE)
    assert results["checkers"]["promises"]["findings"][0]["kind"] == "never-held"


@pytest.mark.parametrize(("until_s", "verdict"), [(0, "invalid"), (1000, "valid")])
def test_a_stated_lifetime_does_not_excuse_such_a_job(tmp_path, until_s, verdict):
    settings = {"mails_until": until_s, "lifetime": 100, "mails_after": 30}
    assert run_tickets(tmp_path, "mails", settings, STATED)["verdict"] == verdict


def test_an_excuse_that_an_earlier_release_has_guessed_no_longer_counts(tmp_path):
    results = run_tickets(tmp_path, "totals", {"lifetime": 100}, **AGE)
    expiry = results["checkers"]["expiry"]
    guessed = {"expired": [[expiry["data"]["key"], 0]], "doubtful": []}
    expiry |= {"verdict": "valid", "cause": None, "data": guessed}
    (tmp_path / "runs/latest/results.json").write_text(json.dumps(results | {"verdict": "valid"}))
    assert checked_again(tmp_path) == "unknown"


def test_a_hunt_asks_for_the_lifetime(tmp_path):
    options = ("--system-option", f"settings='{json.dumps({'lifetime': 100})}'")
    options += ("--system-option", "client=Totals", "--workload", "totals")
    faults = ("--faults", "age:0.1", "--fault-rounds", "1", "--seeds", "1", "--seed", "1")
    runs = ("--runs-dir", str(tmp_path / "runs"))
    done = labrys("hunt", "--system", str(tickets_with(tmp_path)), *options, *faults, *runs)
    assert done.returncode == 3, done.stdout + done.stderr
    assert "set keeps_data_s" in done.stdout
