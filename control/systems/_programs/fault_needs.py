"""Finds out from its code what a user's fault does, and thus where it can run."""

from collections.abc import Iterator
from functools import cache
from types import CodeType, FunctionType
from typing import Final

_OF_MACHINES: Final = frozenset({"run", "pid", "upload"})
"""The methods of a system that act on a node's machine."""


def needs_pid(fault: type, system: type = object) -> bool:
    """Whether it asks for the id of a real process."""
    return "pid" in _names(fault, system)


def uses_machines(fault: type, system: type = object) -> bool:
    """Whether it runs commands or changes files on the nodes."""
    return not _OF_MACHINES.isdisjoint(_names(fault, system))


def needs_undo(fault: type) -> bool:
    """Whether it may leave something behind that labrys does not repair by itself."""
    return uses_machines(fault) or "pause" in _names(fault, object)


@cache
def _names(fault: type, system: type) -> frozenset[str]:
    """Return the names that its methods use, and the user's functions that they may call."""
    names: set[str] = set()
    waiting = [each for holder in fault.__mro__ for each in vars(holder).values() if _is_own(each)]
    for function in waiting:
        for name in {*_names_in(function.__code__)} - names:
            names.add(name)
            helper = function.__globals__.get(name)
            if getattr(helper, "__module__", None) == function.__module__ and _is_own(helper):
                waiting.append(helper)
            if _is_own(method := getattr(system, name, None)):
                waiting.append(method)
    return frozenset(names)


def _is_own(member: object) -> bool:
    return isinstance(member, FunctionType) and not member.__module__.startswith("labrys.")


def _names_in(code: CodeType) -> Iterator[str]:
    yield from code.co_names
    for inner in code.co_consts:
        if isinstance(inner, CodeType):
            yield from _names_in(inner)
