"""The level `eventual` on histories that are written by hand."""

from typing import Any

import pytest
from tests.any_size import as_long
from tests.checkers.written import judged

from labrys.checkers.catalogue import checker_for
from labrys.checkers.checker import Evidence
from labrys.checkers.history import FINAL, HEAL, PHASE, History
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.verdict import Verdict

INVALID = Verdict.INVALID


def history(model: str, text: str, *, has_nodes: bool = True) -> list[Op]:
    """Return operations one after the other, each as NODE, what it does, and a value.

    `1+5` writes or adds 5 at n1, `1?5` with unknown outcome and `1!5` in vain. `2=5` reads 5 at n2,
    and `2=` nothing; a set has one element for each digit. Other words are marks of phases.
    `1+4>5` is a cas from 4 to 5.
    """
    ops = []
    for number, word in enumerate(text.split()):
        if word.isalpha():
            ops.append(Op(OpType.INFO, NEMESIS, PHASE, value=word))
            continue
        process = int(word[0]) + 10 * (number + 1) * (word[1] == "?")
        node = f"n{word[0]}" if has_nodes else None
        f = "read" if word[1] == "=" else "write" if model == "register" else "add"
        values = [int(each) for each in word[2:].split(">") if each]
        value: Any = values[0] if values else None
        if len(values) == 2:
            f, value = "cas", values
        if f == "read" and model == "set-full":
            value = [int(digit) for digit in word[2:]]
        outcome = {"?": OpType.INFO, "!": OpType.FAIL}.get(word[1], OpType.OK)
        ops += [
            Op(OpType.INVOKE, process, f, value=None if f == "read" else value, node=node),
            Op(outcome, process, f, value=value, node=node),
        ]
    return ops


CASES = [
    ("set-full", "1+1 2+2 1=1 2=2 1=12 2=21", "valid"),
    ("set-full", "1+1 2+2 1=1 2=12", "divergence"),
    ("set-full", "1+1 2+2 1=1 2=1", "lost"),
    ("set-full", "1+1 2?2 1=1 2=12", "unknown"),
    ("set-full", f"1+1 2= {HEAL}", "unknown"),
    ("set-full", f"1+1 2=1 {HEAL} {FINAL}", "unknown"),
    ("set-full", f"1+1 2=17 {HEAL}", "unwritten"),
    ("set-full", f"1+1 {FINAL} 2=", "lost"),
    ("counter", "1+2 2=0 2+3 1=5 2=3 2=5", "valid"),
    ("counter", "1+2 2+-3 1=-3 1=-1 2=-1", "valid"),
    ("counter", "1+2 2+3 1=2 2=5", "divergence"),
    ("counter", "1+2 2+3 1=3 2=3", "lost"),
    ("counter", "1+2 2=4 2+3 1=5 2=5", "out-of-bounds"),
    ("counter", "1+2 2!3 1=5 2=5", "out-of-bounds"),
    ("counter", "1+2 2?3 1=2 2=2", "valid"),
    ("counter", "1+2 2?3 1=5 2=5", "valid"),
    ("counter", "1+2 2?3 1=4 2=4", "lost"),
    ("counter", "1+2 2?3 1=2 2=5", "unknown"),
    ("counter", "1+2 1=2 2+3", "unknown"),
    ("counter", f"1+2 {FINAL} 2=0", "unknown"),
    ("counter-bounds", "1+2 2=0 1=2 2=2", "valid"),
    ("register", "1+1 2= 1+2 2=1 1=2 2=2", "valid"),
    ("register", "1+1 2+2 1=1 2=1", "valid"),  # n2 did not have 1, whose clock may be ahead
    ("register", "1+1 2=1 2+2 1=1 2=1", "lost"),
    ("register", "1+1 1+2 1=1 2=1", "lost"),
    ("register", "1+1 1?2 1=1 2=1", "valid"),
    ("register", "1?1 1+2 1=1 2=1", "valid"),  # it may have arrived last
    ("register", "1+1 1+2 1+1 1=1 2=1", "valid"),
    ("register", "1+1 1= 2=", "lost"),
    ("register", "1+1 1+1>2 1=1 1!1>3 1=2 2=2", "valid"),
    ("register", "1+1 1!7>2 1=1 2=1", "valid"),
    ("register", "1+1 1+7>2 1=2 2=2", "unwritten"),
    ("register", "1+1 1!7>2 1=2 2=2", "failed-write"),
    ("register", "1+1 2+1>2 1=1 2=1", "lost"),
    ("register", "1+1 1+1>2 1+1>3 1=3 2=3", "no-order"),
    ("register", "1+1 1?1>2 1+1>3 1=3 2=3", "valid"),
    ("register", "1+1 1+1>2 2+1>3 1=3 2=3", "valid"),
    ("register", "1+1 1+1>2 1+1 1+1>3 1=3 2=3", "valid"),
    ("register", f"1+1 1+1>2 {HEAL} 1+1>3 {FINAL} 1=3 2=3", "valid"),
    ("register", "1+1 2+2 1=1 2=2", "divergence"),
    ("register", "1+1 2?2 1=1 2=2", "unknown"),
    ("register", "1+1 2=7 1=1 2=1", "unwritten"),
    ("register", "1+1 1!2 2=2 1=1 2=1", "failed-write"),
    ("register", "2=1 1+1 1=1 2=1", "too-early"),
]


@pytest.mark.parametrize("has_nodes", [True, False])
@pytest.mark.parametrize(("model", "text", "outcome"), CASES)
def test_verdict(model: str, text: str, outcome: str, has_nodes: bool) -> None:
    result = judged(history(model, text, has_nodes=has_nodes), model, level="eventual")
    found = result.findings[0].kind if result.verdict is INVALID else result.verdict.value
    assert found == outcome, result.summary
    if result.verdict is INVALID:
        is_final = checker_for(model, level="eventual").is_final(result.findings[0])
        assert is_final == (outcome not in ("lost", "divergence", "no-order"))


def test_a_process_that_stopped_reading_is_no_node() -> None:
    text = "1+1 2= 3=1"
    assert judged(history("set-full", text), "set-full").verdict is INVALID
    assert judged(history("set-full", text, has_nodes=False), "set-full").verdict is Verdict.VALID


@pytest.mark.parametrize("model", ["register", "counter", "counter-bounds"])
def test_stale_reads_stay_invalid_at_the_usual_level(model: str) -> None:
    ops = history(model, "1+2 2=0 1=2 2=2")
    assert judged(ops, model, initial=0, level="eventual").verdict is Verdict.VALID
    assert judged(ops, model, initial=0, level="linearizable").verdict is INVALID
    assert judged(ops, model, initial=0).verdict is INVALID


def test_a_node_that_was_not_read_is_mentioned() -> None:
    result = judged(history("register", f"1+1 {FINAL} 2=1"), "register", level="eventual")
    assert result.data["unjudged"] == {"unread_nodes": [1, 2]}


@pytest.mark.parametrize(("place", "verdict"), [(2, INVALID), (4, Verdict.VALID)])
def test_only_a_fault_between_two_swaps_excuses_them_at_any_size(tmp_path, place, verdict):
    ops = history("register", "1+1 1+1>2 1+1>3 1=3")
    ops.insert(place, Op(OpType.INFO, NEMESIS, "kill"))
    whole, checker = History(ops), checker_for("register", level="eventual")
    assert checker.check(whole, Evidence()).verdict is verdict
    in_portions = as_long(whole, tmp_path).portions()
    assert checker.check_portions(in_portions, Evidence()).verdict is verdict
