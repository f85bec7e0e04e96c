"""Transactions as other tools record them, and registers that do not begin empty."""

from typing import Any

import pytest
from tests.checkers.recorded import edn, judge_text
from tests.checkers.transactions.test_transactions import Recorder, r, together, w

from labrys.checkers.catalogue import checker_for
from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.verdict import CheckResult, Verdict

MODELS = pytest.mark.parametrize(
    ("model", "update", "seen"),
    [
        ("list-append", "append", "[4]"),
        ("rw-register", "w", "4"),
        ("txn", "append", "[4]"),
        ("multi-register", "w", "4"),
    ],
)


@MODELS
@pytest.mark.parametrize(("write", "read"), [("txn", "txn"), ("write", "read")])
def test_short_read_is_a_read_of_null_whatever_the_transaction_is_called(
    model: str, update: str, seen: str, write: str, read: str
) -> None:
    def verdict(answer: str) -> Verdict:
        text = edn(
            f"0 invoke {write} [[:r :q] [:{update} :k 3]]",
            f"0 fail {write} [[:r :q] [:{update} :k 3]]",
            f"0 invoke {write} [[:{update} :k 4]]",
            f"0 ok {write} [[:{update} :k 4]]",
            f"1 invoke {read} [[:r :k] [:r :q]]",
            f"1 ok {read} [{answer} [:r :q]]",
            f"2 invoke {read} [[:r :k]]",
            "3 invoke read",
        )
        return judge_text(text, model, nil_read="absent").verdict

    assert verdict(f"[:r :k {seen}]") is Verdict.VALID
    assert verdict("[:r :k]") is Verdict.INVALID


@pytest.mark.parametrize("event", ["txn [[:w :k]]", "write 3", "read [1 2]"])
def test_what_is_no_transaction_is_refused(event: str) -> None:
    result = judge_text(edn(f"0 invoke {event}", f"0 ok {event}"), "rw-register")
    assert result.verdict is Verdict.ERROR
    assert "op 0: a transaction must be a list of" in result.summary


def beginning(recorder: Recorder, initial: Any) -> CheckResult:
    return checker_for("rw-register", initial=initial).check(History(recorder.ops), Evidence())


def test_registers_begin_with_the_initial_value() -> None:
    recorder = Recorder()
    recorder.txn(0, r("x", 0), w("x", 1))
    recorder.txn(1, r("x", 1), ["r", 7, 0])
    for initial in (0, {"x": 0, "7": 0}):
        assert beginning(recorder, initial).verdict is Verdict.VALID
    for other in (None, 5, False, {"x": 0}):
        assert beginning(recorder, other).data["forbidden"] == ["phantom-element"]
    assert "--initial" in str(beginning(recorder, None).hint)
    recorder.txn(0, r("x", 0))
    assert "G-single-realtime" in beginning(recorder, 0).data["forbidden"]
    assert beginning(together((r("x", None),)), 0).verdict is Verdict.INVALID


@pytest.mark.parametrize("initial", [0, None])
def test_write_of_the_initial_value_is_refused_if_that_is_read(initial: Any) -> None:
    recorder = Recorder()
    recorder.txn(0, r("y", initial))
    recorder.txn(0, w("x", initial), r("x", initial))
    assert beginning(recorder, initial).verdict is Verdict.VALID
    recorder.txn(0, w("y", initial))
    result = beginning(recorder, initial)
    assert result.verdict is Verdict.ERROR
    assert "which of the two op 0 read" in result.summary


def test_initial_is_refused_where_the_beginning_is_given() -> None:
    with pytest.raises(ValueError, match="list-append starts empty"):
        checker_for("list-append", initial=[1])
    result = judge_text("r(1,0,0,0)\nw(1,5,0,0)\n", "rw-register", initial=0)
    assert "drop --initial" in result.summary
