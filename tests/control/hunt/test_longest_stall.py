"""Without a promise of progress, a hunt names its longest stall and keeps that run."""

import json
import re
from pathlib import Path

import pytest
from tests.whole_runs import labrys

from labrys.control.base import terminal
from labrys.control.cli.main import main

pytestmark = pytest.mark.integration

# Its only primary is cut off, and the two other nodes serve nothing.
MYDB = Path(__file__).parents[3] / "control/systems/example/mydb.py"
SPEC = f"""
system: {MYDB}
system_options: {{strict: true}}
workload: read-write
nodes: 3
seed: 1
rate: 10
time_limit: 16
fault_plan: [{{at_s: 1, hold_s: 12, kind: pause, options: {{targets: [n1]}}}}]
"""


@pytest.fixture
def hunt(tmp_path):
    (spec := tmp_path / "test.yaml").write_text(SPEC)
    return ["hunt", str(spec), "--no-swarm", "--jobs", "1", "--runs-dir", str(tmp_path / "runs")]


def test_only_the_longest_stall_is_kept(hunt, tmp_path):
    done = labrys(*hunt, "--seeds", "3", "--json")
    assert done.returncode == 0, done.stdout + done.stderr
    *seeds, last = map(json.loads, done.stdout.splitlines())
    assert 5 < last["longest_stall"]["seconds"] < 14
    (report,) = (tmp_path / "runs").glob("*/2*/report.html")
    assert report.parent == Path(last["longest_stall"]["path"])
    assert [seed["path"] for seed in seeds] == [None] * 3


def test_the_printed_limit_makes_it_a_failure_and_a_log_shows_the_progress(
    hunt, monkeypatch, capsys
):
    done = labrys(*hunt, "--seeds", "1")
    assert "longest stall: seed 1: nothing succeeded for " in done.stdout, done.stdout
    (limit,) = re.findall(r"add `progress_within_s = (\d+)`", done.stdout)
    monkeypatch.setattr(terminal, "IN_LOG_EVERY_S", -1)
    with pytest.raises(SystemExit) as ended:
        main([*hunt, "--seeds", "1", "--progress-within", limit])
    out, log = capsys.readouterr()
    assert (ended.value.code, "longest stall" in out) == (1, False)
    assert "progress: 0 of 1 seeds run in " in log
    assert "progress: finding out which faults the failure needs (" in log
    assert "\r" not in log


def test_a_stall_within_the_limit_leaves_nothing(hunt, tmp_path):
    done = labrys(*hunt, "--seeds", "1", "--progress-within", "20")
    assert (done.returncode, "longest stall" in done.stdout) == (0, False), done.stdout
    assert not [*(tmp_path / "runs").glob("*/2*")]
