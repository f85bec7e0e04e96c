"""Whole runs: no habit of a program and no fault hides a line, and a crash ends the run."""

import json
from pathlib import Path

import pytest
from tests.containers.engine import node_image
from tests.matrix.table import marks_of
from tests.whole_runs import labrys

from labrys.control.report.data.build import report_data
from labrys.control.store.run_files import read_run

SYSTEM = Path(__file__).with_name("diary.py")
FAILED = "AssertionError: the index is out of order"
TWINS = pytest.mark.parametrize(
    ("line", "verdict"), [(FAILED, "invalid"), ("all is well", "valid")], ids=["bug", "correct"]
)


def case(place, *values, is_nightly=False):
    marks = [*marks_of(place), *[pytest.mark.nightly] * is_nightly]
    return pytest.param(place, *values, marks=marks)


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Return a function that runs the diary, and returns the results and the output."""

    def run(place, *flags, fault=None, time_limit=3, **options):
        if place in ("docker", "image"):
            image = node_image()
        if place == "image":
            monkeypatch.setenv("DIARY_IMAGE", image)
        spec = {
            "system": str(SYSTEM),
            "env": "docker" if place == "image" else place,
            "system_options": options,
            "workload_options": {"texts": False},
            **{"rate": 30, "concurrency": 2, "time_limit": time_limit, "seed": 1},
        }
        if fault is not None:
            spec["fault_plan"] = [{"at_s": 1.5, "hold_s": 0.1, **fault}]
        (file := tmp_path / "test.yaml").write_text(json.dumps(spec))
        done = labrys("test", str(file), "--runs-dir", str(tmp_path), *flags)
        assert (tmp_path / "latest/results.json").exists(), done.stdout + done.stderr
        return json.loads((tmp_path / "latest/results.json").read_text()), done.stdout

    return run


POWER = {"kind": "power", "options": {"unsynced": ["lose"]}}
KILL = {"kind": "kill"}


@TWINS
@pytest.mark.parametrize(
    ("place", "to", "habit", "fault"),
    [
        case("sim", "file", "plain", POWER),
        case("sim", "file", "afresh", KILL),
        case("sim", "file", "rotates", None),
        case("netns", "file", "afresh", POWER),
        case("netns", "output", "reopens", None),
        case("netns", "file", "rotates", None, is_nightly=True),
        case("docker", "file", "afresh", POWER, is_nightly=True),
        case("image", "output", "chatters-0.5", None),
        case("image", "file", "afresh", KILL, is_nightly=True),
        case("image", "file", "afresh", POWER, is_nightly=True),
        case("image", "file", "rotates", None, is_nightly=True),
    ],
)
def test_no_line_is_hidden(run, place, to, habit, fault, line, verdict):
    results, said = run(place, "--to-the-end", fault=fault, to=to, habit=habit, line=line)
    assert results["checkers"]["logs"]["verdict"] == verdict, said
    # A busy machine may need the rest of the main phase to start the node again.
    assert results["verdict"] == verdict or (fault and results["verdict"] == "unknown"), said


@TWINS
@pytest.mark.parametrize(
    ("place", "to"),
    [
        case("sim", "file"),
        case("netns", "file"),
        case("netns", "output", is_nightly=True),
        case("docker", "file", is_nightly=True),
        case("image", "file", is_nightly=True),
        case("image", "output", is_nightly=True),
    ],
)
def test_a_disk_fault_excuses_only_later_lines(run, place, to, line, verdict):
    disk = {"kind": "disk", "hold_s": 1, "options": {"modes": ["error"], "operations": ["fsync"]}}
    results, said = run(place, "--to-the-end", fault=disk, to=to, habit="complains", line=line)
    assert results["checkers"]["logs"]["verdict"] == verdict, said


@pytest.mark.parametrize(("place",), [case("netns"), case("image", is_nightly=True)])  # noqa: PT006
def test_a_crash_ends_the_run_and_has_a_time_and_last_words(run, place, tmp_path):
    results, said = run(place, time_limit=200, to="output", habit="aborts", line="what(): no room")
    assert results["ended_at_violation"]
    assert "n1 crashed at " in said
    (finding,) = results["checkers"]["logs"]["findings"]
    assert finding["data"]["abort_reason"] == "what(): no room"
    (anomaly,) = report_data(read_run(tmp_path / "latest")).anomalies
    assert 0 < anomaly.moment == finding["data"]["ended_ns"] // 1000 < results["duration_s"] * 1e6
    assert labrys("check", str(tmp_path / "latest")).returncode == 1


@pytest.mark.parametrize(
    ("place", "flags", "line", "verdict"),
    [
        case("netns", (), "leaving for today", "valid"),
        case("netns", ("--to-the-end",), "leaving", "invalid"),
    ],
)
def test_an_exit_does_not_end_the_run_if_it_is_allowed_or_the_user_says_so(
    run, place, flags, line, verdict
):
    results, said = run(place, *flags, time_limit=4, habit="leaves", line=line)
    assert results["verdict"] == verdict, said
    assert not results.get("ended_at_violation")
    assert "beginning again" not in said
