"""Turns the results of clients and models into JSON values, so that they can be compared.

The result of a model may also contain wildcards for what it does not know.
"""

import dataclasses
import inspect
import math
from collections.abc import Collection, Iterator, Mapping, Set
from datetime import date, time, timedelta
from enum import Enum
from numbers import Number
from typing import Any, Final
from uuid import UUID

import msgspec

from labrys.checkers.promises.choices import NewId

_SCALARS: Final = frozenset({int, str, bool, type(None)})
_AS_KEY: Final = "<key>"


class _Wildcard:
    """Equal to more than one response."""


class _Any(_Wildcard):
    def __eq__(self, other: object) -> bool:
        return True

    def __hash__(self) -> int:
        return 0

    def __repr__(self) -> str:
        return "ANY"


ANY: Final[Any] = _Any()
"""In a model's result, matches any value. Use it for timestamps, for example."""


class containing(_Wildcard):
    """In a model's result, matches a mapping that has at least these fields."""

    def __init__(self, fields: Mapping[Any, Any] | None = None, /, **more: Any) -> None:
        self._fields = {**(fields or {}), **more}

    def __eq__(self, other: object) -> bool:
        return isinstance(other, dict) and all(
            name in other and value == other[name] for name, value in self._fields.items()
        )

    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        return f"containing({self._fields!r})"


class _InAnyOrder(_Wildcard):
    """Stands for a set, which the service sends as a list."""

    def __init__(self, items: list[Any]) -> None:
        self.items = sorted(items, key=repr)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, list) and self.items == sorted(other, key=repr)

    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        return f"{self.items!r} in any order"


def as_json(value: Any, *, of_model: bool = False) -> Any:
    """Return a copy in the types of JSON. Raises TypeError if there is none."""
    kind = type(value)
    if kind in _SCALARS:
        return value
    if kind is list or kind is tuple:
        return [v if type(v) in _SCALARS else as_json(v, of_model=of_model) for v in value]
    if isinstance(value, Mapping):
        return {_name(name): as_json(each, of_model=of_model) for name, each in value.items()}
    if of_model and isinstance(value, containing):
        return containing(as_json(value._fields, of_model=True))
    if of_model and isinstance(value, _Wildcard | NewId):
        return value
    if isinstance(value, Set):
        items = [as_json(each, of_model=of_model) for each in value]
        return _InAnyOrder(items) if of_model else _sorted(items)
    return as_json(_simpler(value), of_model=of_model) if kind is not float else _finite(value)


def scalars(value: Any, field: Any = None) -> Iterator[tuple[Any, Any]]:
    """Yield each scalar of a result, after the name of the nearest field that contains it."""
    if isinstance(value, containing):
        value = value._fields
    elif isinstance(value, _InAnyOrder):
        value = value.items
    if isinstance(value, dict):
        for name, each in value.items():
            yield _AS_KEY, name
            yield from scalars(each, name)
    elif isinstance(value, list):
        for each in value:
            yield from scalars(each, field)
    elif value is not ANY:
        yield field, value


def known_part(result: Any) -> Any:
    """Return the result of a model as plain JSON, with None for what it does not know."""
    if isinstance(result, containing | _InAnyOrder):
        return known_part(result._fields if isinstance(result, containing) else result.items)
    if isinstance(result, dict):
        return {name: known_part(each) for name, each in result.items()}
    if isinstance(result, list):
        return [known_part(each) for each in result]
    return None if result is ANY or isinstance(result, NewId) else result


def type_of(result: Any) -> type:
    """Return the JSON type of a result; float for every number."""
    kind = type(known_part(result))
    return float if kind in (int, bool) else kind


def is_field_name(field: Any) -> bool:
    """Whether `scalars` yielded the name of a field, which JSON has turned into a string."""
    return bool(field == _AS_KEY)


def unknown_fields(expected: Any, found: Any) -> set[str] | None:
    """Return the fields that only `found` has; None if the two also differ otherwise."""
    if expected == found:
        return set()
    if isinstance(expected, dict | containing) and isinstance(found, dict):
        fields = expected if isinstance(expected, dict) else expected._fields
        if not fields.keys() <= found.keys():
            return None
        extra = found.keys() - fields.keys() if isinstance(expected, dict) else set()
        pairs = [(each, found[name]) for name, each in fields.items()]
    elif isinstance(expected, list) and isinstance(found, list) and len(expected) == len(found):
        extra, pairs = set(), [*zip(expected, found, strict=True)]
    else:
        return set() if isinstance(expected, NewId) else None
    for pair in pairs:
        if (inner := unknown_fields(*pair)) is None:
            return None
        extra |= inner
    return extra


def _name(name: Any) -> Any:
    if isinstance(name, NewId):
        return name
    simple = as_json(name)
    return simple if isinstance(simple, str) else msgspec.json.encode(simple).decode()


def _sorted(items: list[Any]) -> list[Any]:
    try:
        return sorted(items)
    except TypeError:
        return sorted(items, key=repr)


def _finite(number: float) -> float:
    if not math.isfinite(number):
        raise TypeError(f"{number} is not a JSON value")
    return number


def _simpler(value: Any) -> Any:
    """Return what a driver's own type stands for."""
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, Number) and not isinstance(value, complex):
        number: Any = value
        return int(number) if _finite(float(number)).is_integer() else float(number)
    if isinstance(value, str):
        return "".join(value)
    if isinstance(value, bytes | bytearray | memoryview):
        return bytes(value).decode(errors="backslashreplace")
    if isinstance(value, date | time | timedelta | UUID | msgspec.Struct):
        return msgspec.to_builtins(value)
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if hasattr(type(value), "model_dump"):
        return value.model_dump()
    if isinstance(value, Collection) or hasattr(type(value), "keys"):
        return list(value)
    if inspect.isawaitable(value):
        raise TypeError("the value is an awaitable; an `await` is missing")
    raise TypeError(f"an object of the type {type(value).__name__} is not a JSON value")
