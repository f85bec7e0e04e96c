"""Whole operations with their call and return, as Porcupine and tests in Go keep them."""

import json
from typing import Any

import pytest
from tests.checkers.recorded import judge_text

from labrys.checkers.history import HistoryError
from labrys.checkers.verdict import Verdict

VALID, INVALID = Verdict.VALID, Verdict.INVALID
PUT = {"op": "put", "key": "x", "value": "1"}
GET = {"op": "get", "key": "x", "value": ""}
TRANSACTIONS = (
    ("txn", [["w", "x", 1]]),
    ("txn", [["r", "x", None]]),
    [["r", "x", 1]],
    [["r", "x", 2]],
)


def done(*operations: tuple[dict[str, Any], Any]) -> str:
    """Return operations, one after another, each from its input and its output."""
    return "".join(
        json.dumps(
            {"ClientId": n, "Input": asked, "Call": 9 * n, "Output": told, "Return": 9 * n + 5}
        )
        + "\n"
        for n, (asked, told) in enumerate(operations)
    )


@pytest.mark.parametrize("answer", [{}, {"value": ""}, None, "OK", {"revision": 7}, True])
def test_what_a_put_answers_is_not_what_it_wrote(answer: Any) -> None:
    assert judge_text(done((PUT, answer), (GET, {"value": "1"})), "kv").verdict is VALID
    assert judge_text(done((PUT, answer), (GET, {"value": ""})), "kv").verdict is INVALID
    assert judge_text(done((PUT, answer), (GET, "2")), "kv").verdict is INVALID


@pytest.mark.parametrize(
    ("answer", "now"), [({"ok": True}, "3"), ({"ok": False}, "1"), (True, "3"), (False, "1")]
)
def test_a_cas_that_was_refused_did_nothing(answer: Any, now: str) -> None:
    cas = {"op": "cas", "key": "x", "value": ["1", "3"]}
    for value, verdict in ((now, VALID), ({"1": "3", "3": "1"}[now], INVALID)):
        assert judge_text(done((PUT, {}), (cas, answer), (GET, value)), "kv").verdict is verdict


def test_an_operation_without_a_known_outcome_stays_open() -> None:
    read = [(GET, {"value": value}) for value in (None, "1", "1")]
    for answer in ({"unknown": True}, {"error": "timeout"}):
        assert judge_text(done((PUT, answer), *read), "kv").verdict is VALID
        assert judge_text(done((PUT, answer), *reversed(read)), "kv").verdict is INVALID


@pytest.mark.parametrize("name", ["vlaue", "v", "k"])
def test_a_misspelled_input_is_refused(name: str) -> None:
    asked = {"op": "put", ("value" if name == "k" else "key"): "1", name: "1"}
    with pytest.raises(HistoryError, match=f"unknown field 'Input.{name}'"):
        judge_text(done((asked, {})), "kv")


def test_fields_may_stand_in_the_operation_itself() -> None:
    write = {"client": "a", "op": "write", "value": 1, "start": 0.5, "end": 1}
    for value, verdict in ((1, VALID), (2, INVALID)):
        read = {"client": "b", "op": "read", "result": value, "start": 2, "end": 2.5}
        assert judge_text(json.dumps([read, write]), "register").verdict is verdict


@pytest.mark.parametrize(
    ("model", "update", "asked", "right", "wrong"),
    [
        ("txn", *TRANSACTIONS),
        ("rw-register", *TRANSACTIONS),
        ("set", ("add", 1), ("contains", 1), True, False),
        ("watch", ("write", 1), ("watch", 0), [[1, 1]], [[1, 2]]),
        ("sql", ("execute", "CREATE TABLE t(a)"), ("query", "SELECT * FROM t"), [], [[2]]),
    ],
)  # fmt: skip
def test_what_a_question_with_a_value_is_answered_counts(
    model: str, update: tuple[str, Any], asked: tuple[str, Any], right: Any, wrong: Any
) -> None:
    """It once was taken for the value that was asked with, so transactions read null."""
    first, then = ({"op": op, "value": value} for op, value in (update, asked))
    for answer, verdict in ((right, VALID), (wrong, INVALID)):
        for told in ({"value": answer}, answer):
            assert judge_text(done((first, {}), (then, told)), model).verdict is verdict, told


@pytest.mark.parametrize("asked", [PUT, GET])
def test_an_operation_that_lacks_its_key_is_refused(asked: dict[str, Any]) -> None:
    keyless = {name: value for name, value in asked.items() if name != "key"}
    with pytest.raises(HistoryError, match=r"2.* has no key, but other operations have one"):
        judge_text(done((PUT, {}), (keyless, "1"), (GET, "1")), "kv")


def test_reads_and_writes_without_a_key_are_an_object_of_their_own() -> None:
    put, get = {"op": "put", "value": "2"}, {"op": "get"}
    for value, verdict in (("2", VALID), ("1", INVALID)):
        assert judge_text(done((PUT, {}), (put, {}), (get, value)), "kv").verdict is verdict
