"""Says from when on a register proves nothing, because every wrong read has an excuse.

A write with unknown outcome may take effect at any later time, once. If there is a spare one of
each value in use, a later read could have returned any of these values: one spare write put it
there just before, and another one restored just after what the others read. Writes are spare if
the history is linearizable without them, too.

So it ends with few values in long histories. Short ones keep their verdict: a test has many of
them, and what one cannot show, another can.
"""

from collections import defaultdict
from collections.abc import Iterable
from typing import Final

from labrys.checkers.budget import Budget
from labrys.checkers.history import FOREVER
from labrys.checkers.linearizability.decide import decide
from labrys.checkers.linearizability.kernel import explore
from labrys.checkers.linearizability.object_history import Subject
from labrys.checkers.linearizability.search import Survived

_SHORT: Final = 500
"""Histories with fewer operations keep their verdict."""
_TRIED: Final = 3
"""How many writes of a value are tried until one is spare."""
_MOVES_PER_STEP: Final = 16
"""What a search without them may cost; with them it took about one."""


def excuses(subject: Subject, budget: Budget) -> list[int]:
    """Return a spare write of each value in use, as steps of a linearizable history.

    Empty if they are not all there before the last quarter of the operations. Raises `BudgetSpent`
    if time or memory end before that is known.
    """
    late = _excuses(subject, budget, 0.75)
    return (late and _excuses(subject, budget, 0.5)) or late


def _excuses(subject: Subject, budget: Budget, share: float) -> list[int]:
    """Return those that are there before the rest of the operations, after this share of them."""
    steps, table = subject.steps, subject.table
    if table is None or len(steps) < _SHORT or FOREVER not in steps.ret:
        return []
    moment = steps.call[int(share * len(steps))]
    in_use: set[int] = set()
    """What an operation finds or leaves afterwards."""
    writes: dict[int, list[int]] = defaultdict(list)
    """By value: the steps before it that may still write it."""
    for number, (of_class, ret) in enumerate(zip(steps.of_class, steps.ret, strict=True)):
        needed, left = table.needs[of_class], table.leaves[of_class]
        if moment < ret != FOREVER:
            in_use |= {needed, left}
        elif ret == FOREVER and needed < 0 and steps.call[number] < moment:
            writes[left].append(number)
    candidates = [writes[value][:_TRIED] for value in in_use - {-1}]
    if not all(candidates):
        return []
    first = [numbers[0] for numbers in candidates]
    if _are_spare(subject, first, budget):
        return sorted(first)
    spare: list[int] = []
    for numbers in candidates:
        found = next((n for n in numbers if _are_spare(subject, [*spare, n], budget)), None)
        if found is None:
            return []
        spare.append(found)
    return sorted(spare)


def _are_spare(subject: Subject, numbers: Iterable[int], budget: Budget) -> bool:
    """Whether the history is linearizable without these steps."""
    assert subject.table is not None, "it is a register"
    rest = subject.steps.without(numbers)
    part = budget.part(_MOVES_PER_STEP * len(rest))
    found = explore(subject.model, rest, subject.table, part)
    if isinstance(found or decide(subject.search(part, rest), part), Survived):
        return True
    budget.poll()  # its own moves are no reason to stop here, time and memory are
    return False
