"""Report folders in each layout that etcd's robustness tests have written, and damaged ones."""

import random
import re
from collections.abc import Callable
from itertools import count
from pathlib import Path

import pytest
from tests.checkers.etcd.test_etcd_reports import FAILED, Scripted, in_turn, listed, put, saw, txn
from tests.checkers.etcd_reports import Json, Report, recorded

from labrys.checkers.checker import Limits
from labrys.checkers.etcd.checker import check_report
from labrys.checkers.etcd.report import is_report
from labrys.checkers.history import HistoryError
from labrys.checkers.verdict import Verdict

YEARS = [2023, 2024, 2026]


def edit(path: Path, change: Callable[[str], str]) -> None:
    path.write_text(change(path.read_text()))


@pytest.mark.parametrize("year", YEARS)
def test_the_layout_does_not_change_the_verdict(tmp_path: Path, year: int) -> None:
    report = recorded(random.Random(2), operations=150, watches=3)
    for operations in report.operations.values():  # reads of keys only came in 2026
        operations[:] = [one for one in operations if "KeysOnly" not in str(one["Input"])]
    report.watches[9] = [{"Request": {"Key": "a", "Revision": 900}, "Responses": []}]
    result = check_report(report.write(tmp_path / "right", year=year), Limits())
    assert result.verdict is Verdict.VALID
    assert f"{sum(map(len, report.operations.values()))} operations of 7 clients" in result.summary
    assert "by requests without a response" in result.summary

    script = Scripted()
    script.events(3).pop()
    result = check_report(script.report().write(tmp_path / "wrong", year=year), Limits())
    assert result.verdict is Verdict.INVALID
    assert result.reason.startswith("Missing event: client 3's watch of all keys")


@pytest.mark.parametrize(
    "change",
    [
        lambda text: text.replace("\n", "\r\n"),
        lambda text: text.replace("  ", "\t"),
        lambda text: "\n" + text.replace("\n{", "\n\n{").rstrip(),
    ],
)
def test_white_space_says_nothing(tmp_path: Path, change: Callable[[str], str]) -> None:
    for path in Scripted().report().write(tmp_path).glob("client-*/*"):
        edit(path, change)
    summary = check_report(tmp_path, Limits()).summary
    assert summary == "linearizable: 18 operations of 3 clients, 8 revisions, 8 events of watches"


@pytest.mark.parametrize("year", YEARS)
@pytest.mark.parametrize(
    ("message", "spoil"),
    [
        (0, lambda event: event.update(IsCreate=False)),
        (1, lambda event: event["PrevValue"].update(Version=0)),
    ],
)
def test_a_field_that_is_left_out_is_empty_once_the_tests_know_it(
    tmp_path: Path, year: int, message: int, spoil: Callable[[Json], None]
) -> None:
    script = Scripted()
    spoil(script.events(message)[1])
    script.report().write(tmp_path, year=year)
    (tmp_path / "traffic.json").unlink(missing_ok=True)
    is_known = year >= (2025 if message else 2024)
    assert check_report(tmp_path, Limits()).verdict is (
        Verdict.INVALID if is_known else Verdict.VALID
    )


def test_a_key_without_a_version_is_wrong_where_others_have_one(tmp_path: Path) -> None:
    script = Scripted()
    script.found("list")[0]["Version"] = 0
    assert "version 0" in check_report(script.report().write(tmp_path), Limits()).reason


@pytest.mark.parametrize("sign", ["traffic.json", "WithPrevKV", None])
def test_no_creation_at_all_is_wrong_in_a_recent_report(tmp_path: Path, sign: str | None) -> None:
    report = Scripted().report()
    report.watches[3][0]["Request"]["WithPrevKV"] = sign == "WithPrevKV"
    edit(report.write(tmp_path) / "client-3/watch.json", lambda t: t.replace("IsCreate", "Other"))
    if sign != "traffic.json":
        (tmp_path / "traffic.json").unlink()
    assert check_report(tmp_path, Limits()).verdict is (Verdict.INVALID if sign else Verdict.VALID)


def test_messages_without_a_time_or_with_an_error_prove_no_time(tmp_path: Path) -> None:
    script = Scripted()
    for message in script.messages:
        message["Time"] = 0
    script.messages.append({"Revision": 30, "Time": 5, "Error": "etcdserver: no leader"})
    assert check_report(script.report().write(tmp_path), Limits()).verdict is Verdict.VALID


def test_a_huge_revision_costs_no_memory(tmp_path: Path) -> None:
    script = Scripted()
    script.messages[-1]["Revision"] = 10**15
    result = check_report(script.report().write(tmp_path), Limits())
    assert result.reason.startswith("Change from nowhere: no request could have created revision 9")


@pytest.mark.parametrize(("value", "verdict"), [("1", Verdict.VALID), ("2", Verdict.INVALID)])
def test_a_watch_shows_that_the_store_was_new(tmp_path: Path, value: str, verdict: Verdict) -> None:
    report = in_turn((txn(put("a", "1")), FAILED), (txn(put("b", "1")), FAILED))
    events = [
        {"Type": "put-operation", "Key": key, "Value": {"Value": text}, "Revision": revision}
        for key, text, revision in (("a", "1", 2), ("b", value, 3))
    ]
    told = {"Events": events, "Revision": 3, "Time": 99}
    report.watches[2] = [{"Request": {"WithPrefix": True}, "Responses": [told]}]
    assert check_report(report.write(tmp_path, year=2023), Limits()).verdict is verdict


@pytest.mark.parametrize(
    ("name", "change", "problem"),
    [
        ("client-1/operations.json", lambda text: text[:-30], "operations.json:9: .*truncated"),
        (
            "client-1/operations.json",
            lambda text: text + text,
            "operations.json:10: the call at 1 ",
        ),
        ("client-1/operations.json", lambda text: f"[{text}]", "Expected `object`, got `array`"),
        ("client-1/operations.json", lambda text: '{"a": 1}', "missing required field `Call`"),
        (
            "client-1/operations.json",
            lambda text: text.replace('"Return":9', '"Return":0'),
            "operations.json:1: the range returns before its call",
        ),
        (
            "client-1/operations.json",
            lambda text: text.replace('"Range":{"KVs"', '"Other":{"KVs"'),
            "the range has neither a response",
        ),
        ("client-3/watch.json", lambda text: "{\n}\n", "this is not a list of watches"),
        (
            "client-3/watch.json",
            lambda text: '{"Events":null,"Revision":2}',
            "older than 26 June 2023",
        ),
    ],
)
def test_a_damaged_file_is_refused(
    tmp_path: Path, name: str, change: Callable[[str], str], problem: str
) -> None:
    edit(Scripted().report().write(tmp_path, year=2024) / name, change)
    with pytest.raises(HistoryError, match=problem):
        check_report(tmp_path, Limits())


def test_a_watch_that_is_cut_off_is_refused(tmp_path: Path) -> None:
    edit(Scripted().report().write(tmp_path) / "client-3/watch.json", lambda text: text[:-200])
    with pytest.raises(HistoryError, match="truncated"):
        check_report(tmp_path, Limits())


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("client-2", "client-two"),
        ("client-2", "client-01"),
        ("client-2/operations.json", "client-2/operations.json.gz"),
    ],
)
def test_no_client_is_left_out(tmp_path: Path, old: str, new: str) -> None:
    (Scripted().report().write(tmp_path) / old).rename(tmp_path / new)
    with pytest.raises(HistoryError, match=f"{re.escape(new)}|client-1: each client"):
        check_report(tmp_path, Limits())


def test_the_first_layout_is_refused_by_name(tmp_path: Path) -> None:
    (tmp_path / "full-history.json").write_text("")
    assert is_report(tmp_path)
    with pytest.raises(HistoryError, match="older than 26 June 2023"):
        check_report(tmp_path, Limits())


def long_watch() -> Report:
    notified = [{"IsProgressNotify": True, "Revision": 1, "Time": 50}] * 4_000
    report = in_turn((listed(), saw(1)))
    report.watches[2] = [{"Request": {}, "Responses": notified}]
    return report


def many_stores() -> Report:
    failed = [(txn(put(f"z{number}", "1")), FAILED) for number in range(30)]
    return in_turn((listed(), saw(1)), *failed, *[(listed(), saw(3))] * 8)


@pytest.mark.parametrize("made", [long_watch, many_stores])
def test_the_clock_is_read_in_all_long_work(tmp_path: Path, made: Callable[[], Report]) -> None:
    """These have few operations and clients. The clock advances whenever it is read."""
    result = check_report(made().write(tmp_path), Limits(seconds=15, clock=count().__next__))
    assert (result.verdict, result.summary) == (Verdict.UNKNOWN, "reached 15 s of checking")
