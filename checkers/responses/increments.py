"""Checks a key that is only ever incremented, without a search.

The sums give the order of the acknowledged calls. Each sum that nobody received needs a call with
an unknown outcome, and the earliest one fits best. A search would also try those calls in the place
of every open one, which takes exponential time with many clients.
"""

from collections.abc import Sequence

from labrys.checkers.history import FOREVER
from labrys.checkers.responses.calls import FAILED, OK, UNKNOWN, Call
from labrys.checkers.responses.search import Impossible, Made
from labrys.checkers.responses.store import in_words
from labrys.checkers.text import counted


def are_increments(made: Sequence[Made]) -> bool:
    """Whether each call adds one in an operation of its own, and each sum is a positive number."""
    if not all(_is_increment(one.call) for one in made):
        return False
    return len({one.operation.call for one in made}) == len(made)


def _is_increment(call: Call) -> bool:
    has_sum = call.outcome == OK and type(call.value) is int and call.value > 0
    adds_one = call.method == "add" and call.arguments[1] == 1
    return adds_one and (has_sum or call.outcome in (UNKNOWN, FAILED))


def impossible_sum(made: Sequence[Made]) -> Impossible | None:
    """Return the lowest sum that no order explains. The calls are in the order of their starts."""
    unknown = [one for one in made if one.call.outcome == UNKNOWN]
    summed = sorted(
        (one for one in made if one.call.outcome == OK),
        key=lambda one: (one.call.value, one.operation.ret),
    )
    last_begun: Made | None = None
    for place, one in enumerate(summed):
        ended = one.operation.ret or FOREVER
        previous = summed[max(place - 1, 0) : place]
        if previous and previous[0].call.value == one.call.value:
            return Impossible(one, "another call had returned the same sum", [*previous, one])
        if last_begun is not None and last_begun.operation.call > ended:
            return Impossible(one, f"afterwards {in_words(last_begun.call)}", [one, last_begun])
        skipped = one.call.value - 1 - place
        if skipped > len(unknown) or (skipped and unknown[skipped - 1].operation.call > ended):
            possible = place + sum(each.operation.call < ended for each in unknown)
            but = f"at most {counted(possible, 'addition')} can have come before it"
            return Impossible(one, but, [*previous, one])
        if last_begun is None or one.operation.call > last_begun.operation.call:
            last_begun = one
    return None
