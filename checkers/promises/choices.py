"""What the server decides and a model cannot know: one of several options, or a new id.

A method of the model is called once for each combination of its choices. A `Branch` is one such
call. A new id is a placeholder until a response shows it; the call is then repeated with the id in
its place.
"""

from collections.abc import Iterable, Mapping, Sequence, Set
from contextvars import ContextVar
from itertools import count, islice
from typing import Any, Final, TypeVar

from labrys.checkers.promises.promise import PromiseError

_T = TypeVar("_T")
CHOICES_MAX: Final = 1_000
"""The most ways in which one call of a model may go."""


def choose(options: Iterable[_T]) -> _T:
    """In a model, return whichever of `options` the server chose. Any of them is correct."""
    branch = _current("choose")
    listed = list(islice(options, CHOICES_MAX + 1))
    if not listed:
        raise ValueError("choose() was given no options; handle the empty case before calling it")
    if isinstance(options, Set):
        listed.sort(key=repr)
    return listed[branch.decide(len(listed))]


def new_id() -> Any:
    """In a model, return the id that the server generated, which must differ from earlier ids.

    Its value comes from the response. Store, compare and return it without changing it.
    """
    branch = _current("new_id")
    made = next(each for each in map(NewId, count()) if each not in branch.unnamed)
    branch.unnamed = (*branch.unnamed, made)
    return branch.names.get(made, made)


class NewId:
    """An id that no response has shown yet. It sorts after all others."""

    __slots__ = ("number",)

    def __init__(self, number: int) -> None:
        self.number = number

    def __eq__(self, other: object) -> bool:
        return isinstance(other, NewId) and self.number == other.number

    def __hash__(self) -> int:
        return hash((NewId, self.number))

    def __lt__(self, other: object) -> bool:
        return isinstance(other, NewId) and self.number < other.number

    def __gt__(self, other: object) -> bool:
        return not isinstance(other, NewId) or self.number > other.number

    def __reduce__(self) -> tuple[Any, ...]:
        return _restored, (self.number,)

    def __repr__(self) -> str:
        return "<a new id>"

    def __str__(self) -> str:
        raise TypeError(
            "an id from new_id() cannot be converted to a string; store and return it unchanged"
        )


class Branch:
    """One call of a method of the model, with the decisions that it is to take."""

    __slots__ = ("decisions", "names", "unnamed", "widths")

    def __init__(
        self, decisions: Sequence[int], unnamed: tuple[NewId, ...], names: Mapping[NewId, Any]
    ) -> None:
        """After the given `decisions` it takes the first options. `unnamed` are the placeholders
        that are in use, and `names` has the ids that replace some of them."""
        self.decisions = decisions
        self.unnamed = unnamed
        self.names = names
        self.widths: list[int] = []
        """The number of options at each choice so far."""

    def decide(self, options: int) -> int:
        """Return which of this number of options to take."""
        place = len(self.widths)
        self.widths.append(options)
        return min(self.decisions[place], options - 1) if place < len(self.decisions) else 0

    def following(self) -> list[int] | None:
        """Return the decisions of the next branch, or None after the last."""
        taken = [*self.decisions, *[0] * len(self.widths)][: len(self.widths)]
        while taken and taken[-1] + 1 >= self.widths[len(taken) - 1]:
            taken.pop()
        return [*taken[:-1], taken[-1] + 1] if taken else None


current: Final[ContextVar[Branch | None]] = ContextVar("branch", default=None)


def _current(function: str) -> Branch:
    branch = current.get()
    if branch is None:
        raise PromiseError(f"{function}() can be used only in the methods of a model")
    return branch


def _restored(number: int) -> Any:
    branch, placeholder = current.get(), NewId(number)
    return placeholder if branch is None else branch.names.get(placeholder, placeholder)
