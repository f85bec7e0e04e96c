"""`labrys show` and the viewer on a run in progress."""

import json
from types import SimpleNamespace

import pytest
from starlette.testclient import TestClient
from tests.control.report.report_runs import HOSTILE
from tests.whole_runs import eventually

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.control.cli.stored_runs.show import show_run
from labrys.control.report.terminal.status import status_of
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.run.steps import progress as writer
from labrys.control.scenario.resolve import resolve
from labrys.control.store.files.progress import PROGRESS, Tally
from labrys.control.store.files.resources import RESOURCES, Usage
from labrys.control.store.files.samples import append_sample
from labrys.control.viewer.app import make_app

S = 10**9


@pytest.fixture
def running(tmp_path):
    """A run in its second hour, without a history to read."""
    run = tmp_path / "test/run"
    run.mkdir(parents=True)
    (run / "test.yaml").write_text("seed: 1\n")
    for event in (
        FaultEvent(1, FaultStage.APPLIED, S, "pause", ("n1",)),
        FaultEvent(2, FaultStage.APPLIED, 3590 * S, "kill", (HOSTILE,)),
        FaultEvent(1, FaultStage.UNDONE, 3591 * S, "pause"),
    ):
        append_sample(run / "faults.jsonl", event)
    append_sample(run / RESOURCES, Usage(1, 3599 * S, "n1", 7, 5 << 20))
    with writer.ProgressLog(run).published():
        for second, ok in ((0, 0), (3590, 1000), (3600, 41_000)):
            append_sample(run / PROGRESS, Tally(1, second * S, "main", ok, 2, 3))
        for name in (PROGRESS, RESOURCES, "faults.jsonl"):
            with (run / name).open("ab") as file:
                file.write(b'\xff\n{"torn')
        yield run


def test_show_prints_how_far_a_run_has_come(running, capsys):
    show_run(str(running), running, as_json=False)
    assert capsys.readouterr().out.splitlines()[1:] == [
        "phase      main",
        "elapsed    1:00:00",
        "operations 41,000 ok, 2 fail, 3 info",
        "rate       4,000 ops/s recently, 4,000 of them ok",
        f"fault      kill {HOSTILE} since 0:59:50",
        "n1         memory 5.0 MiB (at 0:59:59)",
    ]
    show_run(str(running), running, as_json=True)
    assert json.loads(capsys.readouterr().out)["progress"]["recent_per_s"]["ok"] == 4000


def test_the_viewer_shows_the_same_as_text(running, tmp_path):
    client = TestClient(make_app(tmp_path))
    page = client.get("/run/test/run").text
    assert "4,000 ops/s" in page
    assert "<img" not in page
    assert ">41000<" in client.get("/").text
    assert 'id="fallback"' in client.get("/run/test/run?report").text


def test_a_killed_run_is_not_in_progress(tmp_path):
    append_sample(tmp_path / PROGRESS, Tally(1, S, "main", 1, 2, 3))
    assert status_of(tmp_path) is None


def test_a_real_run_reports_while_its_clients_wait_and_during_its_check(tmp_path, monkeypatch):
    monkeypatch.setattr(writer, "_INTERVAL_S", 0.01)
    progress = writer.ProgressLog(tmp_path)
    with progress.published():
        progress.begin(SimpleNamespace(is_real=True, clock_ns=lambda: S))
        for process in (0, NEMESIS):
            progress.see(Op(OpType.INFO, process, "write"))
        eventually(lambda: status_of(tmp_path).counts["info"] == 1, "the operation is counted")
        progress.begin_check()
        assert status_of(tmp_path).phase == "check"


@pytest.mark.integration
def test_a_simulated_run_reports_its_phases_and_leaves_no_samples(tmp_path):
    phases = []

    def watch(op):
        if op.f == "phase":
            phases.append(status_of(tmp_path / "latest").phase)

    spec = resolve({"env": "sim", "seed": 1, "nodes": 1, "time_limit": 1})
    run = run_test(spec, tmp_path, RunOptions(say=print, watch=watch)).run
    assert phases[:3] == ["main", "heal", "final"]
    assert not {PROGRESS, RESOURCES} & {path.name for path in run.path.iterdir()}
