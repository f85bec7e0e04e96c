"""Registers that answer with their versions, against all orders of small histories."""

import itertools
import random
from typing import Any

import labrys.checkers
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Verdict


def possible(done: list[tuple[str, Any, int, int]]) -> bool:
    """Try all orders, with every version that a change may have made where none was told."""
    for order in itertools.permutations(done):
        if any(a[2] > b[3] for a, b in itertools.combinations(order, 2)):
            continue  # b ended before a began
        states: set[tuple[int, Any]] = {(0, None)}
        for f, (version, value), _, _ in order:
            after = set()
            for held_version, held in states:
                if f == "read":
                    if held == value and version in (held_version, None):
                        after.add((held_version, held))
                elif f == "write" or held == value[0]:
                    new = value if f == "write" else value[1]
                    told = [version] if version is not None else range(held_version + 1, 9)
                    after |= {(one, new) for one in told if one > held_version}
            states = after
        if states:
            return True
    return False


def test_versions_are_judged_as_all_orders_would_be() -> None:
    rng = random.Random(4)
    verdicts = []
    for _ in range(600):
        events, done = [], []
        running: list[tuple[int, str, Any, int]] = []
        at = itertools.count()
        left = rng.randint(2, 4)
        while left or running:
            if left and (not running or rng.random() < 0.5):
                f = rng.choice(["read", "write", "write", "cas"])
                value = (
                    rng.choice([1, 2]) if f != "cas" else [rng.choice([1, 2]), rng.choice([1, 2])]
                )
                call = next(at)
                running.append((left, f, value, call))
                asked = [None, None if f == "read" else value]
                events.append(Op(OpType.INVOKE, left, f, call, value=asked))
                left -= 1
            else:
                process, f, value, call = running.pop(rng.randrange(len(running)))
                version = rng.choice([None, None, None, 1, 2, 3])
                ret = next(at)
                events.append(Op(OpType.OK, process, f, ret, value=[version, value]))
                done.append((f, [version, value], call, ret))
        found = labrys.checkers.check(History(events), "versioned-register").verdict
        if found is not Verdict.UNKNOWN:
            assert found is (Verdict.VALID if possible(done) else Verdict.INVALID), events
            verdicts.append(found)
    assert verdicts.count(Verdict.VALID) > 40 < verdicts.count(Verdict.INVALID)


def test_lists_as_values_of_a_register_are_no_versions() -> None:
    events = []
    for f, value in (("cas", [None, [1]]), ("read", [1])):
        asked = value if f == "cas" else None
        events += [Op(OpType.INVOKE, 0, f, value=asked), Op(OpType.OK, 0, f, value=value)]
    result = labrys.checkers.check(History(events), "cas-register")
    assert result.verdict is Verdict.VALID, result.summary
