"""Serves the module paths and names of earlier releases, with a `DeprecationWarning`.

`table` says what moved where, and `_former` has what labrys itself no longer uses. Whatever imports
any package of labrys gets this service; a node, to which only its own package is uploaded, does
without.
"""

import functools
import importlib
import importlib.util
import os
import sys
import warnings
from collections.abc import Callable, Sequence
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

from labrys.moved.table import MODULES, NAMES

_CHANGED = frozenset(name.rpartition(".")[0] for name in NAMES)
"""Modules that are there, but call something otherwise than they did."""
_FORMER = frozenset(os.listdir(os.path.join(os.path.dirname(__file__), "_former")))


class _Moved:
    """Finds modules at their old paths, and old names in modules that are still there.

    It has the methods of `importlib.abc.MetaPathFinder` and `Loader` without being one of them:
    that module imports a dozen others, and every start of a node would wait for them.
    """

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """Return how to load a module that moved, or one of which names moved; else None."""
        new, former = MODULES.get(fullname), _former_of(fullname)
        loader: Any = self
        if new is not None and not new.startswith(f"{fullname}."):
            return ModuleSpec(fullname, loader)
        if new is None and former is None and fullname not in _CHANGED:
            return None
        others = (finder for finder in sys.meta_path if finder is not self)
        found = (finder.find_spec(fullname, path, target) for finder in others)
        spec = next((spec for spec in found if spec is not None), None)
        if spec is None and former is not None:
            return ModuleSpec(fullname, loader)
        if spec is not None and spec.loader is not None:
            loader = spec.loader
            loader.exec_module = _then_serve_names(fullname, loader.exec_module)
        return spec

    def create_module(self, spec: ModuleSpec) -> None:
        """Leave the making of the module to the import system; `exec_module` replaces it."""

    def exec_module(self, module: ModuleType) -> None:
        """Put the module at its new path in the place of the one that was asked for."""
        old = module.__name__
        new = MODULES.get(old) or str(_former_of(old))
        _warn(old, new)
        sys.modules[old] = importlib.import_module(new)


def _former_of(module: str) -> str | None:
    """Return the module in `_former` that has what this one has lost, if there is one."""
    package, _, path = module.partition(".")
    name = path.replace(".", "_")
    return f"{__name__}._former.{name}" if package == "labrys" and f"{name}.py" in _FORMER else None


def _then_serve_names(name: str, run: Callable[[ModuleType], None]) -> Callable[[ModuleType], None]:
    """Return `run`, after which the module `name` also answers to the names that it had before.

    Others may have the same loader: pytest has one for all whose assertions it explains.
    """

    def exec_module(module: ModuleType) -> None:
        run(module)
        if module.__name__ == name:
            vars(module)["__getattr__"] = functools.partial(_moved_name, module.__name__)

    return exec_module


def _moved_name(module: str, name: str) -> Any:
    """Return what a module once called `name`. Raises AttributeError for what it never had."""
    old = f"{module}.{name}"
    new = NAMES.get(old)
    if new is None and module in MODULES and not name.startswith("_") and not _is_module(old):
        new = f"{MODULES[module]}.{name}"  # the module is a package now
    if new is None and not name.startswith("_") and (former := _former_of(module)):
        new = f"{former}.{name}"
    if new is not None:
        home, _, new_name = new.rpartition(".")
        found = getattr(importlib.import_module(home), new_name, None)
        if found is not None:
            _warn(old, new)
            return found
    raise AttributeError(f"module {module!r} has no attribute {name!r}")


def _is_module(name: str) -> bool:
    """Whether Python will find this module next: `from package import module` asks here first."""
    return importlib.util.find_spec(name) is not None


def _warn(old: str, new: str) -> None:
    """Say where something is now, at the line that asked for it."""
    now = "kept only for earlier programs" if new.startswith(__name__) else f"{new} now"
    warnings.warn(f"{old} is {now}", DeprecationWarning, stacklevel=3)


sys.meta_path.insert(0, _Moved())
