"""History files can be inspected like runs."""

import gzip
import json
import random
import shlex
import signal
import subprocess
import sys
from copy import deepcopy
from http.client import HTTPConnection
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import click
import pytest
from click.testing import CliRunner
from tests.checkers.etcd_reports import Report, recorded

from labrys.checkers.formats import read
from labrys.checkers.formats.event_lines import EventFile
from labrys.control.cli.check import check
from labrys.control.cli.export import export
from labrys.control.cli.history import history
from labrys.control.cli.serve import serve
from labrys.control.cli.show import show
from labrys.control.errors import UsageError
from labrys.control.judging import deadline
from labrys.control.judging.long import memory

DATED = """client,op,key,value,start,end,status
1,put,x,1,2026-01-01T10:00:00.000,2026-01-01T10:00:00.100,ok
2,put,x,2,2026-01-01T10:00:00.200,2026-01-01T10:00:00.300,ok
3,get,x,1,2026-01-01T10:00:00.400,2026-01-01T10:00:00.500,ok
"""
UNTIMED = """{:process 0 :type :invoke :f :write :value 1} {:process 0 :type :ok :f :write :value 1}
{:process 1 :type :invoke :f :read :value nil} {:process 1 :type :ok :f :read :value 2}
"""
WRITE = """{"process": 0, "type": "invoke", "f": "write", "value": 1}
{"process": 0, "type": "ok", "f": "write", "value": 1}
"""
EVERY_COMMAND = pytest.mark.parametrize(
    ("command", "words"),
    [(show, ()), (history, ()), (export, ("--format", "html")), (serve, ("--port", "0"))],
    ids=["show", "history", "export", "serve"],
)


def output(command: click.Command, *words: object) -> str:
    result = CliRunner().invoke(command, [*map(str, words)], catch_exceptions=False)
    assert result.exit_code == 0, result.output
    return result.output


@pytest.mark.parametrize(("text", "model"), [(DATED, "kv"), (UNTIMED, "cas-register")])
def test_file_is_explained_and_nothing_is_written(tmp_path: Path, text: str, model: str) -> None:
    file = tmp_path / "recorded"
    file.write_text(text)
    shown = output(show, file, "--model", model)
    assert "INVALID" in shown
    assert "anomaly of" in shown
    assert f"labrys check {file} --model {model}" in shown
    assert "not checked" in output(show, file)
    assert " ok " in output(history, file)
    assert "invalid: recorded" in output(export, file, "--format", "html", "--model", model)
    assert list(tmp_path.iterdir()) == [file]


def test_finding_is_explained_once_after_the_verdict(tmp_path: Path) -> None:
    (file := tmp_path / "history.edn").write_text(UNTIMED)
    shown = output(show, file, "--model", "cas-register")
    assert shown.count("process 1 read 2") == shown.count("the register holds 1") == 1
    assert shown.index("verdict INVALID") < shown.index("process 1 read 2") < shown.index("[X:")


def test_dates_are_printed_as_dates(tmp_path: Path) -> None:
    file = tmp_path / "log.csv"
    file.write_text(DATED)
    assert "read 1 at 2026-01-01T10:00:00.500Z" in output(show, file, "--model", "kv")
    assert "2026-01-01T10:00:00.500Z" in output(history, file)


def test_ticks_keep_their_digits(tmp_path: Path) -> None:
    file = tmp_path / "ticks.jsonl"
    file.write_text('{"type": "invoke", "process": 0, "f": "read", "time": 45}\n')
    assert "0.000000045" in output(history, file)


@pytest.fixture
def clients(tmp_path: Path) -> list[Path]:
    """One file for each client of DATED."""
    header, *rows = DATED.splitlines()
    files = [tmp_path / f"client-{number}.csv" for number in range(len(rows))]
    for file, row in zip(files, rows, strict=True):
        file.write_text(f"{header}\n{row}\n")
    return files


def assert_verdict_is_that_of_check(verdict: str, *words: object) -> dict[str, Any]:
    shown: dict[str, Any] = json.loads(output(show, *words, "--json"))
    checked = json.loads(output(check, *words, "--json"))
    assert (shown["verdict"], checked["verdict"]) == (verdict, verdict)
    assert shown["checkers"] == checked["checkers"]
    return shown


def test_joined_files_are_one_history(clients: list[Path]) -> None:
    words = [*map(str, clients), "--model", "kv", "--join"]
    shown = assert_verdict_is_that_of_check("invalid", *words)
    assert shown["anomalies"]
    assert shlex.split(shown["recheck"]) == ["labrys", "check", *words]
    assert len(output(history, *words, "--json").splitlines()) == 6
    assert "invalid: client-0.csv and 2 more" in output(export, *words, "--format", "html")
    with pytest.raises(UsageError, match="would overwrite"):
        output(export, *words, "--format", "html", "-o", clients[-1])


@EVERY_COMMAND
def test_several_files_need_join(
    clients: list[Path], command: click.Command, words: tuple[str, ...]
) -> None:
    with pytest.raises(UsageError, match="add --join"):
        output(command, *clients, *words)


def etcd_report() -> Report:
    report = recorded(random.Random(1), operations=40, crashed=0.2)
    for operations in report.operations.values():  # older layouts cannot record these reads
        operations[:] = [one for one in operations if "KeysOnly" not in str(one["Input"])]
    return report


@pytest.mark.parametrize("year", [2023, 2026])
def test_etcd_report_has_every_request_and_watch_event(tmp_path: Path, year: int) -> None:
    report = etcd_report()
    folder = report.write(tmp_path / "report", year=year)
    assert_verdict_is_that_of_check("valid", folder)
    ops = [json.loads(line) for line in output(history, folder, "--json").splitlines()]
    requests = [one for some in report.operations.values() for one in some]
    calls = [op["time"] for op in ops if op["type"] == "invoke"]
    assert calls == sorted(one["Call"] for one in requests)
    unknown = [op for op in ops if op["type"] == "info" and isinstance(op["process"], int)]
    assert len(unknown) == sum(bool(one["Output"].get("Error")) for one in requests) > 0
    assert any(str(op["process"]).startswith("watch-") for op in ops)
    assert "valid: report" in output(export, folder, "--format", "html")
    with pytest.raises(UsageError, match="leave out --model"):
        output(show, folder, "--model", "kv")


def test_invalid_etcd_report_is_explained(tmp_path: Path) -> None:
    report = etcd_report()
    reads = [one for one in report.operations[2] if one["Output"].get("Range")]
    reads[-1]["Output"]["Revision"] = 1
    folder = report.write(tmp_path / "report")
    assert output(show, folder).count("Stale") == 1
    assert marked_event(folder)["time"] == reads[-1]["Call"]


def marked_event(folder: Path) -> dict[str, Any]:
    """Return the event that `show` marks for the finding that `check` reports."""
    shown, checked = (json.loads(output(each, folder, "--json")) for each in (show, check))
    (finding,) = shown["checkers"]["revisions"]["findings"]
    (anomaly,) = shown["anomalies"]
    assert anomaly["message"] == checked["checkers"]["revisions"]["findings"][0]["message"]
    assert anomaly["witness"]
    event: dict[str, Any] = json.loads(
        output(history, folder, "--json").splitlines()[finding["ops"][0]]
    )
    return event


def test_etcd_revision_that_no_request_made_is_marked(tmp_path: Path) -> None:
    report = etcd_report()
    reads = [
        one for some in report.operations.values() for one in some if one["Output"].get("Range")
    ]
    late = deepcopy(reads[-1]) | {"Call": 10**12, "Return": 10**12 + 1}
    late["Output"]["Revision"] = 1000
    report.operations[2].append(late)
    assert marked_event(report.write(tmp_path / "report"))["time"] == late["Return"]


def test_repeated_etcd_watch_event_is_marked(tmp_path: Path) -> None:
    report = etcd_report()
    watches = (watch for some in report.watches.values() for watch in some)
    response = next(one for watch in watches for one in watch["Responses"] if one.get("Events"))
    response["Events"].append(response["Events"][-1])
    assert marked_event(report.write(tmp_path / "report"))["time"] == response["Time"]


def test_etcd_report_with_an_unknown_field_has_no_verdict(tmp_path: Path) -> None:
    report = etcd_report()
    report.operations[1][0]["Input"]["Novel"] = 1
    folder = report.write(tmp_path / "report")
    assert_verdict_is_that_of_check("unknown", folder)
    with pytest.raises(UsageError, match="Novel"):
        output(history, folder)


def test_folder_with_only_a_history_takes_a_model(tmp_path: Path) -> None:
    (tmp_path / "history.jsonl").write_text(WRITE + WRITE.replace("write", "read"))
    assert_verdict_is_that_of_check("valid", tmp_path, "--model", "register")


def test_file_is_parsed_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (file := tmp_path / "history.jsonl").write_text(WRITE + WRITE.replace("write", "read"))
    parsed = []
    read_file = read._read_file
    monkeypatch.setattr(read, "_read_file", lambda *how: parsed.append(how) or read_file(*how))
    monkeypatch.setattr(EventFile, "pieces", lambda _: pytest.fail("it was read again"))
    assert json.loads(output(show, file, "--model", "register", "--json"))["verdict"] == "valid"
    assert len(parsed) == 1


@EVERY_COMMAND
def test_file_above_the_memory_limit_is_refused_unread(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, command: click.Command, words: tuple[str, ...]
) -> None:
    with (file := tmp_path / "history.jsonl").open("w") as stream:
        stream.write(WRITE * 100)
        stream.truncate(200 * memory.MIB)
    monkeypatch.setattr(read, "_read_file", lambda *_: pytest.fail("it was read"))
    with pytest.raises(UsageError, match=r"history.jsonl: too large .* raise --check-memory"):
        output(command, file, "--check-memory", 100, *words)


def test_reading_ends_at_the_time_limit(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (file := tmp_path / "history.jsonl").write_text(WRITE)
    monkeypatch.setattr(deadline, "_GRACE_S", 0.01)
    monkeypatch.setattr(read, "_read_file", lambda *_: signal.pause())
    with pytest.raises(UsageError, match=r"more than 0.01 s; raise --check-timeout"):
        output(history, file, "--check-timeout", 0.01)


@pytest.mark.integration
def test_serve_has_the_report_of_a_file_and_nothing_else(tmp_path: Path) -> None:
    (file := tmp_path / "log.csv").write_text(DATED)
    labrys = Path(sys.executable).with_name("labrys")
    words = [str(labrys), "serve", file.name, "--model", "kv", "--port", "0", "--json"]
    with subprocess.Popen(words, cwd=tmp_path, stdout=subprocess.PIPE) as serving:
        assert serving.stdout is not None
        try:
            facts = json.loads(serving.stdout.readline())
            url = urlsplit(facts["url"])
            assert (facts["file"], url.hostname) == ("log.csv", "127.0.0.1")

            def get(path: str, host: str = "localhost") -> tuple[int, bytes]:
                connection = HTTPConnection(url.netloc, timeout=30)
                connection.request("GET", path, headers={"Host": host, "Connection": "close"})
                with connection.getresponse() as response:
                    return response.status, response.read()

            status, page = get("/")
            assert (status, b"invalid: log.csv" in page) == (200, True)
            assert get("/log.csv")[0] == 404
            assert get("/", host="other.example")[0] == 400
        finally:
            serving.send_signal(signal.SIGINT)
    assert serving.returncode == 130
    assert list(tmp_path.iterdir()) == [file]


def test_serve_refuses_a_missing_file(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match="no such history file"):
        output(serve, tmp_path / "absent")


def test_serve_refuses_a_model_without_a_file(tmp_path: Path) -> None:
    result = CliRunner().invoke(serve, ["--model", "kv", "--runs-dir", str(tmp_path / "absent")])
    assert result.exit_code == 2
    assert "--model applies only to a history file" in result.output


def test_dates_may_have_slashes_if_the_year_comes_first(tmp_path: Path) -> None:
    (file := tmp_path / "log.csv").write_text(DATED.replace("2026-01-01T", "2026/01/02 "))
    assert "2026-01-02T10:00:00.500Z" in output(history, file)


def test_empty_file_has_no_operations(tmp_path: Path) -> None:
    (file := tmp_path / "empty.jsonl").touch()
    assert output(history, file) == f"{file} contains no operations\n"


def test_history_prints_and_selects_the_names_of_processes(tmp_path: Path) -> None:
    (file := tmp_path / "named.jsonl").write_text(
        "".join(
            f'{{"process": "{name}", "type": "{kind}", "f": "write", "value": 1}}\n'
            for name in ("alice", "bob")
            for kind in ("invoke", "ok")
        )
    )
    listed = output(history, file, "--process", "bob")
    assert (listed.count("bob"), listed.count("alice")) == (1, 0)


def test_a_folder_with_a_compressed_history_is_read(tmp_path: Path) -> None:
    (tmp_path / "history.edn.gz").write_bytes(gzip.compress(UNTIMED.encode()))
    assert "INVALID" in output(show, tmp_path, "--model", "cas-register")
