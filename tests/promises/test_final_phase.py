"""The final phase checks interrupted creations and late work, and accuses no correct service."""

import pytest
from tests.promises.promise_runs import run_service
from tests.promises.test_bugs import call, fault

pytestmark = pytest.mark.integration

DURING_CREATION, DURING_MAIL = 1.012, 1.3
QUESTION = "cannot tell whether that is a bug or an expiry"


def checkouts(folder, bug, kill_at_s, service="checkouts", **fields):
    operations = [call(0.01, 0, "check_out", "early"), call(1, 0, "check_out")]
    plan = {"operations": operations, "fault_plan": [fault(kill_at_s, "kill")]}
    return run_service(folder, service, bug, regression=True, **plan, **fields)


@pytest.mark.parametrize(
    ("bug", "verdict"), [("halves", "invalid"), ("none", "valid"), ("two-requests", "valid")]
)
def test_an_interrupted_creation_is_absent_or_complete(tmp_path, bug, verdict):
    run = checkouts(tmp_path, bug, DURING_CREATION)
    assert run.verdict == verdict, run.output
    assert ("k: is_complete() failed" in run.output) == (bug == "halves")
    assert ("not known to send a single request" in run.output) == (bug == "two-requests")


@pytest.mark.parametrize(("bug", "verdict"), [("mails-twice", "invalid"), ("none", "valid")])
def test_a_job_may_be_delivered_late_but_not_run_twice(tmp_path, monkeypatch, bug, verdict):
    monkeypatch.setenv("CHECKOUTS_KEPT_S", "inf")
    run = checkouts(tmp_path, bug, DURING_MAIL)
    assert run.verdict == verdict, run.output
    assert ("row['mails'] is 2" in run.output) == (bug == "mails-twice")


def test_a_stated_limit_holds_in_the_simulator_too(tmp_path):
    run = checkouts(tmp_path, "none", DURING_MAIL, workload_options={"eventually_within_s": 10})
    assert run.verdict == "invalid"
    assert "after 10 s without a fault" in run.output


@pytest.mark.parametrize("bug", ["expires", "closes"])
def test_what_time_alone_may_have_changed_is_a_question(tmp_path, bug):
    run = checkouts(tmp_path, bug, 3)
    assert run.verdict == "unknown", run.output
    assert QUESTION in run.output
    assert "keeps_data_s = math.inf" in run.output


def test_a_late_job_does_not_turn_a_change_with_time_into_a_violation(tmp_path):
    run = checkouts(tmp_path, "closes", DURING_MAIL)
    assert run.verdict == "unknown", run.output
    assert QUESTION in run.output


@pytest.mark.parametrize(("lifetime_s", "verdict"), [("inf", "invalid"), ("120", "valid")])
def test_a_stated_lifetime_settles_the_question(tmp_path, monkeypatch, lifetime_s, verdict):
    monkeypatch.setenv("CHECKOUTS_KEPT_S", lifetime_s)
    assert checkouts(tmp_path, "closes", 3).verdict == verdict


@pytest.mark.parametrize(
    ("bug", "verdict"),
    [
        ("none", "valid"),
        ("closes", "unknown"),
        ("mails-twice", "unknown"),
        ("stays-locked", "unknown"),
    ],
)
def test_old_objects_are_used_after_a_late_job_unless_they_have_expired(tmp_path, bug, verdict):
    run = checkouts(tmp_path, bug, DURING_MAIL, "audits")
    assert run.verdict == verdict, run.output
    assert (QUESTION in run.output) == (bug in ("closes", "mails-twice"))
