"""No command writes through a link in a run directory, which may be somebody else's."""

import os
import shutil
from pathlib import Path
from types import SimpleNamespace

import pytest
from click.testing import CliRunner
from tests.results import results_from

from labrys.checkers.fault import FaultStage
from labrys.control.cli.main import cli
from labrys.control.environments.docker import engine
from labrys.control.errors import UsageError
from labrys.control.nemesis.ledger import Ledger, in_force, read_ledger
from labrys.control.report.page import write_report
from labrys.control.run.heal import docker
from labrys.control.run.heal.command import close_ledgers
from labrys.control.store.dead_runs import credentials_kept
from labrys.control.store.run_directory import RunDirectory

pytestmark = pytest.mark.integration

EXPORT = ("export", "--format", "html")
LINKS = pytest.mark.parametrize("link", [os.symlink, os.link])


def labrys(*words):
    done = CliRunner().invoke(cli, [*map(str, words)], standalone_mode=False)
    if done.exception is not None:
        raise done.exception
    return done


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    runs = tmp_path_factory.mktemp("runs")
    small = ("--nodes", "1", "--time-limit", "0.3", "--rate", "20", "--seed", "1")
    labrys("test", "--env", "sim", *small, "--runs-dir", runs)
    return runs / "latest"


@pytest.fixture
def run(original, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("outside").mkdir()
    Path("outside/notes").write_text("mine")
    return Path(shutil.copytree(original, tmp_path / "runs/a/received"))


def outside():
    return {path.name: path.is_dir() or path.read_text() for path in Path("outside").rglob("*")}


@LINKS
@pytest.mark.parametrize(
    ("name", "write"),
    [
        ("diagram.html", lambda run: labrys("replay", run, "--diagram")),
        ("page.html", lambda run: labrys(*EXPORT, run, "--output", run / "page.html")),
        ("report.html", write_report),
        (
            "results.json",
            lambda run: RunDirectory(run).write_results(results_from({"verdict": "valid"})),
        ),
    ],
)
def test_a_linked_file_is_replaced(run, link, name, write):
    (run / name).unlink(missing_ok=True)
    link(Path("outside/notes").absolute(), run / name)
    write(run)
    assert outside() == {"notes": "mine"}
    assert (run / name).read_text() != "mine"


def test_a_link_to_a_missing_file_does_not_create_it(run):
    (run / "report.html").unlink()
    (run / "report.html").symlink_to(Path("outside/new").absolute())
    write_report(run)
    assert outside() == {"notes": "mine"}


def test_the_files_of_a_stopped_replay_stay_in_the_run(run):
    for name in ("until-0.100000", ".until-0.100000"):
        (run / name).symlink_to(Path("outside").absolute())
    labrys("replay", run, "--until", "0.1")
    assert outside() == {"notes": "mine"}
    assert (run / "until-0.100000/n1").is_dir()


@pytest.mark.parametrize(
    "words",
    [(*EXPORT, "--output", "linked/notes"), ("replay", "--runs-dir", "linked")],
)
def test_a_place_behind_a_linked_folder_is_refused(run, words):
    *command, flag, place = words
    (run / "linked").symlink_to(Path("outside").absolute())
    with pytest.raises(UsageError, match=f"linked: labrys refuses to write to .* {flag}$"):
        labrys(*command, run, flag, run / place)
    assert outside() == {"notes": "mine"}


@LINKS
def test_heal_appends_to_no_linked_ledger(run, link):
    ledger = Path("outside/ledger").absolute()
    with Ledger(ledger, lambda: 1) as theirs:
        theirs.record(1, FaultStage.PLANNED, "kill")
    before = outside()
    (run / "faults.jsonl").unlink()
    link(ledger, run / "faults.jsonl")
    closed, failures = close_ledgers(Path("runs"), lambda run: False, print)
    assert outside() == before
    if link is os.symlink:
        assert "faults.jsonl: labrys refuses to write to a link" in failures[0]
    else:
        assert closed
        assert not in_force(read_ledger(run / "faults.jsonl"))


@pytest.mark.parametrize(
    ("link", "name", "target"),
    [
        (os.symlink, "nodes", "outside"),
        (os.symlink, "nodes/n1", "outside"),
        (os.symlink, "nodes/n1/log", "outside/notes"),
        (os.link, "nodes/n1/log", "outside/notes"),
    ],
)
def test_heal_saves_logs_only_into_the_run(run, monkeypatch, link, name, target):
    def collect(container, into):
        into.mkdir(parents=True, exist_ok=True)
        (into / "log").write_text("saved")

    monkeypatch.setattr(docker, "collect", collect)
    shutil.rmtree(run / "nodes")
    (run / name).parent.mkdir(parents=True, exist_ok=True)
    link(Path(target).absolute(), run / name)
    leftover = SimpleNamespace(containers=[SimpleNamespace(labels={engine.NODE: "n1"})])
    with credentials_kept(run):
        assert docker._save_logs(leftover, run) == []
    assert outside() == {"notes": "mine"}
    assert (run / "nodes/n1/log").read_text() == "saved"
