"""Decides by brute force whether a linearizable store could have given some responses.

It knows only the calls and the model, and uses nothing of labrys.
"""

from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import NamedTuple

from tests.mutation.model import (
    DONE,
    FAILED,
    NOT_FOUND,
    UNKNOWN,
    Call,
    Model,
    Outcome,
    Response,
    State,
    is_same,
)

UNREPORTED = ...
"""Stands for the value in a refusal that does not report what it found."""
_STATES_MAX = 5_000


class During(NamedTuple):
    """The operation that made a call. Its calls take effect in order, between its two times."""

    index: Hashable
    began: int
    ended: int
    key: str | None
    node: str | None = None


class Exchange(NamedTuple):
    call: Call
    response: Response
    op: During


def is_possible(
    model: Model,
    exchanges: Sequence[Exchange],
    ways: Callable[[State, Call], Iterable[Outcome]] | None = None,
) -> bool | None:
    """Whether some order of the calls explains all responses; None if the search is too long.

    `ways` yields all correct outcomes of a call, if the model's step is only one of them.
    """
    calls = [
        one
        for one in sorted(exchanges, key=lambda one: one.op.began)
        if one.response != FAILED and not (one.response == UNKNOWN and model.only_reads(one.call))
    ]
    # Sets of calls are bit masks. A call needs the earlier calls of its operation that returned.
    certain, needs, of_op = 0, [], dict[Hashable, int]()
    for number, one in enumerate(calls):
        needs.append(of_op.get(one.op.index, 0))
        if one.response != UNKNOWN:
            certain |= 1 << number
            of_op[one.op.index] = needs[number] | 1 << number
    todo: list[tuple[int, State]] = [(0, {})]
    seen = set()
    while todo:
        done, state = todo.pop()
        if not certain & ~done:
            return True
        if (place := (done, frozenset(state.items()))) in seen:
            continue
        seen.add(place)
        if len(seen) > _STATES_MAX:
            return None
        left = [number for number in range(len(calls)) if not done >> number & 1]
        horizon = min(calls[number].op.ended for number in left if certain >> number & 1)
        moves, guesses, free = [], [], []
        for number in left:
            one = calls[number]
            if one.op.began >= horizon or needs[number] & ~done:
                continue
            for response, after in ways(state, one.call) if ways else [model.step(state, one.call)]:
                move = done | 1 << number, after
                if one.response == UNKNOWN:
                    guesses += [move] if after != state else []
                elif _fits(one, response):
                    moves.append(move)
                    if response[0] != "ok" or model.only_reads(one.call):
                        free = [move]  # it changes nothing, so it may as well come now
            if free:
                break
        todo += free or [*guesses, *reversed(moves)]
    return False


def _fits(exchange: Exchange, right: Response) -> bool:
    code, value = exchange.response
    if exchange.call[0] == "get" and code == NOT_FOUND[0]:
        return right == DONE
    return code == right[0] and (value is UNREPORTED or is_same(value, right[1]))
