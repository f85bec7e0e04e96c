"""No checker judges a part of the evidence in silence."""

import json
from pathlib import Path
from typing import Any

import pytest
from tests.checkers.written import judged, ran, under

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.run.properties import Properties, has_properties
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.store.files.log_lines import log_lines

VALID, INVALID, UNKNOWN = Verdict.VALID, Verdict.INVALID, Verdict.UNKNOWN


@pytest.mark.parametrize(
    ("outcome", "verdict"), [("ok", VALID), ("fail", UNKNOWN), ("info", UNKNOWN)]
)
def test_a_group_that_polled_has_to_receive_the_log(outcome: str, verdict: Verdict) -> None:
    read = [("send", "a", 0), ("read", 0, [[0, "a"]])]
    polled = ran(*read, ("poll", "g", [[0, "a"]], outcome), key="b")
    assert judged([*under("a", ran(*read)), *polled], "log").verdict is verdict


@pytest.mark.parametrize(("late", "verdict"), [(0, VALID), (1, VALID), (9, UNKNOWN)])
def test_bookings_after_the_last_read_are_counted(late: int, verdict: Verdict) -> None:
    books = [("book", [n, n + 1, n], [n, n + 1, n]) for n in range(late + 1)]
    result = judged(ran(books[0], ("read", None, [[0, 1, 0]]), *books[1:]), "bookings")
    assert result.verdict is verdict
    assert (
        f"{late} of {late + 1} bookings were never checked by a read" in result.summary
    ) == bool(late)


WRITE = ("write", ["x", 1], {"ok": None})


@pytest.mark.parametrize(
    ("steps", "verdict"),
    [
        ([WRITE, WRITE], UNKNOWN),
        ([("append", ["x", 1], {"ok": None})], UNKNOWN),
        ([("txn", [["w", "x", 1]], {"ok": [["w", "x", 1]]})], UNKNOWN),
        ([("read", ["x"], {"ok": None}), WRITE], UNKNOWN),
        ([WRITE, ("read", ["x"], {"ok": 1})], VALID),
        ([WRITE, ("txn", [["r", "x", None]], {"ok": [["r", "x", 1]]})], VALID),
        ([WRITE, ("append", ["x", 1], {"wrong-type": 1})], VALID),
        ([WRITE, ("append", ["x", 1], {"ok": None})], INVALID),
    ],
)
def test_mixed_needs_an_observation(steps: Any, verdict: Verdict) -> None:
    assert judged(ran(*steps), "mixed").verdict is verdict


def said(condition: bool, how: dict[str, Any] | None = None, **fields: Any) -> str:
    claim = {"hit": True, "must_hit": True, "assert_type": "always", "message": "a", **fields}
    return json.dumps({"antithesis_assert": claim | {"condition": condition}}, **how or {})


def checked(content: bytes, folder: Path) -> CheckResult:
    (folder / "said").write_bytes(content)
    logs = {"n1": log_lines([folder / "said"])}
    assert has_properties(logs)
    result = Properties().check(History([]), Evidence(logs=logs))
    assert "\n" not in result.summary
    json.dumps([result.summary, result.data], ensure_ascii=False).encode()
    return result


ODD = {
    "separators": lambda c: said(c, {"ensure_ascii": False}, message="a\u2028b\x85c").encode(),
    "half a character": lambda c: said(c, message="a\ud800\n").encode(),
    "control": lambda c: said(c, message="a?b").replace("?", "\t\x0c\n").encode(),
    "latin-1": lambda c: said(c, {"ensure_ascii": False}, message="é").encode("latin-1"),
    "utf-16": lambda c: said(c).encode("utf-16"),
    "byte order mark": lambda c: said(c).encode("utf-8-sig"),
    "not a number": lambda c: said(c, details={"x": float("nan")}).encode(),
    "no location": lambda c: said(c, location=None, message=7).encode(),
    "spaces": lambda c: b" " + said(c, {"separators": (" , ", " : ")}).encode(),
    "lines": lambda c: said(c, {"indent": 2}).encode(),
    "second field": lambda c: f'{{"time": 1, {said(c)[1:]}'.encode(),
    "two in a line": lambda c: (said(True, message="b") + said(c)).encode(),
    "after a torn one": lambda c: (said(True)[:-2] + said(c)).encode(),
    "quoted in a message": lambda c: said(c, message=said(False)).encode(),
}


@pytest.mark.parametrize("how", ODD)
def test_an_assertion_with_odd_text_counts(how: str, tmp_path: Path) -> None:
    assert checked(ODD[how](True), tmp_path).verdict is VALID
    assert checked(ODD[how](False), tmp_path).verdict is INVALID


def test_a_torn_assertion_that_may_have_been_false_is_never_valid(tmp_path: Path) -> None:
    line = said(False)
    for end in range(line.index(":"), len(line)):
        result = checked(f"{said(True, message='b')}\n{line[:end]}".encode(), tmp_path)
        assert result.verdict is not VALID, line[:end]
    result = checked(said(True)[:-2].encode(), tmp_path)
    assert (result.verdict, result.data["unreadable"]) == (VALID, 1)
