"""Finds out what a user's code may do, without running it.

The answers only choose defaults. They go by names, so none of them may be relied on for safety.
"""

import ast
import sys
import sysconfig
from contextlib import suppress
from functools import cache, lru_cache
from pathlib import Path
from types import FunctionType, ModuleType

from labrys.control.systems.user_code.imports import parsed


def reads_attribute(system: type, name: str) -> bool:
    """Whether the files of a system read this attribute of any object, other than to call it."""
    for module in modules_of(system):
        with suppress(OSError):
            if _reads(Path(module.__file__ or "").read_bytes(), name):
                return True
    return False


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


def modules_of(system: type) -> list[ModuleType]:
    """Return the modules of a system's classes, and the user's modules that they have imported."""
    written = (each.__module__ for each in system.__mro__)
    modules = [sys.modules[name] for name in written if _has_file(name)]
    for module in modules:
        for member in [*vars(module).values()]:
            if _is_own(member) and (other := sys.modules[_module_name(member)]) not in modules:
                modules.append(other)
    return modules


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
