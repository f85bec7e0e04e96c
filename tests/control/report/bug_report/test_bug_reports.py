"""`labrys export --format markdown` for new runs, stored runs and history files."""

import json
import re
import shutil
from pathlib import Path

import pytest
from tests.released.stored import STORED
from tests.whole_runs import labrys

from labrys.control.cli.main import main
from labrys.control.report.bug_report import write_bug_report

INVALID = [
    file.parent
    for file in sorted(STORED.glob("*/results/*/2*/results.json"))
    if json.loads(file.read_text())["verdict"] == "invalid"
]
OLD_POWER_FAILURE = STORED / "f6de06e1/results/power/20261226T183701Z-1"
SECTIONS = [
    *("Versions", "Promise", "Set-up", "Steps to reproduce"),
    *("Expected result", "Actual result", "Evidence"),
]
TOKEN = "t0ken-of-the-5helf"
POWER = {"kind": "power", "hold_s": 0.1, "options": {"targets": ["all"], "unsynced": ["lose"]}}


@pytest.fixture
def export(capsys):
    def call(run, *words, code=0):
        with pytest.raises(SystemExit) as ended:
            main(["export", str(run), "--format", "markdown", *words])
        said = capsys.readouterr()
        assert (ended.value.code or 0) == code, said.err
        return said.err if code else said.out

    return call


@pytest.fixture
def shelf(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("SHELF_TOKEN", TOKEN)

    def run(forgets, command=("test",), keys=2, **fields):
        spec = {
            **{"env": "sim", "system": str(Path(__file__).with_name("shelf.py")), "seed": 1},
            **{"system_options": {"forgets": forgets}, "time_limit": 2, "concurrency": 2},
            "operations": [
                {"at_s": 0.1, "worker": n % 2, "f": "store", "key": f"k{n}"} for n in range(keys)
            ],
            "fault_plan": [{"at_s": 1, **POWER}],
        }
        Path("test.yaml").write_text(json.dumps(spec | fields))
        done = labrys(*command, "test.yaml")
        assert (done.returncode == 1) is (forgets != "nothing"), done.stdout + done.stderr
        return Path("runs/latest").resolve()

    return run


def steps_of(report):
    section = report.partition("## Steps to reproduce")[2].partition("\n## ")[0]
    return re.split(r"(?m)^\d+\. ", section)[1:]


def assert_has_own_requests(report):
    calls = [step for step in steps_of(report) if " calls " in step]
    assert calls
    for step in calls:
        key = re.search(r" for `(\w+)`", step)[1]
        assert re.findall(r"curl .*http://(?:127\.0|10\.77)\.0\.\d:\d+\S*/(k\d+)", step) == [key], (
            step
        )


@pytest.mark.parametrize(
    ("forgets", "native", "operations", "missing"),
    [
        pytest.param(
            *("file", False, "write rename flush send power", "`fsync` of this file"),
            marks=pytest.mark.integration(needs="simulator"),
            id="file",
        ),
        pytest.param(
            *(
                "directory",
                True,
                "write flush rename send power",
                "`fsync` of the directory `data`",
            ),
            marks=pytest.mark.integration(needs="native"),
            id="directory",
        ),
    ],
)
def test_a_loss_shows_commands_requests_and_the_missing_flush(
    shelf, export, forgets, native, operations, missing
):
    run = shelf(forgets, native=native)
    report = export(run)
    assert re.findall(r"(?m)^## (.*)", report) == SECTIONS
    assert "shelf version 1.2.3`" in report
    assert "Server version on n1: `1.2.3-asked`" in report
    assert "canary" not in report.partition("## Evidence")[0]
    assert f"python3 shelf_service.py {forgets} --token '[masked:SHELF_TOKEN]'\n" in report
    assert f"python3 shelf_service.py {forgets}\n" in steps_of(report)[3]
    assert "def is_kept(self, key):" in report
    assert_has_own_requests(report)
    assert "-H 'Authorization: Bearer [masked:SHELF_TOKEN]'" in report
    assert "--data-raw 'text of k0' &\n" in report
    assert re.findall(r"(?m)^[! ] +[\d.]+ s  (\w+)", report)[-5:] == operations.split()
    assert f"Missing flush: {missing}" in report
    assert TOKEN not in report + (run / "transcript.json").read_text()


@pytest.mark.integration(needs="simulator")
def test_a_run_without_a_violation_stores_no_transcript_and_is_refused(shelf, export):
    run = shelf("nothing")
    assert not (run / "transcript.json").exists()
    assert "a bug report needs a violation" in export(run, code=2)


@pytest.mark.integration(needs="native")
def test_the_report_of_a_hunt_has_the_steps_of_its_small_test(shelf, export):
    run = shelf("file", ("hunt", "--jobs=1"), keys=16)
    small = write_bug_report(run).read_text()
    assert small == export(run)
    assert_has_own_requests(small)
    assert "Missing flush" in small
    (run / "regression.json").unlink()
    assert len(steps_of(small)) < len(steps_of(export(run)))


@pytest.mark.integration(needs="netns")
def test_the_requests_of_real_clients_are_recorded(shelf, export):
    first = {"at_s": 0, "worker": 0, "f": "store", "key": "k0"}
    report = export(shelf("text", env="netns", fault_plan=[], operations=[first], op_timeout=30))
    assert "on real processes" in report
    assert "Server version on n1: `1.2.3-asked`" in report
    assert "canary" not in report
    assert_has_own_requests(report)
    assert TOKEN not in report


@pytest.mark.integration
def test_a_simulated_cluster_has_a_command_for_each_node(tmp_path, export):
    words = (
        "--env sim --nodes 3 --bug ack-on-forward --faults partition --fault-interval 1 --seed 2"
    )
    labrys("test", *words.split(), "--no-invariants", "--runs-dir", str(tmp_path))
    report = export(tmp_path / "latest")
    assert re.findall(r"On (n\d), run:", report) == ["n1", "n2", "n3"]
    assert_has_own_requests(report)


@pytest.mark.parametrize("run", INVALID, ids=lambda run: str(run.relative_to(STORED)))
def test_runs_of_earlier_releases_get_every_section(run, export, monkeypatch):
    monkeypatch.setenv("LABRYS_NO_RUN_CODE", "1")
    report = export(run)
    assert re.findall(r"(?m)^## (.*)", report) == SECTIONS
    assert steps_of(report)


def test_the_first_version_of_a_stored_small_test_stays_readable(tmp_path, export):
    run = shutil.copytree(OLD_POWER_FAILURE, tmp_path / "run")
    shutil.copy(Path(__file__).with_name("regression-1.json"), run / "regression.json")
    report = export(run)
    assert_has_own_requests(report)
    assert "python3 shelf_service.py file" in report
    assert "rename data/fresh to data/k" in report


def test_without_a_transcript_the_missing_flush_follows_from_the_loss(export):
    report = export(OLD_POWER_FAILURE)
    assert "The start commands were not recorded." in report
    assert "\nwrite data/log\n" in report
    assert "Missing flush: `fsync` of this file" in report


@pytest.mark.parametrize(
    ("content", "advice"), [("{", "delete this file"), ('{"version": 2}', "upgrade labrys")]
)
@pytest.mark.parametrize("name", ["transcript.json", "regression.json"])
def test_an_unreadable_file_is_named(tmp_path, export, name, content, advice):
    run = shutil.copytree(OLD_POWER_FAILURE, tmp_path / "run")
    (run / name).write_text(content)
    assert re.search(f"{name}: .*{advice}", export(run, code=2))


def test_the_text_of_a_history_file_never_becomes_markup(tmp_path, export):
    from markdown_it import MarkdownIt

    text = "``` ` <img src=x> [a](b) @all\n# heading\x1b[2J"
    events = [("invoke", "write", text), ("ok", "write", text)]
    events += [("invoke", "read", None), ("ok", "read", f"{text}!")]
    lines = ({"process": 0, "type": t, "f": f, "key": text, "value": v} for t, f, v in events)
    (file := tmp_path / "<b>.jsonl").write_text("".join(f"{json.dumps(it)}\n" for it in lines))
    assert "add --model" in export(file, code=2)
    report = export(file, "--model", "register")
    assert len(steps_of(report)) == 2
    assert "\x1b" not in report
    outside_code = re.sub(r"(?s)<code.*?</code>", "", MarkdownIt().render(report))
    assert re.findall(r"<img|<a |<b>|@all|heading", outside_code) == []
