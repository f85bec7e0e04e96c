"""Makes the calls of one operation take effect in the order in which the client made them.

The search knows only the interval of the whole operation. So the state also holds how far each
operation has come, and a call is legal only when it is next. A call of unknown outcome may take
effect later than the calls that follow it, so it is not part of that order.
"""

from collections.abc import Callable, Hashable, Iterable
from typing import Final, NamedTuple

from labrys.checkers.models.model import Action, Illegal, Model
from labrys.checkers.responses.store import Store

_IN_TURN: Final = "in turn"


class _Turn(NamedTuple):
    action: Action
    operation: int
    place: int
    is_last: bool


def in_turn(action: Action, operation: int, place: int, count: int) -> Action:
    """Return the action of call number `place`, of the `count` calls of an operation."""
    return Action(_IN_TURN, _Turn(action, operation, place, place == count - 1))


class InOrder(Model):
    """A store whose state also has the place of the next call of each unfinished operation."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self.pure = store.pure
        self.initial = store.initial, frozenset()

    def step(self, state: Hashable, action: Action) -> Hashable | Illegal:
        assert isinstance(state, tuple), f"no state of a store: {state}"
        held, turns = state
        if isinstance(turn := action.arg, _Turn):
            now, following = (turn.operation, turn.place), (turn.operation, turn.place + 1)
            if turn.place and now not in turns:
                return Illegal("an earlier call of the same operation must come first")
            turns = (turns - {now}) | (set() if turn.is_last else {following})
        held = self._store.step(held, _plain(action))
        return held if isinstance(held, Illegal) else (held, turns)

    def blurred(
        self, certain: Iterable[Action], crashed: Iterable[Action]
    ) -> Callable[[Hashable], Hashable]:
        blur = self._store.blurred(map(_plain, certain), crashed)

        def blur_values(state: Hashable) -> Hashable:
            assert isinstance(state, tuple), f"no state of a store: {state}"
            return blur(state[0]), state[1]

        return blur_values


def _plain(action: Action) -> Action:
    return action.arg.action if isinstance(action.arg, _Turn) else action
