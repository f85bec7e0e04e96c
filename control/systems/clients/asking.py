"""Marks the methods of systems that may talk to nodes: a simulation runs them with the clients."""

from collections.abc import Callable
from typing import Any, TypeVar

_MethodT = TypeVar("_MethodT", bound=Callable[..., Any])


def asks_nodes(method: _MethodT) -> _MethodT:
    """Mark a method where it is declared. That holds for all systems that have it."""
    vars(method)["asks_nodes"] = True
    return method


def asking_methods(*declaring: type) -> list[str]:
    """Return the names of the methods that these classes mark."""
    members = (member for each in declaring for member in vars(each).items())
    return [name for name, method in members if hasattr(method, "asks_nodes")]
