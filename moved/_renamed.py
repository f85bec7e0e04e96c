"""Adapters that give a class the old name of an attribute, a method or an argument."""

import functools
import warnings
from collections.abc import Callable
from itertools import pairwise
from typing import Any

Adapter = Callable[[Any], Any]
"""Is applied to a class or function like a decorator."""


def attribute(old: str, new: str) -> Adapter:
    """Let `old` read and set the attribute `new`."""

    def read(self: Any) -> Any:
        warn(f"{type(self).__name__}.{old}", new)
        return getattr(self, new)

    def write(self: Any, value: Any) -> None:
        warn(f"{type(self).__name__}.{old}", new)
        setattr(self, new, value)

    def adapt(cls: type) -> type:
        setattr(cls, old, property(read, write))
        return cls

    return adapt


def method(old: str, new: str, **keywords: str) -> Adapter:
    """Let a method be called and overridden as `old`; `keywords` maps old arguments to new ones.

    Each class that has one of the names gets the other, so `super()` works with both, and a call
    of `new` costs what it did.
    """

    def adapt(cls: type) -> None:
        nearest: Any = next(
            (each for each in map(vars, cls.__mro__) if old in each or new in each), {}
        )

        def by_old_name(self: Any, /, *args: Any, **named: Any) -> Any:
            warn(f"{cls.__name__}.{old}", new)
            named = {keywords.get(name, name): value for name, value in named.items()}
            return getattr(cls, new)(self, *args, **named)

        if new in nearest and old not in nearest:
            setattr(cls, old, by_old_name)
        elif new not in nearest and _is_override(nearest.get(old), new):
            setattr(cls, new, nearest[old])

    return with_subclasses(adapt)


def argument(name: str, old: str, new: str) -> Adapter:
    """Let the method `name` take its argument `new` as `old`. It is wrapped: not for hot paths."""

    def adapt(cls: type) -> None:
        function = vars(cls).get(name)
        if function is None or new not in arguments_of(function):
            return

        @functools.wraps(function)
        def with_either(*args: Any, **named: Any) -> Any:
            if old in named and new not in named:
                warn(f"the argument {old} of {cls.__name__}.{name}", new)
                named[new] = named.pop(old)
            return function(*args, **named)

        del with_either.__wrapped__  # or `create_autospec` would refuse the old name
        setattr(cls, name, with_either)

    return with_subclasses(adapt)


def with_subclasses(change: Callable[[Any], None]) -> Adapter:
    """Return an adapter that changes a class and all its subclasses, also later ones."""

    def adapt(base: Any) -> Any:
        before = vars(base).get("__init_subclass__")

        def init_subclass(cls: Any, /, **named: Any) -> None:
            (before.__get__(None, cls) if before else super(base, cls).__init_subclass__)(**named)
            change(cls)

        base.__init_subclass__ = classmethod(init_subclass)
        classes = [base]
        for cls in classes:
            change(cls)
            classes += cls.__subclasses__()
        return base

    return adapt


def arguments_of(function: Any) -> tuple[str, ...]:
    """Return the names of the arguments, without `inspect`: a node would wait for its import."""
    code = getattr(function, "__code__", None)
    return code.co_varnames[: code.co_argcount] if code else ()


def warn(old: str, new: str) -> None:
    """Name what replaces `old`, at the line that called the caller."""
    warnings.warn(f"{old} is {new} now", DeprecationWarning, stacklevel=3)


def _is_override(function: Any, new: str) -> bool:
    """Whether a function with the old name replaces `new`; a later helper would call `self.new`."""
    if not hasattr(function, "__code__"):
        return False
    import dis

    steps = (step.argval for step in dis.get_instructions(function))
    names = (name[-1] if name and isinstance(name, tuple) else name for name in steps)
    return ("self", new) not in pairwise(names)
