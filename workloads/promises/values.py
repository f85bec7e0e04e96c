"""The values that a mark gives to the parameters of its method."""

import inspect
import random
from collections.abc import Callable, Sequence, Set
from enum import Enum
from typing import Any

import msgspec

from labrys.checkers.promises.promise import PromiseError, shown
from labrys.checkers.promises.results import as_json
from labrys.workloads.promises.examples import Examples, is_strategy


class unique:
    """Supplies a different value to each call: a number, or a string as in `unique("user{}")`."""

    def __init__(self, pattern: str | None = None) -> None:
        try:
            is_valid = pattern is None or pattern.format(1) != pattern.format(2)
        except (AttributeError, LookupError, ValueError):
            is_valid = False
        if not is_valid:
            raise PromiseError(
                f'unique({pattern!r}): give a string with one {{}}, as in "user{{}}"'
            )
        self._pattern = pattern

    def _value(self, number: int) -> int | str:
        return number if self._pattern is None else self._pattern.format(number)


class result_of:
    """Supplies the result of an earlier call of `method` on the same object, or one `field` of
    it.
    """

    def __init__(self, method: Callable[..., Any] | str, field: str | int | None = None) -> None:
        name = method if isinstance(method, str) else getattr(method, "__name__", None)
        if name is None or not isinstance(field, str | int | None):
            raise PromiseError('give a method and optionally a field, as in result_of(place, "id")')
        self._method: str = name
        self._field = field

    def _value(self, result: Any) -> Any:
        """Return the argument that a result yields; None if it yields none."""
        if self._field is None:
            return result
        try:
            return None if isinstance(result, str) else result[self._field]
        except (LookupError, TypeError):
            return None


class other_key:
    """Supplies the `key` of another existing object, such as the target of a transfer."""


Drawn = Sequence[Any] | unique | Callable[[random.Random], Any]
Values = Drawn | result_of | other_key


def checked(name: str, values: Any) -> Values:
    """Return the values of a parameter. Raises PromiseError if they cannot be drawn or stored."""
    if isinstance(values, unique | result_of | other_key):
        return values
    if values is other_key:
        return other_key()
    if is_strategy(values):
        values = Examples(name, values, _assert_storable)
    if isinstance(values, Set):
        values = sorted(values, key=repr)
    is_list = isinstance(values, Sequence) and not isinstance(values, str | bytes) and values
    if not is_list and (inspect.isclass(values) or not callable(values)):
        raise PromiseError(
            f"{name}={shown(values)}: give a list or a range that is not empty, unique(), "
            "result_of(), other_key(), a Hypothesis strategy, or a function that takes a "
            "random.Random"
        )
    try:
        samples = [draw(values, random.Random(0), 1) for _ in range(2)]
        for each in values if isinstance(values, list | tuple) else samples:
            _assert_plain(each)
    except TypeError as error:
        raise PromiseError(
            f"{name}: {error}; values must be JSON, and a function must take a random.Random"
        ) from None
    if samples[0] != samples[1]:
        raise PromiseError(
            f"{name}: the function must draw only from the random.Random that it is given, or runs "
            "cannot be reproduced; for values that never repeat, use unique()"
        )
    valid: Drawn = values
    return valid


def draw(values: Drawn, rng: random.Random, number: int) -> Any:
    """Return one of the values. `number` is different for each call of a run."""
    if isinstance(values, unique):
        return values._value(number)
    return values(rng) if callable(values) else rng.choice(values)


def _assert_storable(value: Any) -> None:
    """A strategy can also give text that has no UTF-8."""
    _assert_plain(value)
    try:
        msgspec.json.encode(value)
    except (UnicodeError, OverflowError):
        raise TypeError(f"{value!a} cannot be stored") from None


def _assert_plain(value: Any) -> None:
    """The method gets what the history stores, so no value may turn into another type."""
    stored = as_json(value)
    if isinstance(value, list | tuple):
        for each in value:
            _assert_plain(each)
    elif isinstance(value, dict) and all(isinstance(name, str) for name in value):
        _assert_plain([*value.values()])
    elif isinstance(value, Enum) or type(stored) is not type(value) or isinstance(value, dict):
        raise TypeError(f"{shown(value)} would reach the method as {shown(stored)}")
