"""Looks for an order among the likely ones. That can prove a history valid, but never invalid.

The general search considers every order, which calls a slow model very often. Two shortcuts are
mostly enough. One searches depth first, in the order in which the calls returned. The other assumes
that a call which timed out took effect soon afterwards or never, whereas the general search has to
allow for any later moment.
"""

from bisect import bisect_right, insort
from collections.abc import Hashable, Iterator
from contextlib import suppress
from typing import Final

from labrys.checkers.budget import Budget, BudgetSpent
from labrys.checkers.history import FOREVER
from labrys.checkers.linearizability.decide import decide
from labrys.checkers.linearizability.object_history import Subject
from labrys.checkers.linearizability.search import Survived
from labrys.checkers.linearizability.steps import Step, Steps
from labrys.checkers.models.model import Illegal
from labrys.checkers.promises.model import is_observation, perhaps
from labrys.checkers.wording import ended

_VISITS: Final = 500
_VISITS_PER_STEP: Final = 10
_TIMEOUTS_MIN: Final = 4
"""With fewer unknown outcomes, the general search is quick enough."""
_SOON: Final = 2
"""A call that timed out is assumed to have ended before this number of later responses."""
_Position = tuple[int, tuple[int, ...], Hashable]


def has_likely_order(subject: Subject, budget: Budget) -> bool:
    """Whether one of the shortcuts finds an order."""
    with suppress(BudgetSpent):  # the general search will say so
        if _depth_first(subject):
            return True
    if subject.steps.ret.count(FOREVER) < _TIMEOUTS_MIN:
        return False
    subject.model.pure = frozenset()  # a query may show whether such a call took effect
    return isinstance(decide(subject.search(budget, _soon_or_never(subject)), budget), Survived)


def _depth_first(subject: Subject) -> bool:
    """Whether a limited depth-first search finds an order.

    A position is the number of steps that have begun, the ones still to be placed, and the state.
    A step can come next if it began before the first of the others returned.
    """
    steps, step = subject.steps, subject.model.step
    call, ret, count = steps.call, steps.ret, len(steps)
    actions = [steps.action(number) for number in range(count)]

    def position(begun: int, unplaced: list[int], state: Hashable) -> _Position:
        while begun < count and (not unplaced or call[begun] < ret[unplaced[0]]):
            insort(unplaced, begun, key=ret.__getitem__)
            begun += 1
        return begun, tuple(unplaced), state

    def following(begun: int, unplaced: tuple[int, ...], state: Hashable) -> Iterator[_Position]:
        for number in unplaced:  # placing an observation that changes nothing costs nothing
            if is_observation(actions[number]) and step(state, actions[number]) == state:
                yield position(begun, [n for n in unplaced if n != number], state)
                return
        for number in unplaced:
            if not isinstance(after := step(state, actions[number]), Illegal):
                yield position(begun, [n for n in unplaced if n != number], after)

    visited: set[_Position] = set()
    stack = [iter([position(0, [], subject.model.initial)])]
    while stack and len(visited) < _VISITS + _VISITS_PER_STEP * count:
        if (here := next(stack[-1], None)) is None:
            stack.pop()
        elif not here[1] or ret[here[1][0]] == FOREVER:
            return True
        elif here not in visited:
            visited.add(here)
            stack.append(following(*here))
    return False


def _soon_or_never(subject: Subject) -> Steps:
    returns = sorted(ret for ret in subject.steps.ret if ret != FOREVER)

    def limited(step: Step, timed_out_at: int) -> Step:
        place = bisect_right(returns, timed_out_at) + _SOON
        if step.ret is not None or place >= len(returns):
            return step
        return Step(perhaps(step.action), step.call, returns[place])

    pairs = zip(subject.steps, subject.kept, strict=True)
    return Steps.of(limited(step, ended(operation).index) for step, operation in pairs)
