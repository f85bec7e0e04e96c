"""Serves the module paths, names and members of earlier releases, with a `DeprecationWarning`.

`table` says what moved where, `_members` what changed inside classes, and `_former` has what labrys
itself no longer uses. Whatever imports any package of labrys gets this service; a node, to which
only its own package is uploaded, does without.
"""

import importlib
import importlib.util
import os
import sys
import warnings
from collections.abc import Callable, Sequence
from importlib.machinery import ModuleSpec
from types import CodeType, ModuleType
from typing import Any

from labrys.moved import _members
from labrys.moved.table import MODULES, NAMES

_CHANGED = frozenset(name.rpartition(".")[0] for name in NAMES)
"""Modules that are there, but call something otherwise than they did."""
_FORMER = frozenset(os.listdir(os.path.join(os.path.dirname(__file__), "_former")))
_replaced: dict[tuple[ModuleType, str], list[Any]] = {}
"""What old names held before they were set: `mock` and pytest undo such a patch with `del`."""


class _Moved:
    """Finds modules at their old paths, and old names in modules that are still there.

    It has the methods of `importlib.abc.MetaPathFinder` and `Loader` without being one of them:
    that module imports a dozen others, and every start of a node would wait for them.
    """

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """Return how to load a module that moved, or one of which names moved; else None."""
        loader: Any = self
        if fullname in MODULES and not _inner_module(fullname):
            return ModuleSpec(fullname, loader)
        if not _has_old_names(fullname) and fullname not in _members.ADAPTERS:
            return None
        others = (finder for finder in sys.meta_path if finder is not self)
        found = (finder.find_spec(fullname, path, target) for finder in others)
        spec = next((spec for spec in found if spec is not None), None)
        if spec is None and _former_of(fullname):
            return ModuleSpec(fullname, loader)
        if spec is not None and spec.loader is not None:
            loader = spec.loader
            loader.exec_module = _then_serve_names(loader.exec_module)
        return spec

    def create_module(self, spec: ModuleSpec) -> None:
        """Leave the making of the module to the import system; `exec_module` replaces it."""

    def exec_module(self, module: ModuleType) -> None:
        """Put the module at its new path in the place of the one that was asked for."""
        old = module.__name__
        new = self._new_path(old)
        _warn(old, new)
        sys.modules[old] = importlib.import_module(new)
        _members.adapt(old, sys.modules[old])

    def get_code(self, fullname: str) -> CodeType:
        """Return what `python -m` runs for an old path."""
        run = f"run_module({self._new_path(fullname)!r}, run_name=__name__, alter_sys=True)"
        return compile(f"import runpy; runpy.{run}", fullname, "exec")

    def _new_path(self, old: str) -> str:
        """Return where a module is, however often it moved."""
        new = MODULES.get(old) or str(_former_of(old))
        loader = getattr(importlib.util.find_spec(new), "loader", None)
        return self._new_path(new) if loader is self else new


class _WithOldNames(ModuleType):
    """A module whose old names are read and patched where they are now."""

    def __getattr__(self, name: str) -> Any:
        if name == "__all__":
            return _star_names(self)
        home, new = _place(self, name)
        if (home, new) == (self, name):
            raise AttributeError(f"module {self.__name__!r} has no attribute {name!r}")
        value = getattr(home, new)
        _warn(f"{self.__name__}.{name}", f"{home.__name__}.{new}")
        return value

    def __setattr__(self, name: str, value: Any) -> None:
        place = _place(self, name)
        if place != (self, name):
            _replaced.setdefault((self, name), []).append(getattr(*place))
        ModuleType.__setattr__(*place, value)

    def __delattr__(self, name: str) -> None:
        if earlier := _replaced.get((self, name)):
            ModuleType.__setattr__(*_place(self, name), earlier.pop())
        else:
            super().__delattr__(name)

    def __reduce__(self) -> tuple[Any, ...]:
        return importlib.import_module, (self.__name__,)  # Dask can send only plain modules


def _has_old_names(module: str) -> bool:
    return module in _CHANGED or bool(_heirs(module))


def _heirs(module: str) -> list[str]:
    """Return the modules that have names of this one, unchanged."""
    return [heir for heir in (_inner_module(module), _former_of(module)) if heir]


def _inner_module(package: str) -> str | None:
    """Return the module that had the path of this package, if there is one."""
    new = MODULES.get(package, "")
    return new if new.startswith(f"{package}.") else None


def _former_of(module: str) -> str | None:
    """Return the module in `_former` that has what this one has lost, if there is one."""
    package, _, path = module.partition(".")
    name = path.replace(".", "_")
    return f"{__name__}._former.{name}" if package == "labrys" and f"{name}.py" in _FORMER else None


def _then_serve_names(run: Callable[[ModuleType], None]) -> Callable[[ModuleType], None]:
    """Return `run`, after which a module also has the names and members that it had before.

    Many may have the same loader: pytest has one for all whose assertions it explains.
    """

    def exec_module(module: ModuleType) -> None:
        run(module)
        _members.adapt(module.__name__, module)
        if _has_old_names(module.__name__):
            module.__class__ = _WithOldNames

    return run if run.__module__ == __name__ else exec_module


def _place(module: ModuleType, name: str) -> tuple[ModuleType, str]:
    """Return the module that has `name` now, and its name there; the same if it did not move."""
    old = f"{module.__name__}.{name}"
    if name.startswith("_") or name in vars(module):
        return module, name
    if old in NAMES:
        path, _, new = NAMES[old].rpartition(".")
        return _place(importlib.import_module(path), new)
    if not _is_submodule(module, old):
        for heir in _heirs(module.__name__):
            home, new = _place(importlib.import_module(heir), name)
            if hasattr(home, new):
                return home, new
    return module, name


def _is_submodule(module: ModuleType, path: str) -> bool:
    """Whether Python will find this module next: `from package import module` asks here first."""
    return "__path__" in vars(module) and importlib.util.find_spec(path) is not None


def _star_names(module: ModuleType) -> list[str]:
    """Return what `from module import *` takes, with the old names."""
    names = {*vars(module).get("__all__", vars(module))}
    renamed = (old.rpartition(".") for old in NAMES)
    names.update(name for home, _, name in renamed if home == module.__name__)
    for heir in _heirs(module.__name__):
        names.update(_star_names(importlib.import_module(heir)))
    return sorted(name for name in names if not name.startswith("_"))


def _warn(old: str, new: str) -> None:
    """Say where something is now, at the line that asked for it."""
    now = "kept only for earlier programs" if new.startswith(__name__) else f"{new} now"
    warnings.warn(f"{old} is {now}", DeprecationWarning, stacklevel=3)


sys.meta_path.insert(0, _Moved())
