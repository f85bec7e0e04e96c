"""Looks for an order of calls among the likely ones, at a small part of the cost of a search.

A list only grows towards one that somebody has seen, which leaves few orders to try. An order that
is found proves the responses. If none is found, that means nothing.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Any, Final, NamedTuple

from labrys.checkers.history import FOREVER
from labrys.checkers.models.mixed import DO, parts_of
from labrys.checkers.responses.calls import UNKNOWN
from labrys.checkers.responses.search import Made
from labrys.checkers.responses.store import Store
from labrys.checkers.text import json_text

_STEPS_PER_CALL: Final = 8


class _Step(NamedTuple):
    """They sort by their ends. A call of unknown outcome never ends."""

    end: int
    number: int
    start: int
    do: Any
    arguments: tuple[Any, ...]
    response: str | None
    appends_to: tuple[str, ...]


class _Place(NamedTuple):
    """What an order has come to."""

    held: dict[str, str]
    open_: list[_Step]
    """The calls that have begun and not taken effect, sorted."""
    begun: int


def has_likely_order(store: Store, made: Sequence[Made]) -> bool:
    """Whether an order was found in which the store gives the same responses.

    The calls are in the order of their operations.
    """
    return _Orders(store, made).find()


class _Orders:
    def __init__(self, store: Store, made: Sequence[Made]) -> None:
        self._store = store
        self._steps: list[_Step] = []
        seen: defaultdict[str, set[str]] = defaultdict(set)
        for call, operation in made:
            if (action := store.function_and_response(call)) is None:
                continue
            f, response = action
            is_txn, end = call.method == "txn", operation.completion
            arguments = parts_of(call.arguments[0] if is_txn else call.arguments)
            appends_to = arguments[:1] if call.method == "append" else ()
            if is_txn:
                appends_to = tuple(micro[1] for micro in arguments if micro[0] == "append")
            elif isinstance(call.value, list):
                seen[arguments[0]].add(json_text(call.value))
            if is_txn and isinstance(call.value, list) and len(appends_to) < len(arguments):
                for micro in call.value:
                    if isinstance(micro, list) and len(micro) == 3 and micro[0] == "r":
                        seen[str(micro[1])].add(json_text(micro[2]))
            until = FOREVER if end is None or call.outcome == UNKNOWN else end.index
            number = len(self._steps)
            self._steps.append(
                _Step(until, number, operation.call, DO[f], arguments, response, appends_to)
            )
        self._seen = {key: sorted(texts) for key, texts in seen.items()}

    def find(self) -> bool:
        initial = self._store.initial
        assert isinstance(initial, frozenset), f"no state of a store: {initial}"
        choices = [iter([self._with_begun(dict(initial), [], 0)])]
        for _ in range(_STEPS_PER_CALL * (len(self._steps) + 1)):
            if not choices:
                break
            if (place := next(choices[-1], None)) is None:
                choices.pop()
            elif not place.open_ or place.open_[0].end == FOREVER:
                return True
            else:
                choices.append(self._after(place))
        return False

    def _with_begun(self, held: dict[str, str], open_: list[_Step], begun: int) -> _Place:
        """Add the calls that begin before the first of the open ones ends."""
        steps, until = self._steps, open_[0].end if open_ else FOREVER
        while begun < len(steps) and (step := steps[begun]).start < until:
            open_.append(step)
            begun, until = begun + 1, min(until, step.end)
        open_.sort()
        return _Place(held, open_, begun)

    def _after(self, place: _Place) -> Iterator[_Place]:
        """Yield the places that one more call can lead to, the most likely first."""
        held, open_, begun = place
        changes, last_end = [], None
        for position, step in enumerate(open_):
            if step.end == last_end != FOREVER:  # The calls of one operation stay in order.
                continue
            last_end, now = step.end, dict(held)
            if not self._store.agrees(step.response, *step.do(now, *step.arguments)):
                continue
            if now != held:
                changes.append((position, now))
            elif step.end != FOREVER:  # It changes nothing, so it seldom has to wait.
                changes = [(position, now)]
                break
        for position, now in changes:
            step = open_[position]
            if all(self._may_grow(key, held, now, step) for key in step.appends_to):
                yield self._with_begun(now, open_[:position] + open_[position + 1 :], begun)

    def _may_grow(self, key: str, held: dict[str, str], now: dict[str, str], step: _Step) -> bool:
        """Whether a list was seen to begin like this, or else no later state of it was seen."""
        seen, grown, before = self._seen.get(key, ()), now.get(key, ""), held.get(key, "[]")
        if _has_prefix(seen, grown) or _has_prefix(seen, f"{grown[:-1]},"):
            return True
        later = "[" if before == "[]" else f"{before[:-1]},"
        return step.end != FOREVER and not _has_prefix(seen, later)


def _has_prefix(texts: Sequence[str], prefix: str) -> bool:
    place = bisect_left(texts, prefix)
    return place < len(texts) and texts[place].startswith(prefix)
