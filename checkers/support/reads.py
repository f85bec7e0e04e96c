"""Lets a checker declare what it reads.

By default a checker reads the clients' data: it needs the whole history, and a run is valid only if
it reaches a verdict on that history. A checker marked with `reads_run` reads how the run went
instead: the faults, the logs and the end states, or figures that it takes in one pass.

The mark is not inherited, because a user's subclass may read anything.
"""

from typing import Final, TypeVar

_Class = TypeVar("_Class", bound=type)
_OF_RUN: Final[set[type]] = set()


def reads_run(checker: _Class) -> _Class:
    """Declare that this class of checker reads how a run went, and not the clients' data."""
    _OF_RUN.add(checker)
    return checker


def is_of_run(checker: object) -> bool:
    """Return whether the checker's own class is marked with `reads_run`."""
    return type(checker) in _OF_RUN
