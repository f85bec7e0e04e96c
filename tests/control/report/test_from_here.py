"""Commands of a stored run work from every folder."""

from pathlib import Path

import pytest

from labrys.control.report.from_here import from_here
from labrys.control.scenario.spec_file import read_spec
from labrys.control.store.results import Results
from labrys.control.store.run_files import RunFiles

RERUN = "labrys test --system ./mydb.py:Old --seed 7"


@pytest.fixture
def project(tmp_path: Path) -> Path:
    folder = tmp_path / "my project"
    (folder / "runs/register/1").mkdir(parents=True)
    (folder / "mydb.py").touch()
    return folder


def test_files_are_found_from_another_folder(
    project: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    run = run_of(project, str(project / "mydb.py:Old"))
    monkeypatch.chdir(project)
    assert from_here(run).results.rerun == RERUN
    monkeypatch.chdir(project / "runs")
    rerun = f"labrys test --system '{project}/mydb.py:Old' --seed 7"
    assert from_here(run).results.rerun == rerun


def test_of_a_run_from_another_machine_only_the_run_itself_is_found(project: Path) -> None:
    results = from_here(run_of(project, "/home/runner/mydb.py:Old")).results
    assert results.rerun == RERUN
    assert results.recheck == f"labrys check '{project}/runs/register/1'"


def run_of(project: Path, system: str) -> RunFiles:
    results = Results(rerun=RERUN, recheck="labrys check /home/runner/runs/register/1")
    empty = {name: () for name in ("ops", "faults", "logs", "notices")}
    fields = {"path": project / "runs/register/1", "results": results, "spec": {"system": system}}
    return RunFiles(**{**empty, **fields})


def test_a_spec_in_a_runs_directory_finds_its_system_from_everywhere(
    project: Path, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    spec = project / "runs/register/1/shrunk.yaml"
    spec.write_text("system: ./mydb.py:Old\nworkload: register\n")
    monkeypatch.chdir(tmp_path)
    fields = {"system": f"{project}/mydb.py:Old", "workload": "register"}
    assert read_spec(spec) == fields
    (tmp_path / "mydb.py").touch()
    assert read_spec(spec)["system"] == "./mydb.py:Old", "that of this folder comes first"
