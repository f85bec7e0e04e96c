"""The checkers of responses and of transfers, on small histories."""

import itertools
import random

import pytest

from labrys.checkers.checker import Evidence, Limits
from labrys.checkers.history import History
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.responses import registers
from labrys.checkers.responses.calls import Call
from labrys.checkers.responses.checker import Responses
from labrys.checkers.responses.transfers import Transfers
from labrys.checkers.responses.wrong_types import WrongTypes
from labrys.checkers.verdict import Verdict

INVOKE, OK, FAIL, INFO = OpType
VALID, INVALID = Verdict.VALID, Verdict.INVALID


def in_turn(*steps):
    """Return a history without overlaps. A step is (f, value), or has an error code or INFO too."""
    ops = []
    for process, (f, value, *error) in enumerate(steps):
        if f == "phase":
            ops.append(Op(INFO, NEMESIS, f, value=value))
            continue
        kind = OK if not error else INFO if error == [INFO] else FAIL
        ops.append(Op(INVOKE, process, f, key="k", value=None if f == "read" else value))
        ops.append(
            Op(kind, process, f, key="k", value=value, error=error[0] if kind is FAIL else None)
        )
    return History(ops)


def of_calls(*calls, limits=None):
    ops = []
    for process, call in enumerate(calls):
        made = None if call is None else (Call(*call),)
        ops += [Op(INVOKE, process, "any"), Op(OK, process, "any", _calls=made)]
    return Responses(of_registers=False).check(History(ops), Evidence(limits=limits or Limits()))


@pytest.mark.parametrize(
    ("steps", "verdict"),
    [
        ([("write", 1), ("cas", [1, 2], "mismatch")], INVALID),
        ([("write", 1), ("cas", [1, 2], "not-found")], INVALID),
        ([("write", 1), ("cas", [3, 2], "not-found")], INVALID),
        ([("write", 1), ("delete", None, "not-found")], INVALID),
        ([("write", 1), ("cas", [3, 2], "mismatch")], VALID),
        ([("write", 1), ("cas", [1, 2], "conflict")], VALID),
        ([("write", 1), ("cas", [1, 2], "no-connection")], VALID),
        ([("cas", [1, 2], "mismatch"), ("cas", [1, 2], "not-found")], VALID),
        ([("delete", None), ("write", 1), ("delete", None), ("delete", None, "not-found")], VALID),
        ([("write", 1), ("write", 5, INFO), ("cas", [1, 2], "mismatch")], VALID),
        ([("write", 1), ("write", 5, INFO), ("cas", [1, 2], "mismatch"), ("read", 1)], INVALID),
    ],
)
def test_refusal_of_a_register_is_a_claim(steps, verdict):
    result = Responses(of_registers=True).check(in_turn(*steps), Evidence())
    assert result.verdict is verdict
    assert [one.kind for one in result.findings] == ["untrue-refusal"] * (verdict is INVALID)


def test_read_that_is_refused_with_not_found_claims_a_missing_key():
    steps = ("read", None, "not-found"), ("write", 1)
    checker = Responses(of_registers=True)
    assert checker.check(in_turn(*steps), Evidence()).verdict is VALID
    assert checker.check(in_turn(*reversed(steps)), Evidence()).verdict is INVALID


def test_refusal_is_blamed_when_only_a_later_read_contradicts_it():
    steps = ("write", 1), ("write", 5, INFO), ("cas", [1, 2], "mismatch"), ("read", 1)
    (finding,) = Responses(of_registers=True).check(in_turn(*steps), Evidence()).findings
    assert finding.message.startswith(
        'Untrue refusal: cas("k", 1, 2) was refused with mismatch, but afterwards get("k") '
        "returned 1."
    )
    assert (finding.key, finding.moment) == ("k", 5)


def test_refusals_are_checked_against_the_initial_value():
    history = in_turn(("cas", [0, 1], "mismatch"))
    checker = Responses(of_registers=True)
    assert checker.for_file(0).check(history, Evidence()).verdict is INVALID
    assert checker.for_file(7).check(history, Evidence()).verdict is VALID


def random_register(rng):
    """Return a short history of a correct register in which some cas are refused by chance."""
    ops, value, running = [], None, {}
    processes = itertools.count()
    for fresh in range(1, 22):
        if len(running) < 3 and fresh < 15 and rng.random() < 0.6:
            f = rng.choice(["read", "write", "cas", "cas"])
            asked = {"write": fresh, "cas": [value or 0, fresh]}.get(f)
            ops.append(Op(INVOKE, next(processes), f, value=asked))
            running[ops[-1].process] = ops[-1]
        elif running:
            op = running.pop(rng.choice(list(running)))
            if op.f == "cas" and (op.value[0] != value or rng.random() < 0.3):
                ops.append(Op(FAIL, op.process, op.f, value=op.value, error="mismatch"))
                continue
            value = {"read": value, "write": op.value}.get(op.f, op.f == "cas" and op.value[1])
            ops.append(Op(OK, op.process, op.f, value=value if op.f == "read" else op.value))
    return History(ops)


def is_possible(todo, value=None):
    """Try every order of the operations."""
    returned = [one.ret for one in todo if one.ret is not None]
    if not returned:
        return True
    for one in todo:
        if one.call > min(returned):
            continue
        if one.f == "read":
            fits, after = one.is_ok and one.value == value, value
        elif one.f == "write":
            fits, after = True, one.value
        else:
            fits = (one.value[0] == value) != one.is_fail
            after = value if one.is_fail else one.value[1]
        if fits and is_possible([other for other in todo if other is not one], after):
            return True
    return False


@pytest.mark.parametrize("has_quick_proof", [True, False])
def test_refusals_get_the_verdict_of_brute_force(monkeypatch, has_quick_proof):
    if not has_quick_proof:
        monkeypatch.setattr(registers, "are_surely_possible", lambda *_: False)
    verdicts = set()
    for seed in range(120):
        history = random_register(random.Random(seed))
        verdict = Responses(of_registers=True).check(history, Evidence()).verdict
        assert verdict is (VALID if is_possible(history.operations) else INVALID), f"seed {seed}"
        verdicts.add(verdict)
    assert verdicts == {VALID, INVALID}


@pytest.mark.parametrize(
    ("last", "verdict"),
    [
        (("add", ["n", 1], "ok", 6), VALID),
        (("add", ["n", 1], "ok", None), VALID),
        (("add", ["n", 1], "ok", 7), INVALID),
        (("add", ["n", 1], "ok", "6"), INVALID),
        (("add", ["n", 1], "wrong-type"), INVALID),
        (("append", ["n", 1], "wrong-type"), VALID),
        (("append", ["n", 1], "ok"), INVALID),
        (("cas", ["n", 4, 9], "mismatch", 5), VALID),
        (("cas", ["n", 4, 9], "mismatch", 3), INVALID),
        (("get", ["other"], "ok", None), VALID),
        (("txn", [[["r", "n", None]]], "ok", [["r", "n", 5]]), VALID),
        (("txn", [[["r", "n", None]]], "ok", [["r", "n", 5], ["r", "n", 5]]), INVALID),
    ],
)
def test_every_recorded_response_is_a_claim(last, verdict):
    assert of_calls(("add", ["n", 5], "ok", 5), last).verdict is verdict


def test_call_with_an_unknown_outcome_may_take_effect_later_but_only_once():
    unknown = ("add", ["n", 1], "unknown")
    reads = [("get", ["n"], "ok", value) for value in (None, 1, 2)]
    assert of_calls(unknown, *reads[:2]).verdict is VALID
    (finding,) = of_calls(unknown, *reads).findings
    assert finding.message.startswith(
        'Wrong response: get("n") returned 2, but a correct store would have returned 1.'
    )


def test_calls_that_cannot_be_checked_are_not_valid():
    add = ("add", ["n", 1], "ok", 1)
    ops = [Op(INVOKE, 0, "add", key="a"), Op(OK, 0, "add", key="a", _calls=(Call(*add),))]
    ops += [Op(INVOKE, 0, "add", key="b"), Op(OK, 0, "add", key="b")]
    result = Responses(of_registers=False).check(History(ops), Evidence())
    assert (result.verdict, result.summary) == (
        Verdict.UNKNOWN,
        "the calls of op 2 were not recorded",
    )
    unknown = [("append", ["n", value], "unknown") for value in range(6)]
    result = of_calls(*unknown, ("get", ["n"], "ok", [5, 4, 3, 2, 1, 9]), limits=Limits(moves=1))
    assert result.verdict is not VALID


@pytest.mark.parametrize(("code", "verdict"), [("wrong-type", INVALID), ("full", VALID)])
def test_key_of_one_type_cannot_have_the_wrong_one(code, verdict):
    assert WrongTypes().check(in_turn(("append", 1, code)), Evidence()).verdict is verdict


@pytest.mark.parametrize(
    ("error", "verdict"),
    [
        (None, INVALID),
        ("mismatch", INVALID),
        (["precondition-failed", "it is 3"], INVALID),
        ("no-connection", VALID),
        (["no-leader", "expected one"], VALID),
    ],
)
def test_asserted_cas_claims_nothing_if_it_was_not_compared(error, verdict):
    history = in_turn(("cas", [1, 2], "mismatch"), ("write", 1), ("cas", [1, 2], error))
    checker = Linearizable("cas-register", failed_cas="asserted")
    assert checker.check(history, Evidence()).verdict is verdict


MOVE = {"from": "a", "to": "b", "amount": 5}
BEFORE, AFTER, TWICE = ({"a": 10 - moved, "b": 10 + moved} for moved in (0, 5, 10))


@pytest.mark.parametrize(
    ("steps", "strictly", "with_lag"),
    [
        ([("transfer", MOVE), ("read", AFTER)], VALID, VALID),
        ([("transfer", MOVE), ("read", BEFORE)], INVALID, VALID),
        ([("transfer", MOVE), ("phase", "final"), ("read", BEFORE)], INVALID, INVALID),
        ([("phase", "final"), ("transfer", MOVE), ("read", BEFORE)], INVALID, VALID),
        ([("transfer", MOVE), ("read", TWICE)], INVALID, INVALID),
        ([("transfer", MOVE, INFO), ("read", BEFORE), ("read", AFTER)], VALID, VALID),
        ([("transfer", MOVE, "aborted"), ("read", AFTER)], INVALID, INVALID),
        ([("read", AFTER), ("transfer", MOVE)], INVALID, INVALID),
    ],
)
def test_balances_include_the_transfers(steps, strictly, with_lag):
    for reads_may_lag, verdict in ((False, strictly), (True, with_lag)):
        checker = Transfers(BEFORE, reads_may_lag=reads_may_lag)
        result = checker.check(in_turn(*steps), Evidence())
        assert result.verdict is verdict
        # The finding names the setting only if that would make the history valid.
        names_level = any("transaction_level = " in each.message for each in result.findings)
        assert names_level == (verdict is INVALID and with_lag is VALID)
