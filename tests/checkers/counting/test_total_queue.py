"""The queue checker beside an oracle that tries every order of a few operations."""

import random
from collections import Counter
from collections.abc import Iterator, Sequence
from functools import cache
from itertools import combinations
from typing import Any, TypeAlias

from tests.checkers.counted_histories import random_ops
from tests.checkers.written import judged, ran

from labrys.checkers.history import History, Operation
from labrys.checkers.op import Op
from labrys.checkers.verdict import Verdict

Values: TypeAlias = tuple[Any, ...]


def is_possible(ops: Sequence[Op]) -> bool:
    """Whether a queue from which every value comes out once can have answered so, in any order.

    It may hide values for a while, but not from the last client that finds it empty, unless they
    come out for certain later.
    """
    operations = [one for one in History(ops) if not one.is_fail]
    last_empty = next((one for one in reversed(operations) if _found_empty(one)), None)

    @cache
    def fits(left: frozenset[int], held: Values, hidden: Values) -> bool:
        """Whether the operations that are `left` fit; `hidden` must still come out."""
        returns = [ret for number in left if (ret := operations[number].ret) is not None]
        if not returns:
            return not hidden
        for number in left:
            operation = operations[number]
            if operation.call > min(returns):
                continue
            for now_held, now_hidden in _after(operation, held, hidden):
                if operation is last_empty:
                    now_held, now_hidden = (), (*now_held, *now_hidden)
                if fits(left - {number}, now_held, now_hidden):
                    return True
        return False

    return fits(frozenset(range(len(operations))), (), ())


def _found_empty(operation: Operation) -> bool:
    return operation.is_ok and (operation.f == "drain" or operation.value is None)


def _after(operation: Operation, held: Values, hidden: Values) -> Iterator[tuple[Values, Values]]:
    """Yield what the queue can hold, and hide, after an operation."""
    if operation.f == "enqueue":
        yield (*held, operation.value), hidden
    elif operation.is_info:
        most = len(held) if operation.f == "drain" else 1
        for count in range(max(0, len(held) - most), len(held) + 1):
            yield from ((kept, hidden) for kept in combinations(held, count))
    else:
        value = operation.value
        out = value if operation.f == "drain" else [] if value is None else [value]
        states = {(held, hidden)}
        for one in out:
            states = {
                state
                for held, hidden in states
                for state in ((_without(held, one), hidden), (held, _without(hidden, one)))
                if len(state[0]) + len(state[1]) < len(held) + len(hidden)
            }
        yield from states


def _without(values: Values, value: Any) -> Values:
    place = values.index(value) if value in values else len(values)
    return values[:place] + values[place + 1 :]


class _Steps:
    """Operations on a queue that loses a value, or gives one out again, now and then."""

    def __init__(self) -> None:
        self._held: list[int] = []

    def __call__(self, rng: random.Random) -> tuple[Any, ...]:
        outcome = rng.choice(["ok", "ok", "ok", "info"])
        if rng.random() < 0.5:
            value = rng.randint(1, 4)
            self._held += [value] * (rng.random() < 0.8)
            return "enqueue", value, value, outcome
        if rng.random() < 0.2:
            found, self._held = self._held, []
            return "drain", None, found, outcome
        if not self._held or rng.random() < 0.2:
            return "dequeue", None, None, outcome
        found_one = rng.choice(self._held)
        if rng.random() < 0.9:
            self._held.remove(found_one)
        return "dequeue", None, found_one, outcome


def test_what_is_possible_is_never_convicted_and_what_is_not_always_if_nothing_overlaps() -> None:
    seen: Counter[tuple[bool, Verdict]] = Counter()
    for seed in range(1_500):
        rng, step = random.Random(seed), _Steps()
        in_turn = seed % 2 == 0
        ops = (
            ran(*(step(rng) for _ in range(rng.randint(2, 7))))
            if in_turn
            else random_ops(rng, step)
        )
        verdict = judged(ops, "total-queue", level="exactly-once").verdict
        possible = is_possible(ops)
        if in_turn or possible:
            assert (verdict is not Verdict.INVALID) is possible, f"seed {seed}: {ops}"
        seen[in_turn, verdict] += 1
    assert min(seen.values()) > 20, seen
