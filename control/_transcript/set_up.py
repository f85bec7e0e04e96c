"""The uploads, scripts and start commands with which a system was set up."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import Literal, NamedTuple

Kind = Literal["upload", "script", "start", "image"]


class Action(NamedTuple):
    """One thing that was done on a node. `words` are file names, a script or a command."""

    at_ns: int
    node: str
    kind: Kind
    words: tuple[str, ...]


_listeners: list[tuple[list[Action], Callable[[], int]]] = []


@contextmanager
def noting(actions: list[Action], clock_ns: Callable[[], int]) -> Iterator[None]:
    """Append to `actions` what any thread does to a node meanwhile."""
    _listeners.append((actions, clock_ns))
    try:
        yield
    finally:
        _listeners.pop()


def note_action(node: str, kind: Kind, words: Iterable[str]) -> None:
    """Note an action, if a set-up is in progress."""
    for actions, clock_ns in _listeners[-1:]:
        actions.append(Action(clock_ns(), node, kind, tuple(map(str, words))))
