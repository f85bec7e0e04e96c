"""`labrys suite --merge` on the summaries of shards that were never run."""

import json
import shutil
import xml.etree.ElementTree as ET
from pathlib import Path
from typing import Any

import pytest
from tests.control.suite.suite_command import Suite
from tests.control.suite.suite_summaries import result, summary

from labrys.checkers.verdict import Verdict
from labrys.control.cli.main import main
from labrys.control.suite.summary import Result, Skipped
from labrys.control.suite.writing import write_summary

RUN = "20260101T000000Z-8817"


@pytest.fixture
def suite(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Suite:
    monkeypatch.chdir(tmp_path)
    for name in ("GITHUB_ACTIONS", "GITHUB_STEP_SUMMARY"):
        monkeypatch.delenv(name, raising=False)
    return Suite(tmp_path, "include: [{name: a}, {name: b}, {name: c}]")


def shard(number: int, *runs: Result, seed: int = 7, into: str = "", **changes: Any) -> Path:
    runs_dir = Path(into or f"shards/{number}")
    folder = runs_dir / f"suites/short/2026010{seed}T000000Z-{seed}-{number}"
    folder.mkdir(parents=True)
    for run in runs:
        (runs_dir / run.cell / RUN).mkdir(parents=True, exist_ok=True)
        (runs_dir / run.cell / RUN / "report.html").touch()
    rerun = f"labrys suite short.yaml --seed {seed} --shard {number}/2"
    fields = {"suite": "short", "shard": f"{number}/2", "started_at": f"2026-01-0{seed}T00"}
    write_summary(summary(*runs, seed=seed, rerun=rerun, **fields, **changes), folder)
    return folder


def merge(suite: Suite, *words: str, place: str = "shards") -> Any:
    with pytest.raises(SystemExit) as ended:
        main(suite.argv("--merge", place, *words)[1:])
    return ended.value.code


@pytest.mark.parametrize("into", ["", "runs"])
def test_shards_are_one_night_with_each_run_once(suite: Suite, into: str) -> None:
    wrong = {"causes": {"linearizable:stale": "Stale"}, "replay": "labrys replay elsewhere"}
    shard(1, result("a", Verdict.INVALID, **wrong), skipped=[Skipped("c", 1)], into=into)
    shard(2, result("b", Verdict.INVALID, **wrong), into=into)
    assert merge(suite, place=into or "shards") == 1
    shutil.rmtree("shards", ignore_errors=True)
    found, folder = suite.summary(), (suite.home / "latest").resolve()
    assert (found["shard"], found["rerun"]) == ("1/1", "labrys suite short.yaml --seed 7")
    (bug,) = found["bugs"]
    assert (bug["runs"], bug["since"]) == (["a", "b"], None)
    assert bug["command"] == f"labrys replay runs/a/{RUN}"
    assert all((folder / run["report"]).is_file() for run in found["runs"])
    cases = ET.parse(folder / "junit.xml").iter("testcase")
    assert [case.get("name") for case in cases] == ["a", "b", "c"]
    assert suite.owed() == ["c"]


def test_a_night_without_all_its_shards_is_not_valid(suite: Suite) -> None:
    shard(1, result("a"), seed=6)
    shard(2, result("b"), seed=6, finished=False)
    shard(1, result("a"))
    assert merge(suite) == 4
    assert suite.summary()["failures"] == ["shard 2/2 with seed 7 is missing"]
    assert merge(suite, "--seed", "6") == 3
    shard(2, result("b"))
    assert merge(suite) == 0


def test_what_is_no_shard_is_refused(suite: Suite, capsys: pytest.CaptureFixture[str]) -> None:
    file = shard(1, result("a")) / "summary.json"
    assert merge(suite, "--seed", "8") == 2
    assert "has no shard of the suite short with seed 8" in capsys.readouterr().err
    file.write_text(json.dumps({**json.loads(file.read_text()), "runs": 1}))
    assert merge(suite) == 2
    assert f"{file}: cannot be read" in capsys.readouterr().err
    assert not suite.runs_dir.exists()
