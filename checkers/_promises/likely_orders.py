"""Looks for an order among the likely ones. That can prove a history valid, but never invalid.

The general search considers every order, which calls a slow model very often. Two shortcuts are
mostly enough. One keeps only the best few partial orders. The other assumes that a call which timed
out took effect soon afterwards or never, whereas the search has to allow for any later moment.
"""

from bisect import bisect_right
from contextlib import suppress
from typing import Final

from labrys.checkers._promises.model import perhaps
from labrys.checkers.budget import Budget, BudgetSpent
from labrys.checkers.history import FOREVER
from labrys.checkers.linearizability.decide import decide
from labrys.checkers.linearizability.object_history import Subject
from labrys.checkers.linearizability.search import Survived
from labrys.checkers.linearizability.steps import Step, Steps
from labrys.checkers.wording import ended

_BEAM: Final = 2
_TIMEOUTS_MIN: Final = 4
"""With fewer unknown outcomes, the general search is quick enough."""
_SOON: Final = 2
"""A call that timed out is assumed to have ended before this number of later responses."""


def has_likely_order(subject: Subject, budget: Budget) -> bool:
    """Whether one of the shortcuts finds an order."""
    search = subject.search(budget)
    search.beam = _BEAM
    with suppress(BudgetSpent):  # the general search will say so
        if search.run() is None:
            return True
    if subject.steps.ret.count(FOREVER) < _TIMEOUTS_MIN:
        return False
    subject.model.pure = frozenset()  # a query may show whether such a call took effect
    return isinstance(decide(subject.search(budget, _soon_or_never(subject)), budget), Survived)


def _soon_or_never(subject: Subject) -> Steps:
    returns = sorted(ret for ret in subject.steps.ret if ret != FOREVER)

    def limited(step: Step, timed_out_at: int) -> Step:
        place = bisect_right(returns, timed_out_at) + _SOON
        if step.ret is not None or place >= len(returns):
            return step
        return Step(perhaps(step.action), step.call, returns[place])

    pairs = zip(subject.steps, subject.kept, strict=True)
    return Steps.of(limited(step, ended(operation).index) for step, operation in pairs)
