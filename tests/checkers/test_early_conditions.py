"""A condition that was tried too early, in the main phase, changes nothing in the final phase."""

import msgspec
import pytest

from labrys.checkers.checker import Evidence
from labrys.checkers.history import FINAL, MAIN, PHASE, RETURNED, History
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.promises.kept import Promises
from labrys.checkers.promises.promise import NOT_YET, Kind, Method, Promise

PROMISE = Promise(
    {
        "submit": Method("submit", Kind.CREATES, "jobs.py:1", True, ()),
        "is_done": Method("is_done", Kind.EVENTUALLY, "jobs.py:2", True, ()),
    },
    None,
    ValueError,
)


def phase(name, at_s):
    return [Op(OpType.INFO, NEMESIS, PHASE, value=name, time=at_s * 10**9)]


def call(f, key, at_s, *, holds=True):
    invoke = Op(OpType.INVOKE, 0, f, key=key, value={}, time=at_s * 10**9)
    if holds:
        return [invoke, msgspec.structs.replace(invoke, type=OpType.OK, value={RETURNED: None})]
    return [invoke, msgspec.structs.replace(invoke, type=OpType.FAIL, error=[NOT_YET, "no"])]


@pytest.mark.parametrize(("holds_at_last", "verdict"), [(True, "valid"), (False, "invalid")])
def test_its_success_in_the_final_phase_does_not_extend_the_wait_for_others(holds_at_last, verdict):
    ops = [
        *phase(MAIN, 0),
        *call("submit", "early", 1),
        *call("is_done", "early", 1, holds=False),
        *call("submit", "other", 2),
        *phase(FINAL, 10),
        *call("is_done", "other", 10, holds=False),
        *call("is_done", "early", 11),
        *call("is_done", "other", 20, holds=holds_at_last),
    ]
    history = History(msgspec.structs.replace(op, index=n) for n, op in enumerate(ops))
    assert Promises(PROMISE, 10).check(history, Evidence()).verdict == verdict
