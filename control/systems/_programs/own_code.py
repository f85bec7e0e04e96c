"""Finds out what a user's code may do, without running it.

The answers only choose defaults. They go by names, so none of them may be relied on for safety.
"""

import ast
import sys
import sysconfig
from collections.abc import Iterator
from contextlib import suppress
from functools import cache, lru_cache
from pathlib import Path
from types import CodeType, FunctionType, ModuleType

from labrys.control.systems._programs.imports import parsed


def reads_attribute(system: type, name: str) -> bool:
    """Whether the files of a system read this attribute of any object, other than to call it."""
    for module in _modules_of(system):
        with suppress(OSError):
            if _reads(Path(module.__file__ or "").read_bytes(), name):
                return True
    return False


def names_used_by(fault: type, system: type) -> frozenset[str]:
    """Return the names in the methods of a fault, and in the user's code that they may call."""
    holders: list[object] = [system]
    waiting, names = [*_functions_of(fault)], set[str]()
    for function in waiting:
        used = {*_names_in(function.__code__)}
        names |= used
        found = [function.__globals__.get(name) for name in used]
        holders += (each for each in found if isinstance(each, ModuleType | type) and _is_own(each))
        found += (getattr(holder, name, None) for holder in holders for name in used)
        for each in (getattr(each, "__func__", each) for each in found):
            if isinstance(each, FunctionType) and _is_own(each) and each not in waiting:
                waiting.append(each)
    return frozenset(names)


@lru_cache(maxsize=1024)
def _reads(source: bytes, name: str) -> bool:
    tree = parsed(source)
    called = {node.func for node in ast.walk(tree) if isinstance(node, ast.Call)}
    for node in ast.walk(tree):
        match node:
            case ast.Attribute(attr=found, ctx=ast.Load()) if found == name and node not in called:
                return True
            case ast.Constant(value=found) if found == name:  # for `getattr` or `vars`
                return True
    return False


def _modules_of(system: type) -> list[ModuleType]:
    """Return the modules of a system's classes, and the user's modules that they have imported."""
    written = (each.__module__ for each in system.__mro__)
    modules = [sys.modules[name] for name in written if _has_file(name)]
    for module in modules:
        for member in [*vars(module).values()]:
            if _is_own(member) and (other := sys.modules[_module_name(member)]) not in modules:
                modules.append(other)
    return modules


def _functions_of(cls: type) -> Iterator[FunctionType]:
    for holder in cls.__mro__:
        for member in vars(holder).values() if _has_file(holder.__module__) else ():
            if isinstance(function := getattr(member, "__func__", member), FunctionType):
                yield function


def _is_own(member: object) -> bool:
    """Whether this is a module, class or function of the user, and not of an installed package."""
    name = _module_name(member)
    return _has_file(name) and not str(sys.modules[name].__file__).startswith(_installed())


@cache
def _installed() -> tuple[str, ...]:
    return tuple(sysconfig.get_path(each) for each in ("stdlib", "purelib", "platlib"))


def _module_name(member: object) -> str:
    if isinstance(member, ModuleType):
        return member.__name__
    return member.__module__ if isinstance(member, type | FunctionType) else ""


def _has_file(module: str) -> bool:
    """Whether a module is loaded from a file that is not part of labrys."""
    has_file = getattr(sys.modules.get(module), "__file__", None)
    return bool(has_file) and module.partition(".")[0] != "labrys"


def _names_in(code: CodeType) -> Iterator[str]:
    yield from code.co_names
    for inner in code.co_consts:
        if isinstance(inner, CodeType):
            yield from _names_in(inner)
