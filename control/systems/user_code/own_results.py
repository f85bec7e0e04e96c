"""What the methods of a system file return, checked when they do.

A health check that returns True, or a command in one string, would else show half a minute later as
a cluster that never gets healthy.
"""

import functools
import inspect
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Final, NamedTuple

from labrys.control.errors import UsageError
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.user_code import hanging


class _Result(NamedTuple):
    fits: Callable[[Any], bool]
    told: str


def is_words(value: object) -> bool:
    """Whether it is a collection of strings, and not one string."""
    return (
        isinstance(value, Collection)
        and not isinstance(value, str | bytes | Mapping)
        and all(isinstance(word, str) for word in value)
    )


def _is_names(value: object) -> bool:
    """The same in an order that means something."""
    return isinstance(value, Sequence) and is_words(value)


def _is_command(value: Any) -> bool:
    """Words may be numbers or paths, which are written out."""
    is_list = isinstance(value, Sequence) and not isinstance(value, str | bytes)
    return is_list and bool(value) and None not in value


_RESULTS: Final[Mapping[str, _Result]] = {
    "command": _Result(_is_command, "a list of strings, such as ['./db', '--port', '8000']"),
    "first_start": _Result(_is_command, "a list of strings, such as ['./db', '--init']"),
    "client_command": _Result(_is_command, "a list of strings, such as ['./client', '--quiet']"),
    "health": _Result(
        lambda value: value is None or isinstance(value, str),
        "None if the node is healthy, else a string that says what is wrong",
    ),
    "leaders": _Result(_is_names, "the names of nodes, such as ('n1',)"),
    "members": _Result(
        lambda value: value is None or _is_names(value), "the names of nodes, or None"
    ),
    "releases": _Result(_is_names, "a list of versions, the oldest first, such as ['1.9', '1.10']"),
    "data_dir": _Result(lambda value: isinstance(value, str), "the path of a folder as a string"),
}


def check_results(system: type[ProcessSystem], place: Callable[[str], str]) -> None:
    """Let the methods of a class raise UsageError for a result that labrys cannot use.

    Those that ask the nodes also get a time limit.

    `place` says in which file and line a method stands.
    """
    for name, wanted in _RESULTS.items():
        if name == "client_command" and not system._has_client_command():
            continue
        method = vars(system).get(name)
        who = f"{place(name)}: {name}"
        if isinstance(method, classmethod | staticmethod):
            setattr(system, name, type(method)(_checked(method.__func__, wanted, who)))
        elif callable(method):
            setattr(system, name, _checked(method, wanted, who))
    for name in hanging.METHODS:
        if inspect.isfunction(method := vars(system).get(name)):
            setattr(system, name, _limited(name, method))
    judges = system.checkers()
    if not isinstance(judges, Collection) or not all(hasattr(judge, "check") for judge in judges):
        raise UsageError(
            f"{place('checkers')}: checkers must return a tuple of checkers, not {judges!r:.100}"
        )


def _checked(method: Callable[..., Any], wanted: _Result, who: str) -> Callable[..., Any]:
    @functools.wraps(method)
    def call(*args: Any, **named: Any) -> Any:
        result = method(*args, **named)
        if not wanted.fits(result):
            raise UsageError(f"{who} must return {wanted.told}, not {result!r:.100}")
        return result

    return call


def _limited(name: str, method: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(method)
    def call(system: ProcessSystem, *args: Any, **named: Any) -> Any:
        whole = functools.partial(method, system, *args, **named)
        if system._is_in_simulation:
            return whole()
        return hanging.call_within(hanging.limit_s(name, system.healthy_within_s), name, whole)

    return call
