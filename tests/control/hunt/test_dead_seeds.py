"""A seed ends early if its cluster is dead or floods its log, and a slow one still passes."""

from pathlib import Path

import pytest
from tests.control.hunt import sick_store

from labrys.checkers.verdict import Verdict
from labrys.control.cli.main import main
from labrys.control.judging.failures.suspects import suspect_checks
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.run.lifecycle import RunOutcome, run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve
from labrys.control.sim.kernel.programs import log_budget

pytestmark = pytest.mark.integration(needs="simulator")
KILLS = {"faults": ["kill"], "fault_rounds": 2, "rate": 3, "concurrency": 2}


def run(folder: Path, habit: str, **fields: object) -> RunOutcome:
    given = {"system": sick_store.FILE, "system_options": {"habit": habit}, "env": "sim", "seed": 1}
    spec = resolve({**given, "time_limit": 1000, **fields})
    return run_test(spec, folder, RunOptions(draw=False))


def exit_codes(outcome: RunOutcome, *commands: str) -> list[object]:
    codes = []
    for command in commands:
        with pytest.raises(SystemExit) as ended:
            main([command, str(outcome.run.path)])
        codes.append(ended.value.code)
    return codes


@pytest.fixture(autouse=True)
def with_a_small_budget(tmp_path, monkeypatch):
    monkeypatch.setattr(log_budget, "_AT_FIRST_BYTES", 50_000)
    monkeypatch.setattr(log_budget, "_PER_SECOND_BYTES", 1000)
    monkeypatch.chdir(tmp_path)


def stating(folder: Path, limit_s: int) -> str:
    """Return a system file that states how long its cluster may take to recover."""
    file, members = folder / "stated.py", f"    healthy_within_s = {limit_s}\n    only_nodes"
    file.write_text(Path(sick_store.FILE).read_text().replace("    only_nodes", members))
    return str(file)


def test_a_cluster_that_takes_no_write_is_given_up_and_is_not_valid_if_it_recovers(tmp_path):
    outcome = run(tmp_path, "slower", **KILLS | {"fault_rounds": 50}, system=stating(tmp_path, 30))
    checkers = outcome.results.as_dict()["checkers"]
    assert outcome.results.verdict == Verdict.UNKNOWN
    assert "labrys aborted the run" in checkers["evidence"]["summary"]
    assert "healthy_within_s" in checkers["evidence"]["hint"]
    assert "evidence" in suspect_checks(outcome.results), "a hunt with this seed is not valid"
    assert checkers["coverage"]["data"]["kinds"]["kill"]["applied"] == 1
    assert exit_codes(outcome, "check", "replay") == [3, 3]


@pytest.mark.parametrize("habit", ["slow", "slower"])
def test_a_slow_cluster_gets_its_time_after_each_fault(tmp_path, habit):
    assert run(tmp_path, habit, **KILLS).results.verdict == Verdict.VALID


def test_the_first_fault_of_a_slow_server_does_not_wait_for_a_second_node(tmp_path):
    outcome = run(tmp_path, "slow-start", **KILLS | {"fault_rounds": 1})
    first, *_ = read_ledger(outcome.run.ledger)
    assert 20 < first.time / 1e9 < 30, "the server serves after 20 simulated seconds"


def test_a_cluster_may_say_that_it_is_slower(tmp_path):
    results = run(tmp_path, "slower", **KILLS, system=stating(tmp_path, 60)).results
    assert results.verdict is Verdict.VALID, results.checkers


@pytest.mark.parametrize("native", [False, pytest.param(True, marks=pytest.mark.nightly)])
def test_a_flood_ends_the_run_and_convicts_nobody(tmp_path, native):
    outcome = run(tmp_path, "floods", rate=30, availability="total", native=native)
    assert outcome.results.verdict == Verdict.UNKNOWN
    assert (
        "the run was stopped: n1 is flooding its log" in outcome.results.checkers["flood"].summary
    )
    assert exit_codes(outcome, "check", "replay") == [3, 3]


def test_a_program_may_log_as_much_about_its_work(tmp_path):
    outcome = run(tmp_path, "verbose", rate=30, time_limit=1)
    assert (outcome.run.node("n1") / "log").read_text().count("\n") > 2000
    assert outcome.results.verdict == Verdict.VALID
