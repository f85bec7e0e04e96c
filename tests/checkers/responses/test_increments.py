"""The responses checker decides a key that is only incremented without a search."""

import random
from collections import Counter

import pytest

from labrys.checkers.checker import Evidence, Limits
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.responses.calls import FAILED, OK, UNKNOWN, Call
from labrys.checkers.responses.checker import Responses
from labrys.checkers.verdict import Verdict

TYPES = {OK: OpType.OK, UNKNOWN: OpType.INFO, FAILED: OpType.FAIL}


def begin(process):
    return Op(OpType.INVOKE, process, "generate")


def end(process, response):
    """A response is a sum, UNKNOWN or FAILED."""
    outcome, total = (response, None) if response in TYPES else (OK, response)
    call = Call("add", ["ids", 1], outcome, total)
    return Op(TYPES[outcome], process, "generate", _calls=(call,))


def checked(ops):
    evidence = Evidence(limits=Limits(moves=1_000))
    return Responses(of_registers=False).check(History(ops), evidence)


def is_possible(todo, total=0):
    """Try every order of the operations."""
    returns = [one.ret for one in todo if one.is_ok]
    return not returns or any(
        is_possible([other for other in todo if other is not one], total + 1)
        for one in todo
        if one.call < min(returns)
        and not one.is_fail
        and one.completion._calls[0].value in (None, total + 1)
    )


def random_ops(rng):
    count = rng.randint(1, 6)
    events, ops, begun = rng.sample([*range(count)] * 2, 2 * count), [], []
    for process in events:
        if process in begun:
            in_order = begun.index(process) + 1
            responses = [in_order] * 4 + [rng.randint(1, count), UNKNOWN] * 2 + [FAILED]
            ops.append(end(process, rng.choice(responses)))
        else:
            begun.append(process)
            ops.append(begin(process))
    return ops


def test_increments_get_the_verdict_of_brute_force():
    verdicts = Counter()
    for seed in range(1_000):
        ops = random_ops(random.Random(seed))
        expected = Verdict.VALID if is_possible(History(ops).operations) else Verdict.INVALID
        assert checked(ops).verdict is expected, f"seed {seed}"
        verdicts[expected] += 1
    assert min(verdicts[Verdict.VALID], verdicts[Verdict.INVALID]) > 200


@pytest.mark.parametrize(
    ("last", "said"),
    [
        ([21], None),
        ([41], None),
        ([42], "returned 42, but at most 40 additions can have come before it."),
        ([42, UNKNOWN], "returned 42, but at most 40 additions can have come before it."),
        ([20], "returned 20, but another call had returned the same sum."),
        ([22, 21], 'returned 22, but afterwards add("ids", 1) returned 21.'),
    ],
)
def test_many_clients_after_many_timeouts_are_decided(last, said):
    ops = [begin(process) for process in range(40)]
    ops += [end(process, UNKNOWN if process < 20 else 40 - process) for process in range(40)]
    for process, response in enumerate(last, 40):
        ops += [begin(process), end(process, response)]
    result = checked(ops)
    assert result.verdict is (Verdict.INVALID if said else Verdict.VALID)
    assert all(said in finding.message for finding in result.findings)
