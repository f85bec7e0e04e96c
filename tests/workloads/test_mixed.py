"""The mixed workload sees what refused operations say and leave behind."""

import random
from typing import Any

import msgspec
import pytest
from tests.workloads.stores import WatchedStore, whole_run

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History, HistoryError
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.models.mixed import Mixed
from labrys.checkers.models.model import Model
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Verdict
from labrys.workloads.builtin.mixed import MIXED


class HalfTransactions(WatchedStore):
    """Does the first part of a refused transaction."""

    def attempt(self, f: str, *arguments: Any) -> dict[str, Any]:
        done = super().attempt(f, *arguments)
        if f == "txn" and "ok" not in done:
            super().attempt("txn", arguments[0][:1])
        return done


class SaysWhatWasExpected(WatchedStore):
    """Answers a cas that does not match with the expected value."""

    def attempt(self, f: str, *arguments: Any) -> dict[str, Any]:
        done = super().attempt(f, *arguments)
        return {"mismatch": arguments[1]} if "mismatch" in done else done


class ComparesText(WatchedStore):
    """Takes "5" for 5."""

    def attempt(self, f: str, *arguments: Any) -> dict[str, Any]:
        done = super().attempt(f, *arguments)
        if "mismatch" in done and str(done["mismatch"]) == arguments[1]:
            return super().attempt("put", arguments[0], arguments[2])
        return done


def verdict(ops: list[Op], model: Model | None = None) -> Verdict:
    return Linearizable(model or Mixed()).check(History(ops), Evidence()).verdict


@pytest.mark.parametrize("store", [HalfTransactions, SaysWhatWasExpected, ComparesText])
def test_wrong_refusals_are_seen(store: type[WatchedStore]) -> None:
    assert verdict(whole_run(MIXED, seconds=2, store=store())) is Verdict.INVALID


class Exact(Mixed):
    """Tells all states apart."""

    def blurred(self, certain: object, crashed: object) -> Any:
        return lambda state: state


def test_what_is_left_out_of_a_state_changes_no_verdict() -> None:
    verdicts = []
    for seed in range(30):
        rng = random.Random(seed)
        ops = whole_run(MIXED, seed=seed, seconds=0.1, lost=0.1, has_end=False)
        reads = [place for place, op in enumerate(ops) if op.f == "read" and op.type is OpType.OK]
        seen = [ops[place].value for place in reads]
        if reads and rng.random() < 0.7:
            place = rng.choice(reads)
            ops[place] = msgspec.structs.replace(ops[place], value=rng.choice(seen))
        expected = verdict(ops, Exact())
        assert verdict(ops) is expected, f"seed {seed}"
        verdicts.append(expected)
    assert {Verdict.VALID, Verdict.INVALID} <= {*verdicts}


@pytest.mark.parametrize(
    ("f", "asked", "answered", "words"),
    [
        ("cas", ["a", 1], {"ok": None}, "cas needs [key, expected, new]"),
        ("add", ["a", "1"], {"ok": 1}, "add needs [key, number]"),
        ("txn", [["x", "a", 1]], {"ok": []}, 'txn needs a list of ["r"|"w"|"append", key, value]'),
        ("read", ["a"], 5, 'read needs {"ok": value} or a refusal as its result'),
    ],
)
def test_what_is_no_operation_is_an_error(f: str, asked: Any, answered: Any, words: str) -> None:
    ops = [Op(OpType.INVOKE, 0, f, value=asked), Op(OpType.OK, 0, f, value=answered)]
    with pytest.raises(HistoryError) as raised:
        Linearizable(Mixed()).assert_fits(History(ops))
    assert words in str(raised.value)
