"""What `labrys show` says of a run without results, and as JSON."""

from pathlib import Path

import msgspec
import pytest
from tests.control.report.anomaly_runs import stale, write_run

from labrys.control.cli.stored_runs.show import show_run
from labrys.control.scenario.resolve import resolve
from labrys.control.store.new_run import create_run
from labrys.control.store.recorder import Recorder


@pytest.mark.integration
def test_show_tells_a_run_that_goes_on_from_one_that_died(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    run = create_run(tmp_path / "my runs", resolve({"seed": 1}))
    recorder = Recorder(run.history)
    show_run(str(run.path), tmp_path, as_json=False)
    said = capsys.readouterr().out
    assert "the run is still in progress" in said
    assert "heal" not in said
    recorder.close()
    show_run(str(run.path), tmp_path, as_json=False)
    said = capsys.readouterr().out
    assert "the run died" in said
    assert f"labrys check '{run.path}'" in said


def test_json_has_the_results_and_the_anomalies_explained(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    run = write_run(tmp_path / "run", stale().ops, "register")
    show_run(str(run), tmp_path, as_json=True)
    told = msgspec.json.decode(capsys.readouterr().out)
    assert told["verdict"] == "invalid"
    (anomaly,) = told["anomalies"]
    assert anomaly["origin"]["state"] == "1"
    assert [step["op"] for step in anomaly["ways"][0]["steps"]] == [0, 3, 4]
    assert anomaly["pasted"].count("\n") == 8
