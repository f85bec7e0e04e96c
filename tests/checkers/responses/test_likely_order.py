"""The quick way to prove recorded calls, against the search as its oracle."""

from random import Random

import pytest

from labrys.checkers.budget import Budget
from labrys.checkers.checker import Limits
from labrys.checkers.history import History
from labrys.checkers.linearizability.search import Survived
from labrys.checkers.op import Op, OpType
from labrys.checkers.responses.calls import MISMATCH, OK, UNKNOWN, Call
from labrys.checkers.responses.likely_order import has_likely_order
from labrys.checkers.responses.search import CallSearch, Made
from labrys.checkers.responses.store import Store


def bank(rng, lists, number):
    """Yield the calls of an operation. Each takes effect when it is drawn."""
    if rng.random() < 0.4:
        found = [["r", key, lists.get(key)] for key in "abc"]
        yield Call("txn", [[["r", key, None] for key in "abc"]], OK, found)
        return
    micros = [["append", key, rng.randint(1, 2)] for key in rng.sample("abc", 2)]
    for _, key, amount in micros:
        lists[key] = [*lists.get(key, ()), amount]
    yield Call("txn", [micros], OK, micros)


def queue(rng, lists, number):
    if rng.random() < 0.5:
        lists["q"] = [*lists.get("q", ()), number]
        yield Call("append", ["q", number], OK)
        return
    yield Call("get", ["q"], OK, seen := lists.get("q"))
    if seen and seen == lists["q"]:
        lists["q"] = seen[1:]
        yield Call("cas", ["q", seen, seen[1:]], OK)
    elif seen:
        yield Call("cas", ["q", seen, seen[1:]], MISMATCH, rng.choice([None, lists["q"]]))


def recorded(workload, rng, *, has_lie):
    lists, ops, running = {}, [], {}
    for number in range(90):
        if len(running) < 4 and number < 60 and rng.random() < 0.5:
            ops.append(Op(OpType.INVOKE, number, "any"))
            running[number] = workload(rng, lists, number), []
        for process in rng.sample([*running], len(running) if number > 60 else len(running) // 2):
            calls, made = running[process]
            if has_lie and rng.random() < 0.03 and lists:
                key = rng.choice([*lists])
                lists[key] = rng.choice([[], [True], lists[key][::-1]])
            if call := next(calls, None):
                is_lost = call.method != "get" and rng.random() < 0.05
                made.append(Call(call.method, call.arguments, UNKNOWN) if is_lost else call)
            else:
                ops.append(Op(OpType.OK, process, "any", _calls=tuple(running.pop(process)[1])))
    return [Made(call, one) for one in History(ops) for call in one.completion._calls]


@pytest.mark.parametrize("workload", [bank, queue])
@pytest.mark.parametrize("has_lie", [False, True])
def test_it_proves_only_what_the_search_accepts_and_nearly_all_of_that(workload, has_lie):
    outcomes = []
    for seed in range(60):
        made, store = (
            recorded(workload, Random(seed), has_lie=has_lie),
            Store({}, has_one_key=False),
        )
        is_possible = isinstance(CallSearch(store, made, Budget(Limits())).outcome, Survived)
        outcomes.append((is_possible, has_likely_order(store, made)))
    assert (False, True) not in outcomes
    assert outcomes.count((True, False)) <= 3
    assert ((False, False) in outcomes) == has_lie
