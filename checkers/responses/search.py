"""The search for an order of recorded calls in which a correct store gives the same responses."""

from collections import Counter
from collections.abc import Sequence
from typing import Final, NamedTuple

from labrys.checkers.budget import Budget
from labrys.checkers.history import Operation
from labrys.checkers.linearizability.decide import GaveUp, decide
from labrys.checkers.linearizability.prefix import order
from labrys.checkers.linearizability.search import Search, Stuck, Survived
from labrys.checkers.linearizability.steps import Step, Steps
from labrys.checkers.responses.calls import OK, UNKNOWN, Call
from labrys.checkers.responses.in_order import InOrder, in_turn
from labrys.checkers.responses.store import Store, in_words, only_reads

_CALLS_BEFORE: Final = 4
"""How many of the calls before a wrong response its proof lists."""
_SUSPECTS_MAX: Final = 10
"""How many refusals are tried as the cause when the search stops at a later call."""
_MOVES_PER_CALL: Final = 200
"""The limit of the search that keeps the calls of each operation in order."""


class Made(NamedTuple):
    """A call, and the operation during which it was made."""

    call: Call
    operation: Operation


class Impossible(NamedTuple):
    """A response that no order of the calls explains."""

    made: Made
    but: str
    """What contradicts it, in words."""
    proof: list[Made]
    """The latest changes before it, the call itself, and a later call that contradicts it."""


class CallSearch:
    """The search for an order of calls, which are given in the order of their operations."""

    def __init__(self, store: Store, made: Sequence[Made], budget: Budget) -> None:
        self._store = store
        self._budget = budget
        self._made: list[Made] = []
        steps = []
        # The calls of one operation share its interval, but the search needs distinct events.
        scale = len(made) + 1
        for number, one in enumerate(made):
            if (action := store.action_of(one.call)) is not None:
                end = None if one.call.outcome == UNKNOWN else one.operation.completion
                ret = None if end is None else end.index * scale + number
                steps.append(Step(action, one.operation.call * scale + number, ret))
                self._made.append(one)
        self._steps = Steps.of(steps)
        in_order = self._decided_in_order(steps)
        # Without that order the search is cheaper, and its result is easier to explain.
        self.outcome = in_order if isinstance(in_order, Survived) else self._decided(self._steps)
        self._needs_order = isinstance(in_order, Stuck) and not isinstance(self.outcome, Stuck)
        if isinstance(in_order, Stuck) and self._needs_order:
            self.outcome = in_order

    def _decided_in_order(self, steps: Sequence[Step]) -> Survived | Stuck | GaveUp | None:
        """Search with the calls of each operation in order; None if no operation has several."""
        operations = [one.operation.call for one in self._made]
        counts = Counter(op for op, step in zip(operations, steps, strict=True) if step.ret)
        if counts.total() == len(counts):
            return None
        ordered, places = list(steps), Counter[int]()
        for number, (op, step) in enumerate(zip(operations, steps, strict=True)):
            if step.ret and counts[op] > 1:
                action = in_turn(step.action, op, places[op], counts[op])
                ordered[number] = step._replace(action=action)
                places[op] += 1
        budget = self._budget.part(min(_MOVES_PER_CALL * len(steps), self._budget.moves_left))
        return decide(Search(InOrder(self._store), Steps.of(ordered), budget), budget)

    def _decided(self, steps: Steps) -> Survived | Stuck | GaveUp:
        return decide(Search(self._store, steps, self._budget), self._budget)

    def explain(self, stuck: Stuck) -> Impossible:
        """Return the response that is impossible."""
        if self._needs_order:
            made = self._made[stuck.step]
            own = [one for one in self._made if one.operation is made.operation]
            calls = ", then ".join(in_words(one.call) for one in own)
            return Impossible(
                made,
                f"no correct store would give one client this sequence of responses: {calls}",
                own,
            )
        number = self._culprit(stuck)
        if number == stuck.step and stuck.dead_ends:
            _, state = order(self._store, self._steps, stuck.dead_ends[0], stuck.event)
            expected = self._store.expected(state, self._steps.action(number))
            but = f"a correct store would have {expected}"
        else:
            but = f"afterwards {in_words(self._made[stuck.step].call)}"
        return Impossible(self._made[number], but, self._proof(number, stuck.step))

    def _culprit(self, stuck: Stuck) -> int:
        """Return the step where the search stopped, or an earlier refusal that led it astray."""
        steps = self._steps
        refusals = [
            number
            for number, one in enumerate(self._made)
            if one.call.outcome not in (OK, UNKNOWN) and steps.ret[number] <= stuck.event
        ]
        if stuck.step not in refusals:
            for number in reversed(refusals[-_SUSPECTS_MAX:]):
                outcome = self._decided(steps.without([number]))
                if isinstance(outcome, Survived) or (
                    isinstance(outcome, Stuck) and outcome.event > stuck.event
                ):
                    return number
        return stuck.step

    def _proof(self, wrong: int, last: int) -> list[Made]:
        changes = [
            number
            for number, one in enumerate(self._made)
            if self._steps.call[number] < self._steps.ret[wrong]
            and one.call.outcome in (OK, UNKNOWN)
            and not only_reads(one.call)
            and number != wrong
        ]
        return [self._made[n] for n in dict.fromkeys([*changes[-_CALLS_BEFORE:], wrong, last])]
