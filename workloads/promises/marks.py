"""The decorators that mark the methods of a client.

A mark is an attribute of the function, so the method stays as it is, and other methods can call it.
The keywords of a mark are only ever parameters of the method, never options.
"""

import difflib
import inspect
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final, NamedTuple, Protocol, TypeVar, overload

from labrys.checkers.promises.promise import KEY, Kind, Method, PromiseError, place_of
from labrys.workloads.promises.values import Values, checked, other_key, result_of

_F = TypeVar("_F", bound=Callable[..., Any])
_ATTRIBUTE: Final = "_labrys_mark"


class Mark(NamedTuple):
    """A marked method, and the values of its parameters."""

    method: Method
    function: Callable[..., Any]
    values: Mapping[str, Values]

    def results(self) -> dict[str, result_of]:
        """Return the parameters that take the results of earlier calls."""
        return {name: each for name, each in self.values.items() if isinstance(each, result_of)}


class Decorator(Protocol):
    """Is used bare, or with the values of each parameter: `@operation(amount=[30, 60])`."""

    @overload
    def __call__(self, function: _F, /) -> _F: ...
    @overload
    def __call__(self, /, **values: Any) -> Callable[[_F], _F]: ...


def _decorator(kind: Kind, text: str) -> Decorator:
    def decorator(*function: Any, **values: Any) -> Any:
        if not function:
            return lambda function: _marked(function, kind, values)
        return _marked(function[0] if len(function) == 1 and not values else None, kind, {})

    decorator.__name__ = decorator.__qualname__ = kind.value
    decorator.__doc__ = text
    return decorator


creates: Final = _decorator(
    Kind.CREATES, "Mark the method that creates an object. Without `key` it returns the new id."
)
operation: Final = _decorator(Kind.OPERATION, "Mark a method that may change its object.")
query: Final = _decorator(
    Kind.QUERY, "Mark a method that changes nothing and returns what it read."
)
invariant: Final = _decorator(Kind.INVARIANT, "Mark a method whose assertions must always hold.")
eventually: Final = _decorator(
    Kind.EVENTUALLY, "Mark a method whose assertions must eventually hold after the last fault."
)


def marks_of(client: type) -> dict[str, Mark]:
    """Return the marks of a class by name. A method that overrides another keeps its mark."""
    found: dict[str, Mark] = {}
    for base in reversed(client.__mro__):
        for name, member in vars(base).items():
            function = getattr(member, "__func__", getattr(member, "fget", member))
            mark = getattr(function, "__dict__", {}).get(_ATTRIBUTE)
            if mark is not None and name == mark.method.name:
                found[name] = mark
    return found


def of_kind(marks: Mapping[str, Mark], *kinds: Kind) -> list[Mark]:
    """Return the marks of these kinds, in the order of their definition."""
    return [mark for mark in marks.values() if mark.method.kind in kinds]


def is_optional(parameter: inspect.Parameter) -> bool:
    """Whether a call may leave the parameter out."""
    is_rest = parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD)
    return is_rest or parameter.default is not parameter.empty


def did_you_mean(name: str, known: Iterable[str]) -> str:
    """Return ` (did you mean X?)`, or nothing if no known name is similar."""
    close = difflib.get_close_matches(name, list(known), n=1)
    return f" (did you mean `{close[0]}`?)" if close else ""


def _marked(function: Any, kind: Kind, values: Mapping[str, Any]) -> Any:
    if not inspect.isfunction(function):
        raise PromiseError(
            f"@{kind} must decorate an ordinary method, and takes the values for each parameter as "
            f"keyword arguments, as in @{kind}(amount=[30, 60])"
        )
    name, original = function.__name__, inspect.unwrap(function)
    try:
        if _ATTRIBUTE in vars(function):
            raise PromiseError(
                "has two labrys decorators, but only one is allowed; put the other on a second "
                "method that calls this one"
            )
        if inspect.isgeneratorfunction(original) or inspect.isasyncgenfunction(original):
            raise PromiseError("must return its result, and not yield it")
        parameters = _parameters(function, kind, values)
        drawn = {each: checked(each, its) for each, its in values.items()}
        others = tuple(each for each, its in drawn.items() if isinstance(its, other_key))
        if others and kind is not Kind.OPERATION:
            raise PromiseError(f"{others[0]}: only an @operation can take other_key()")
    except PromiseError as error:
        raise PromiseError(f"{name}: {error}") from None
    sources = tuple(each._method for each in drawn.values() if isinstance(each, result_of))
    method = Method(name, kind, place_of(original), KEY in parameters, (*drawn,), sources, others)
    vars(function)[_ATTRIBUTE] = Mark(method, original, drawn)
    return function


def _parameters(function: Any, kind: Kind, values: Mapping[str, Any]) -> list[str]:
    """Return the parameters after `self`. Raises PromiseError unless `values` fit them."""
    listed = list(inspect.signature(function).parameters.values())
    if not listed or listed[0].name in (KEY, *values):
        raise PromiseError("its first parameter has to be `self`")
    names = [each.name for each in listed[1:]]
    for name in values:
        if name == KEY:
            raise PromiseError(
                "labrys chooses the value of `key`; to pass your own values, use another parameter"
            )
        if name not in names:
            raise PromiseError(f"has no parameter `{name}`{did_you_mean(name, names)}")
    for each in listed[1:]:
        if each.kind is each.POSITIONAL_ONLY:
            raise PromiseError(f"`{each.name}` is passed by name, so remove the `/`")
        if each.name not in (KEY, *values) and not is_optional(each):
            raise PromiseError(
                f"`{each.name}` has no values: write @{kind}({each.name}=[...]), or call it `key` "
                "if it names the object"
            )
    return names
