"""Requests that hang for ever are a violation, unless they may be meant to wait."""

from pathlib import Path

import pytest
from tests.whole_runs import WholeRun

ACCOUNTS = str(Path(__file__).with_name("accounts.py"))
GUEST = pytest.param((), marks=pytest.mark.integration(needs="simulator"), id="guest")
NATIVE = pytest.param(("--native",), marks=pytest.mark.integration(needs="native"), id="native")


@pytest.fixture
def run(tmp_path, monkeypatch):
    def results_of(habit, *words, env="sim"):
        monkeypatch.setenv("HABIT", habit)
        given = ("--system", ACCOUNTS, "--env", env, "--seed", "1", "--faults", "none")
        short = ("--time-limit", "3", "--rate", "60", "--op-timeout", "0.3")
        whole = WholeRun(tmp_path, *given, *short, *words)
        whole.end()
        return whole.results()

    return results_of


def assert_deadlock(results, function):
    (finding,) = results["checkers"]["liveness"]["findings"]
    assert (results["verdict"], finding["kind"]) == ("invalid", "not-recovered")
    assert finding["data"]["is_deadlock"]
    assert any(function in line for line in finding["data"]["evidence"][0]["lines"])


@pytest.mark.nightly_cases("native")
@pytest.mark.parametrize("words", [GUEST, NATIVE])
@pytest.mark.parametrize(("habit", "function"), [("leaks", "in check"), ("inverts", "in audit")])
def test_a_deadlock_of_one_object_is_invalid_and_shows_the_stacks(run, words, habit, function):
    assert_deadlock(run(habit, *words), function)


@pytest.mark.integration(needs="simulator")
def test_tasks_of_asyncio_can_deadlock(run):
    assert_deadlock(run("leaks-in-task"), "handle")


@pytest.mark.nightly_cases("native")
@pytest.mark.parametrize("words", [GUEST, NATIVE])
@pytest.mark.parametrize("habit", ["slow", "polls", "queues", "holds"])
def test_an_intended_wait_is_not_a_deadlock(run, words, habit):
    # The slow request ends after 1,000 seconds, which the simulator waits for.
    assert run(habit, *words)["verdict"] == ("valid" if habit == "slow" else "unknown")
