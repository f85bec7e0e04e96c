"""The core of a violation: few operations that contradict each other all by themselves.

Nothing is added to the history, it is only weakened, so what remains is a proof. First the past is
forgotten: any state may have been there. Then single operations are: a pure one is removed, an
update may then have happened at any time or never. Removing an update could make a contradiction
of our own, for then nobody would have written what was read.
"""

from bisect import bisect_left
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Final, NamedTuple, TypeAlias

from labrys.checkers.budget import Budget, BudgetSpent
from labrys.checkers.history import FOREVER
from labrys.checkers.linearizability.kernel import explore
from labrys.checkers.linearizability.object_history import Subject
from labrys.checkers.linearizability.queue_order import QueueOrder
from labrys.checkers.linearizability.search import Stuck, Survived
from labrys.checkers.linearizability.steps import Steps

_QUEUE_MOVES: Final = 2_000
"""What few operations of a queue need. With many that need not have happened it would take long."""
_LAST_STEPS: Final = (16, 64, 256)
_Kept: TypeAlias = list[tuple[int, bool]]
"""Steps in order of call, and whether each certainly happened."""


class Core(NamedTuple):
    """Steps that contradict each other, whatever happened before event `start`."""

    numbers: list[int]
    """In order of call."""
    start: int | None
    """None: only together with the state at the very beginning."""


def minimal_core(subject: Subject, stuck: Stuck, budget: Budget) -> Core:
    """Return few steps of `subject` that suffice for the contradiction that `stuck` ran into.

    With the budget spent they are not as few as could be, but a proof all the same.
    """
    call, ret = subject.steps.call, subject.steps.ret
    end = stuck.event
    first = 0 if stuck.start is None else stuck.start
    kept: _Kept = [(n, ret[n] <= end) for n in range(bisect_left(call, end)) if ret[n] >= first]
    start = stuck.start

    def is_wrong(some: _Kept, start: int | None) -> bool:
        budget.spend(len(some))
        return is_contradiction(subject, some, start, budget)

    with suppress(BudgetSpent):
        start = _latest_start(subject, kept, start, is_wrong)
        if start is not None:
            kept = _within(subject.steps, kept, start)
        if subject.table is None and not subject.is_queue and len(kept) > _LAST_STEPS[-1]:
            kept = _with_last_steps(subject, kept, stuck, lambda some: is_wrong(some, start))
    guessed = _guessed(subject, kept, budget) if start is None else None
    kept = guessed or _reduced(subject, kept, lambda some: is_wrong(some, start))
    return Core([n for n, certain in kept if certain], start)


def _with_last_steps(
    subject: Subject, kept: _Kept, stuck: Stuck, is_wrong: Callable[[_Kept], bool]
) -> _Kept:
    """Forget the early steps of a long history at once, if the last ones are wrong without them.

    While early reads are kept, every optional update is tried in every state that they saw.
    """
    for length in (0, *_LAST_STEPS):
        early = {number for number, _ in kept[: len(kept) - length]} - {stuck.step}
        if is_wrong(weaker := _weakened(subject, kept, early)):
            return weaker
    return kept


def _reduced(subject: Subject, kept: _Kept, is_wrong: Callable[[_Kept], bool]) -> _Kept:
    """Weaken `kept` as long as it `is_wrong` and the budget lasts: a larger proof is one, too.

    Each step is tried alone in the end, and once is enough: where a history is fine without one, a
    weaker one is, too.
    """
    size = max(1, sum(certain for _, certain in kept) // 2)
    with suppress(BudgetSpent):
        while size:
            certain = [n for n, is_certain in kept if is_certain]
            for place in range(0, len(certain), size):
                weaker = _weakened(subject, kept, set(certain[place : place + size]))
                if is_wrong(weaker):
                    kept = weaker
            size //= 2
    return kept


def _guessed(subject: Subject, kept: _Kept, budget: Budget) -> _Kept | None:
    """Return what `_reduced` would, with a single proof; None if that fails.

    Where the kernel finds no order there is mostly none. If what is left in the end is wrong, then
    so was all on the way there, for it was less weak.
    """
    model, steps, table = subject.model, subject.steps, subject.table
    if table is None:
        return None
    part = budget.part(budget.moves_left)

    def seems_wrong(some: _Kept) -> bool:
        part.spend(len(some))
        return not isinstance(explore(model, _weaker(steps, some), table, part), Survived)

    guessed = _reduced(subject, kept, seems_wrong)
    with suppress(BudgetSpent):
        budget.spend(len(guessed))
        if is_contradiction(subject, guessed, None, budget):
            return guessed
    return None


def is_contradiction(subject: Subject, some: _Kept, start: int | None, budget: Budget) -> bool:
    """Whether no order has room for these steps, whatever happened before event `start`.

    Those that did not certainly happen may have, at any time after their call.
    """
    steps, table = _weaker(subject.steps, some), subject.table
    if start is None and table is not None:
        found = explore(subject.model, steps, table, budget)
        if isinstance(found, Survived):
            return False  # the usual answer, and here it costs little
    if start is None and subject.is_queue:
        queue = QueueOrder(steps)
        return queue.find(budget, _QUEUE_MOVES) is None and queue.is_certain
    search = subject.search(budget, steps)
    if start is None:
        return search.run() is not None
    begin = bisect_left(search.events, start, key=lambda number: _event(steps, number))
    search.run(begin)
    window = search.window(len(search.events), budget)
    return window is not None and window.run() is not None


def _event(steps: Steps, number: int) -> int:
    return steps.call[number] if number >= 0 else steps.ret[~number]


def _weaker(steps: Steps, some: _Kept) -> Steps:
    chosen = steps.chosen(number for number, _ in some)
    for place, (_, certain) in enumerate(some):
        if not certain:
            chosen.ret[place] = FOREVER
    return chosen


def _within(steps: Steps, kept: _Kept, start: int) -> _Kept:
    return [(n, certain) for n, certain in kept if not certain or steps.ret[n] >= start]


def _latest_start(
    subject: Subject,
    kept: _Kept,
    known: int | None,
    is_wrong: Callable[[_Kept, int | None], bool],
) -> int | None:
    """Return the latest event from which a window is a proof; None if it takes the beginning."""
    steps = subject.steps
    if subject.model.states(steps.actions()) is None:
        return None
    events: Sequence[int] = sorted(
        [steps.call[n] for n, _ in kept] + [steps.ret[n] for n, certain in kept if certain]
    )
    if known is not None:
        events = events[bisect_left(events, known) :]

    def proves(length: int) -> bool:
        start = events[-length]
        return is_wrong(_within(steps, kept, start), start)

    length = 2
    while length < len(events) and not proves(length):
        length *= 2
    if length >= len(events):
        if known is None:
            return None
        length = len(events)
    too_short, enough = length // 2, length
    while too_short + 1 < enough:
        middle = (too_short + enough) // 2
        if proves(middle):
            enough = middle
        else:
            too_short = middle
    return events[-enough]


def _weakened(subject: Subject, kept: _Kept, chosen: set[int]) -> _Kept:
    """Make the steps `chosen` optional. A pure one that is optional says nothing."""
    pure = subject.model.pure
    return [
        (n, certain and n not in chosen)
        for n, certain in kept
        if n not in chosen or subject.steps.action(n).f not in pure
    ]
