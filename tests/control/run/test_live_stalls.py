"""A run ends once its promise of progress is broken, and only then."""

import json
from pathlib import Path

import pytest
from tests.whole_runs import labrys

from labrys.checkers.checker import Evidence
from labrys.checkers.history import read_history
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.cli.main import main
from labrys.control.nemesis.timing.moves.marks import slow_times
from labrys.control.run.steps import live_checks

pytestmark = pytest.mark.integration(needs="simulator")

MYDB = Path(__file__).parents[3] / "control/systems/example/mydb.py"
SPEC = f"""
system: {MYDB}
system_options: {{strict: true}}
workload: read-write
nodes: 3
seed: 1
rate: 10
progress_within: 6
time_limit: 24
fault_plan: [{{at_s: 1, hold_s: 20, kind: pause, options: {{targets: [PAUSED]}}}}]
"""
SLOW_MOVE = """
progress_within: 6
moves: [{pivot: follower, away: [pause], slow_files: true}]
"""


def command(folder, paused, *words):
    (spec := folder / "test.yaml").write_text(SPEC.replace("PAUSED", paused))
    return ["test", str(spec), "--runs-dir", str(folder / "runs"), "--env", "sim", *words]


def results_in(folder):
    return json.loads((folder / "runs/latest/results.json").read_text())


@pytest.mark.parametrize("env", ["sim", pytest.param("netns", marks=pytest.mark.nightly)])
def test_the_faults_end_soon_after_the_promised_time(tmp_path, env):
    """The only primary is paused, and the two other nodes serve nothing."""
    done = labrys(*command(tmp_path, "n1", "--env", env))
    results = results_in(tmp_path)
    assert (done.returncode, results["errors"]) == (1, []), done.stdout
    assert results["ended_at_violation"]
    assert 6 < results["checkers"]["liveness"]["data"]["stall"]["seconds"] < 12
    assert labrys("check", str(tmp_path / "runs/latest")).returncode == 1


def test_a_move_gives_up_its_slow_files_and_only_the_rest_of_a_stall_counts(tmp_path):
    words = command(tmp_path, "n1")
    spec = SPEC[: SPEC.index("rate")] + SLOW_MOVE
    (tmp_path / "test.yaml").write_text(spec)
    done = labrys(*words)
    results = results_in(tmp_path)
    assert (done.returncode, results["errors"]) == (1, []), done.stdout
    assert results["ended_at_violation"]
    ((_, until_ns),) = slow_times(read_history(tmp_path / "runs/latest/history.jsonl").ops)
    assert results["checkers"]["liveness"]["data"]["stall"]["from_s"] >= until_ns / 1e9


def test_to_the_end_shows_the_whole_stall(tmp_path):
    assert labrys(*command(tmp_path, "n1", "--to-the-end")).returncode == 1
    assert results_in(tmp_path)["checkers"]["liveness"]["data"]["stall"]["seconds"] > 18


def test_a_wait_without_a_healthy_majority_ends_nothing(tmp_path):
    done = labrys(*command(tmp_path, "all"))
    assert done.returncode == 0, done.stdout
    assert not results_in(tmp_path).get("ended_at_violation")


def test_a_stall_that_the_final_check_does_not_confirm_is_no_verdict(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(live_checks, "Evidence", lambda *_, **__: Evidence())
    with pytest.raises(SystemExit) as ended:  # Without the faults, every node seems healthy.
        main(command(tmp_path, "all"))
    assert ended.value.code == 0
    assert "only a possible stall; beginning again" in "".join(capsys.readouterr())


def test_a_stall_that_is_not_confirmed_hides_no_other_finding(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(live_checks, "Evidence", lambda *_, **__: Evidence())
    monkeypatch.setattr(LogPatterns, "check", lambda *_: CheckResult(Verdict.INVALID, "a crash"))
    with pytest.raises(SystemExit) as ended:
        main(command(tmp_path, "all"))
    assert ended.value.code == 1
    assert results_in(tmp_path)["ended_at_violation"]
    assert "beginning again" not in "".join(capsys.readouterr())
