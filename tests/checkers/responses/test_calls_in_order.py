"""The responses checker keeps the calls of one operation in the order in which they were made."""

import pytest

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.responses.calls import MISMATCH, NOT_FOUND, OK, UNKNOWN, Call
from labrys.checkers.responses.checker import Responses
from labrys.checkers.verdict import Verdict


def put(key, value, outcome=OK):
    return Call("put", [key, value], outcome)


def get(key, value):
    return Call("get", [key], OK, value)


@pytest.mark.parametrize(
    ("operations", "verdict"),
    [
        ([[get("a", None), put("a", 1)]], Verdict.VALID),
        ([[put("a", 1), get("a", None)]], Verdict.INVALID),
        ([[put("a", 1, UNKNOWN), get("a", None)], [get("a", 1)]], Verdict.VALID),
        ([[put("a", 1)], [get("a", 1), Call("cas", ["a", 1, 2], NOT_FOUND)]], Verdict.INVALID),
        (
            [[put("a", 1), put("a", 3)], [get("a", 1), Call("cas", ["a", 1, 2], MISMATCH)]],
            Verdict.VALID,
        ),
        ([[put("a", 1), put("b", 1)], [get("a", None), get("b", 1)]], Verdict.VALID),
        ([[put("a", 1), put("b", 1)], [get("b", 1), get("a", None)]], Verdict.INVALID),
    ],
)
def test_calls_of_overlapping_operations_keep_their_order(operations, verdict):
    ops = [Op(OpType.INVOKE, process, "any") for process in range(len(operations))]
    ops += [Op(OpType.OK, n, "any", _calls=tuple(calls)) for n, calls in enumerate(operations)]
    result = Responses(of_registers=False).check(History(ops), Evidence())
    assert result.verdict is verdict
    assert all(", then " in finding.message for finding in result.findings)
