"""A flag does what it says, or labrys says that it does not."""

import json
from pathlib import Path
from typing import Any

import pytest
from tests.whole_runs import labrys

from labrys.control.cli.ignored_flags import note_ignored_flags

SHORT = ("--env", "sim", "--nodes", "3", "--time-limit", "1")


@pytest.mark.integration
def test_count_runs_the_test_with_so_many_seeds(tmp_path: Path) -> None:
    words = (*SHORT, "--runs-dir", str(tmp_path), "--seed", "7", "--count", "2")
    done = labrys("test", *words, "--json")
    runs = [json.loads(line) for line in done.stdout.splitlines()]
    assert [(run["seed"], run["verdict"]) for run in runs] == [(7, "valid"), (8, "valid")]
    assert (done.returncode, (tmp_path / "latest").resolve()) == (0, Path(runs[-1]["path"]))
    assert labrys("test", *words, "--workload", "all").returncode == 2


@pytest.mark.parametrize(
    ("flag", "fields", "is_ignored"),
    [
        ("fault_interval", {}, True),
        ("fault_interval", {"faults": ["kill"]}, False),
        ("faults_at_once", {"fault_plan": [{}]}, True),
        ("fault_timing", {}, True),
        ("fault_timing", {"fault_rounds": 3}, False),
        ("fault_rounds", {"operations": []}, True),
        ("rate", {"operations": [], "faults": ["kill"]}, True),
        ("rate", {}, False),
    ],
)
def test_a_flag_without_effect_gets_a_note(
    flag: str, fields: dict[str, Any], is_ignored: bool, capsys: pytest.CaptureFixture[str]
) -> None:
    note_ignored_flags({flag: 1}, fields)
    assert (f"--{flag.replace('_', '-')} has no effect" in capsys.readouterr().err) is is_ignored
