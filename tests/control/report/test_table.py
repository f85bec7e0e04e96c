"""A run as one table: its rows, its filter, its exports, and the copy that is kept."""

import csv
import io
import json
import sqlite3
from contextlib import closing
from pathlib import Path

import msgspec
import pytest
from tests.control.cli.stored_runs.test_export import labrys as command
from tests.control.report.report_runs import make_run

import labrys
from labrys.checkers.history import encode_op, read_history
from labrys.checkers.long import long_history
from labrys.checkers.op import Op, OpType
from labrys.control.report.table import query, rows, sources
from labrys.control.store.files.transcript import TRANSCRIPT, Request, Transcript

TEXTS = ["=1+1", "+x", "-x", "@x", " =x", "007", "1/2", "1e5", "12345678901234567890", "'x", "1.50"]


@pytest.fixture(scope="module")
def run(tmp_path_factory) -> Path:
    path = make_run(tmp_path_factory.mktemp("table") / "run", operation_count=200)
    first = read_history(path / "history.jsonl").operations[0].call
    request = Request(0, "n1", 80, "zé".encode().decode("latin-1"), "HTTP 200\nold", "PUT", "/k")
    (path / TRANSCRIPT).write_bytes(msgspec.json.encode(Transcript(requests={first: [request]})))
    return path


@pytest.fixture(autouse=True)
def cache(tmp_path, monkeypatch) -> Path:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    return tmp_path / "cache/labrys/tables"


def written(path: Path, keys) -> Path:
    kinds = (OpType.INVOKE, OpType.OK)
    ops = (Op(kind, 0, "write", key=key, value=-5) for key in keys for kind in kinds)
    path.write_bytes(b"".join(encode_op(op) + b"\n" for op in ops))
    return path


def test_a_run_has_one_row_for_each_operation_and_all_else_on_the_same_clock(run):
    table = labrys.table(run)
    assert {row.kind for row in table} >= {"op", "fault", "leader", "log"}
    starts = [row.start_s for row in table if row.start_s is not None]
    assert starts == sorted(starts)
    operations = read_history(run / "history.jsonl").operations
    of_ops = [row for row in table if row.kind == "op"]
    assert [(row.op, row.outcome, row.duration_s) for row in of_ops] == [
        (one.call, end.type, (end.time - one.invoke.time) / 1e9)
        if end
        else (one.call, "info", None)
        for one in operations
        for end in [one.completion]
    ]
    assert (of_ops[0].request, of_ops[0].response) == ("PUT /k zé", "HTTP 200\nold")


@pytest.mark.parametrize(
    ("terms", "is_wanted"),
    [
        ("outcome:fail,info", lambda row: row.outcome in ("fail", "info")),
        ("f:write -node:n3", lambda row: row.f == "write" and row.node != "n3"),
        ("duration:>20ms", lambda row: (row.duration_s or 0) > 0.02),
        ("duration<=0.02", lambda row: row.duration_s is not None and row.duration_s <= 0.02),
        ("-duration:>20ms", lambda row: not (row.duration_s or 0) > 0.02),
        ("kind:fault node:n3", lambda row: row.kind == "fault" and "n3" in row.node.split(",")),
        ('kind:log "SAW TERM"', lambda row: row.kind == "log" and "saw term" in row.text),
        ("process:3", lambda row: row.process == 3),
        ("error:timeout", lambda row: (row.error or "").startswith("timeout")),
    ],
)
def test_a_filter_selects_what_it_says(run, terms, is_wanted):
    table = labrys.table(run)
    assert [] != labrys.table(run, terms) == [*filter(is_wanted, table)] != table


@pytest.mark.parametrize("terms", ["duration:long", "duration:>1h", 'key:"k', "key:"])
def test_a_bad_filter_is_refused(run, capsys, terms):
    code, out, error = command(capsys, "history", str(run), "--filter", terms)
    assert (code, out, error.count("\n")) == (2, "", 1)


def test_a_filter_is_data_and_no_sql(tmp_path):
    path = written(tmp_path / "h.jsonl", keys := ["a' OR 1 --", "%", "É b", "a"])
    for key in keys:
        assert [row.key for row in labrys.table(path, f'key:"{key}"')] == [key]
    assert [row.key for row in labrys.table(path, "é")] == ["É b"]


def test_around_an_operation_there_are_its_response_and_the_logs_of_all_nodes(run, capsys):
    first = labrys.table(run, "kind:op")[0]
    lines = command(capsys, "history", str(run), "--around", str(first.op))[1].splitlines()
    (place,) = (place for place, line in enumerate(lines) if line.startswith(">"))
    assert lines[place + 2].split() == ["response", "HTTP", "200", "|", "old"]
    assert len({line.split()[5] for line in lines if " log " in line}) == 5
    by_time = command(capsys, "history", str(run), "--around", f"{first.start_s}s")[1]
    assert len(by_time.splitlines()) == len(lines) - 2
    assert " log " not in command(capsys, "history", str(run))[1]


def test_json_prints_the_events_of_the_operations_that_match(run, capsys):
    out = command(capsys, "history", str(run), "--json", "--filter", "outcome:fail")[1]
    types = [json.loads(line)["type"] for line in out.splitlines()]
    assert types.count("invoke") == types.count("fail") == len(types) / 2 > 0


@pytest.mark.parametrize("flags", ["", "--key k1", "--from 1 --to 1.2", "--around 100"])
def test_a_long_run_prints_the_same(run, capsys, monkeypatch, flags):
    short = command(capsys, "history", str(run), *flags.split())
    monkeypatch.setattr(long_history, "LONG_BYTES", 0)
    assert command(capsys, "history", str(run), *flags.split()) == short


def test_a_large_file_has_the_same_rows(run, monkeypatch):
    whole = labrys.table(run / "history.jsonl")
    monkeypatch.setattr(sources, "_WHOLE_BYTES_MAX", 0)
    assert labrys.table(run / "history.jsonl") == whole


def test_all_exports_have_the_same_rows_with_one_type_in_each_column(run, tmp_path, capsys):
    table = labrys.table(run)
    for form in ("sqlite", "jsonl", "csv"):
        assert not command(
            capsys, "export", str(run), "--format", form, "-o", f"{tmp_path}/{form}"
        )[0]
    with closing(sqlite3.connect(tmp_path / "sqlite")) as database:
        stored = database.execute("SELECT * FROM run").fetchall()
    assert stored == table
    for column in zip(*stored, strict=True):
        assert len({type(cell) for cell in column if cell is not None}) <= 1
    lines = (tmp_path / "jsonl").read_bytes().splitlines()
    assert [labrys.Row(**json.loads(line)) for line in lines] == table
    with (tmp_path / "csv").open(newline="", encoding="utf-8") as file:
        cells = [["" if cell is None else str(cell) for cell in row] for row in table]
        assert [*csv.reader(file)] == [[*labrys.Row._fields], *cells]


def test_a_spreadsheet_leaves_keys_as_they_are(tmp_path, capsys):
    plain = ["k7", "7", "-7", "1.5", "a,b"]
    path = written(tmp_path / "h.jsonl", [*TEXTS, *plain])
    found = [
        *csv.DictReader(io.StringIO(command(capsys, "export", str(path), "--format", "csv")[1]))
    ]
    assert [row["key"] for row in found] == [*(f"'{text}" for text in TEXTS), *plain]
    assert {row["value"] for row in found} == {"-5"}


def test_a_second_filter_does_not_read_the_file_unless_it_has_changed(tmp_path, cache, monkeypatch):
    monkeypatch.setattr(query, "_KEPT_BYTES_MIN", 0)
    path = written(tmp_path / "h.jsonl", "ab")
    assert len(labrys.table(path, "key:a")) == 1
    with monkeypatch.context() as patch:
        patch.setattr(rows, "history_rows", None)
        assert [row.key for row in labrys.table(path, "key:b")] == ["b"]
    for count in range(2, 7):
        assert len(labrys.table(written(path, "a" * count + "bb"), "key:a")) == count
    assert len([*cache.iterdir()]) == 3
    assert cache.stat().st_mode & 0o077 == 0
    for file in cache.iterdir():
        file.write_text("damaged " * 200)
    assert len(labrys.table(path, "key:a")) == 6


def test_a_filter_needs_no_cache(tmp_path, monkeypatch):
    monkeypatch.setattr(query, "_KEPT_BYTES_MIN", 0)
    (tmp_path / "cache").write_text("no folder")
    assert len(labrys.table(written(tmp_path / "h.jsonl", "ab"), "key:a")) == 1
