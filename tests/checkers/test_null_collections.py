"""A collection that is read as null is an empty one: it passes and convicts as `[]` does."""

from typing import Any

import pytest
from tests.checkers.recorded import edn, judge_text
from tests.checkers.written import judged, ran

from labrys.checkers.verdict import Verdict

EMPTY = object()
TABLE = ("execute", "CREATE TABLE t (n)", None)
SETS = ([], ("read", None, EMPTY), [("add", 1, 1), ("read", None, [1])])
CASES = {
    "set": SETS,
    "set-full": SETS,
    "append": ([], ("read", None, EMPTY), [("append", 1, 1), ("read", None, [1])]),
    "bookings": ([], ("read", None, EMPTY), [("book", [1, 2, 0], 0), ("read", None, [[1, 2, 0]])]),
    "total-queue": (
        [("enqueue", 1, 1), ("dequeue", None, 1)],
        ("drain", None, EMPTY),
        [("enqueue", 2, 2)],
    ),
    "sql": (
        [TABLE],
        ("query", "SELECT n FROM t", EMPTY),
        [("execute", "INSERT INTO t VALUES (1)", None)],
    ),
    "log": (
        [("send", "a", 0), ("poll", "g", [[0, "a"]]), ("commit", ["g", EMPTY], None)],
        ("poll", "g", EMPTY),
        [("send", "b", 1), ("send", "c", 2), ("poll", "g", [[2, "c"]])],
    ),
}
"""By model: a beginning, a read that finds nothing, and what makes that read wrong."""


def filled(value: Any, empty: Any) -> Any:
    if isinstance(value, list | tuple):
        return type(value)(filled(one, empty) for one in value)
    return empty if value is EMPTY else value


@pytest.mark.parametrize("model", CASES)
def test_null_is_judged_as_an_empty_list(model: str) -> None:
    start, read, changes = CASES[model]
    right = [*start, read, *([] if start else changes)]
    wrong = [*start, *changes, read]
    for steps, verdict in ((right, Verdict.VALID), (wrong, Verdict.INVALID)):
        null, empty = (judged(ran(*filled(steps, one)), model) for one in (None, []))
        assert null.verdict is verdict
        assert (null.summary, null.findings[:1] and null.findings[0].kind) == (
            empty.summary,
            empty.findings[:1] and empty.findings[0].kind,
        )


def test_null_is_an_empty_answer_of_a_watch_or_of_a_read_of_a_log() -> None:
    watched = ran(("watch", 0, None), ("write", "a", None), ("watch", 0, [[1, "a"]]))
    assert judged(watched, "watch").verdict is Verdict.VALID
    read = ran(("read", 0, None), ("send", "a", 0), ("read", 0, [[0, "a"]]))
    assert judged(read, "log").verdict is Verdict.VALID


def test_a_bank_that_is_read_as_null_has_lost_its_accounts() -> None:
    steps = ran(("transfer", {"from": "a", "to": "b", "amount": 1}, None), ("read", None, None))
    assert judged(steps, "bank").findings[0].kind == "missing-account"


@pytest.mark.parametrize("model", ["set", "set-full"])
def test_nil_in_edn_does_not_match_any_set(model: str) -> None:
    text = edn("0 invoke add 1", "0 ok add 1", "0 invoke read", "0 ok read")
    assert judge_text(text, model).verdict is Verdict.INVALID
