"""Lets a user's subclass keep a name that its base class gained after the first release.

A system class for an earlier release may have its own `probes`, or keep something in
`self._starts`. labrys now uses both names. When such a class is defined, the name gets two
meanings: the user's code finds its own member, and the code of labrys finds what the class would
have inherited without it. A class without such a name is not changed, and pays nothing.

A private name is always the user's own. A public one is meant for labrys if it has the shape of the
inherited member: the same kind of method or a static method, with the same arguments, or a value of
the declared type.
"""

import functools
import re
import sys
from collections.abc import Collection, Iterator, Mapping
from types import CodeType, FunctionType, MemberDescriptorType
from typing import Any, ClassVar, Final, get_args, get_origin

from labrys.moved._renamed import Adapter, with_subclasses

_MISSING: Final[Any] = object()


def gained_since(first_names: str, *, read_by: str = "labrys.") -> Adapter:
    """Return the adapter of a base class that had only these names in the first release.

    `read_by` is the prefix of the modules that mean the members of the base class by the others.
    """

    def adapt(base: type) -> Any:
        guard = _Guard(base, frozenset(first_names.split()), read_by)
        _GUARDS.append(guard)
        return with_subclasses(guard.inspect)(base)

    return adapt


def set_apart(cls: type, name: str) -> None:
    """Treat a member as the user's own although it has the shape of the inherited one."""
    guard = next(each for each in _GUARDS if issubclass(cls, each.base) and name in each.gained)
    holder = next(each for each in cls.__mro__ if name in vars(each))
    guard.split(holder, name, own=vars(holder)[name])


def is_used(cls: type, name: str) -> bool:
    """Whether the methods that the user wrote for a class mention a name."""
    written = (each for each in cls.__mro__ if not _is_ours(each))
    return any(name in code.co_names for each in written for code in _codes(each))


def unused(cls: type) -> Iterator[tuple[type, str]]:
    """Yield the public members that were set apart and that no method uses, with their classes.

    They may be meant for labrys, and have a mistake.
    """
    for holder in cls.__mro__:
        for name, member in vars(holder).items():
            is_apart = isinstance(member, _TwoMeanings) and member.own is not member.shared
            if is_apart and not (name[0] == "_" or member.own is _MISSING or is_used(cls, name)):
                yield holder, name


def holder_of_own(cls: type, name: str) -> type | None:
    """Return the class whose attribute of this name labrys ignores, if there is such a class."""
    holder = next(each for each in cls.__mro__ if name in vars(each))
    member = vars(holder)[name]
    is_apart = isinstance(member, _TwoMeanings) and member.own not in (member.shared, _MISSING)
    return holder if is_apart and not hasattr(member.own, "__get__") else None


def is_computed_setting(holder: type, name: str) -> bool:
    """Whether an unused member is a property in the place of a class attribute of labrys.

    labrys sees its value on an instance, but the inherited value on the class.
    """
    is_setting = any(guard.declares(name) for guard in _GUARDS)
    return is_setting and isinstance(vars(holder)[name].own, property | functools.cached_property)


class _Guard:
    """Finds the names that a base class has gained in its subclasses."""

    def __init__(self, base: type, first_names: frozenset[str], read_by: str) -> None:
        self.base = base
        self.read_by = read_by
        self._first_names = first_names
        self._split: set[str] = set()

    @functools.cached_property
    def gained(self) -> frozenset[str]:
        """The members and instance attributes that the first release did not have."""
        names = {*vars(self.base), *_assigned(self.base)} - self._first_names
        for guard in _GUARDS:
            if guard.base in self.base.__mro__[1:]:
                names -= {*dir(guard.base)}
        return frozenset(name for name in names if not name.startswith(("__", "_abc_")))

    def inspect(self, cls: type) -> None:
        """Give two meanings to the names that a new subclass and its mixins use for themselves."""
        mixins = (each for each in cls.__mro__ if not issubclass(each, self.base))
        for holder in (each for each in (cls, *mixins) if not _is_ours(each)):
            members = {name: vars(holder)[name] for name in self.gained & vars(holder).keys()}
            for name, member in members.items():
                if not (isinstance(member, _TwoMeanings) or self._is_hook(cls, name, member)):
                    self.split(holder, name, own=member)
            for name in self.gained.intersection(_assigned(holder, among=self.gained)):
                if name not in members:
                    self.split(holder, name)
        for name in [*self._split]:  # A member that comes earlier in the MRO must not hide them.
            found = [vars(each)[name] for each in cls.__mro__ if name in vars(each)]
            is_split = [isinstance(each, _TwoMeanings) for each in found]
            if any(is_split) and not is_split[0]:
                shared = vars(cls).get(name, _MISSING)
                self.split(cls, name, own=_MISSING if _is_ours(cls) else shared, shared=shared)

    def split(self, holder: type, name: str, own: Any = _MISSING, shared: Any = _MISSING) -> None:
        """Replace a member of a class by one with two meanings."""
        self._split.add(name)
        setattr(holder, name, _TwoMeanings(self, holder, name, own, shared))

    def declares(self, name: str) -> bool:
        """Whether the base class has a public attribute of this name, with a type."""
        return name[0] != "_" and name in self.base.__annotations__

    def fits(self, name: str, value: Any) -> bool:
        """Whether a value has the type that the base class declares for a public name."""
        import msgspec

        if not self.declares(name):
            return False
        declared = self.base.__annotations__[name]
        origin: object = get_origin(declared)
        if origin is ClassVar:
            (declared,) = get_args(declared)
        try:
            msgspec.convert(_plain(value, declared), declared)
        except (msgspec.ValidationError, TypeError):
            return False
        return True

    def _is_hook(self, cls: type, name: str, member: Any) -> bool:
        """Whether a member is meant for labrys. If it has a mistake, labrys will report that."""
        if name[0] == "_":
            return False
        if type(member).__name__ == "Role" or hasattr(member, "_hooks"):  # or marked by a role
            return True
        if name == "client_command" and getattr(cls, "client", None) is vars(self.base)["client"]:
            return True  # Every earlier system had a `client`.
        meant = vars(self.base).get(name)
        if isinstance(meant, MemberDescriptorType):  # a field of a Struct that holds a function
            return isinstance(member, FunctionType) and _takes_field(member, self.base, name)
        if isinstance(member, staticmethod) and isinstance(meant, FunctionType | classmethod):
            function: Any = meant.__func__ if isinstance(meant, classmethod) else meant
            return _takes(member.__func__, functools.partial(function, None))
        if isinstance(meant, FunctionType):
            return isinstance(member, FunctionType) and _takes(member, meant)
        if isinstance(meant, classmethod):
            if name == "events" and isinstance(member, FunctionType) and not is_used(cls, name):
                # It lacks @classmethod, and to pass over it would hide the violations in the logs.
                return member.__code__.co_varnames[1:2] == ("line",)
            return isinstance(member, classmethod) and _takes(member.__func__, meant.__func__)
        lacks_brackets = self.fits(name, [member]) and not is_used(cls, name)
        return self.fits(name, member) or lacks_brackets


class _TwoMeanings:
    """A member that is `own` for the user's code, and `shared` or inherited for labrys."""

    def __init__(self, guard: _Guard, holder: type, name: str, own: Any, shared: Any) -> None:
        self.own, self.shared = own, shared
        self._guard, self._holder, self._name = guard, holder, name
        self._own_key = f"own {name}"
        """Where an instance keeps the user's value."""
        if isinstance(own, functools.cached_property):
            own.attrname = self._own_key

    def __get__(self, instance: Any, cls: type) -> Any:
        stored = getattr(instance, "__dict__", {})
        if not self._is_for_labrys():
            if self._own_key in stored:
                return stored[self._own_key]
            if (own := self._own_member(cls)) is not _MISSING:
                return _bound(own, instance, cls)
            if self._name[0] == "_":
                raise AttributeError(f"{cls.__name__!r} object has no attribute {self._name!r}")
        if self._name in stored:
            return stored[self._name]
        if instance is not None and self._guard.declares(self._name):
            own = self._own_member(cls)  # A property is a hook if its value has the right type.
            is_computed = isinstance(own, property | functools.cached_property)
            if is_computed and self._guard.fits(self._name, value := _bound(own, instance, cls)):
                return value
        for member in self._members(cls):
            if (
                shared := member.shared if type(member) is _TwoMeanings else member
            ) is not _MISSING:
                return _bound(shared, instance, cls)
        raise AttributeError(f"{cls.__name__!r} object has no attribute {self._name!r}")

    def __set__(self, instance: Any, value: Any) -> None:
        stored, own = vars(instance), self._own_member(type(instance))
        if self._is_for_labrys():
            stored[self._name] = value
        elif hasattr(own, "__set__"):
            own.__set__(instance, value)
        elif (own is _MISSING or own is self.shared) and self._sets_hook(stored, value):
            stored[self._name] = value
        else:
            stored[self._own_key] = value

    def __delete__(self, instance: Any) -> None:
        stored = vars(instance)
        key = self._own_key if self._own_key in stored else self._name
        if stored.pop(key, _MISSING) is _MISSING:
            raise AttributeError(self._name)

    def _is_for_labrys(self) -> bool:
        """Whether the code that reads or sets the member is a module of labrys."""
        return str(sys._getframe(2).f_globals.get("__name__")).startswith(self._guard.read_by)

    def _sets_hook(self, stored: dict[str, Any], value: Any) -> bool:
        if self._name[0] == "_" or self._own_key in stored:
            return False
        is_alike = self._name in stored and type(stored[self._name]) is type(value)
        return is_alike or self._guard.fits(self._name, value)

    def _members(self, cls: type) -> list[Any]:
        """Return the members of this name from the holder on, so that `super()` works."""
        classes = cls.__mro__[cls.__mro__.index(self._holder) :]
        return [vars(each)[self._name] for each in classes if self._name in vars(each)]

    def _own_member(self, cls: type) -> Any:
        found = (each.own for each in self._members(cls) if type(each) is _TwoMeanings)
        return next((own for own in found if own is not _MISSING), _MISSING)


_GUARDS: Final[list[_Guard]] = []


def _is_ours(cls: type) -> bool:
    return cls is object or cls.__module__.startswith("labrys.")


def _plain(value: Any, declared: Any) -> Any:
    """Return a value in the form of its declared type, if labrys also accepts it as it is."""
    if declared is bool and value in (0, 1):
        return bool(value)
    if isinstance(value, Collection) and not isinstance(value, str | bytes | Mapping):
        return [each.pattern if isinstance(each, re.Pattern) else each for each in value]
    return value


def _bound(member: Any, instance: Any, cls: type) -> Any:
    return member.__get__(instance, cls) if hasattr(type(member), "__get__") else member


def _takes(found: Any, meant: Any, *more: None) -> bool:
    """Whether a function can be called like `meant`, with `more` arguments in front."""
    import inspect

    parameters = inspect.signature(meant).parameters.values()
    named = {each.name: None for each in parameters if each.kind is each.KEYWORD_ONLY}
    try:
        inspect.signature(found).bind(*more, *[None] * (len(parameters) - len(named)), **named)
    except TypeError:
        return False
    return True


def _takes_field(method: Any, struct: Any, name: str) -> bool:
    from_end = struct.__struct_fields__.index(name) - len(struct.__struct_fields__)
    return _takes(method, struct.__struct_defaults__[from_end], None)


def _codes(cls: type) -> Iterator[CodeType]:
    """Yield the code of the methods of a class, and of the functions inside them."""
    waiting = [*vars(cls).values()]
    for each in waiting:
        if isinstance(each, CodeType):
            yield each
            waiting += (inner for inner in each.co_consts if isinstance(inner, CodeType))
        elif isinstance(each, FunctionType):
            waiting += (each.__code__, getattr(each, "__wrapped__", None))
        elif isinstance(each, classmethod | staticmethod):
            waiting.append(each.__func__)
        elif isinstance(each, property):
            waiting += (each.fget, each.fset)
        elif isinstance(each, functools.cached_property):
            waiting.append(each.func)
        elif isinstance(each, _TwoMeanings):
            waiting += (each.own, each.shared)


def _assigned(cls: type, among: frozenset[str] | None = None) -> set[str]:
    """Return the attributes that the methods of a class assign; by default only `__init__`."""
    import dis

    codes = (
        code
        for code in _codes(cls)
        if (code.co_name == "__init__" if among is None else not among.isdisjoint(code.co_names))
    )
    steps = (step for code in codes for step in dis.get_instructions(code))
    return {step.argval for step in steps if step.opname == "STORE_ATTR"}
