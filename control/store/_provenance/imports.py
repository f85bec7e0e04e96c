"""Finds the user's modules that Python files import."""

import ast
import os
import sys
import sysconfig
from collections.abc import Iterable, Iterator
from functools import cache, lru_cache
from importlib import import_module
from pathlib import Path
from typing import Final

_INSTALLED: Final = frozenset({"site-packages", "dist-packages"})


def with_imported(files: Iterable[Path]) -> list[Path]:
    """Return these files, and then all of the user's that they import, also by way of others."""
    found = list(dict.fromkeys(files))
    folders = {file.parent for file in found}
    for file in found:  # which grows
        for module in _modules_of(file, folders):
            if module not in found and not is_installed(module):
                found.append(module)
    return found


def is_installed(file: Path) -> bool:
    """Whether a file belongs to Python, a package or labrys, whose versions a run has anyway."""
    return not _INSTALLED.isdisjoint(file.parts) or str(file).startswith(_not_the_users())


@cache
def _not_the_users() -> tuple[str, ...]:
    parts = ("labrys", *(f"labrys.{name}" for name in ("node", "checkers", "workloads", "control")))
    ours = [folder for name in parts for folder in import_module(name).__path__]
    return tuple(f"{folder}/" for folder in (sysconfig.get_path("stdlib"), *ours))


def _modules_of(file: Path, folders: set[Path]) -> Iterator[Path]:
    """Yield the files of what one imports: in `folders`, or else where this process has them."""
    try:
        names = _imported(file.read_bytes())
    except (OSError, SyntaxError, ValueError):  # whoever runs it will report that
        return
    for level, name in names:
        if not level and name.partition(".")[0] in sys.stdlib_module_names:
            continue
        loaded = None if level else getattr(sys.modules.get(name), "__dict__", {}).get("__file__")
        places = [
            folder.joinpath(name.replace(".", "/") + end)
            for folder in (file.parents[level - 1 : level] if level else sorted(folders))
            for end in (".py", "/__init__.py")
        ]
        places += [Path(os.path.abspath(loaded))] if isinstance(loaded, str) else []
        yield from [place for place in places if os.path.isfile(place)][:1]


@lru_cache(maxsize=1024)
def _imported(source: bytes) -> tuple[tuple[int, str], ...]:
    """Return all that may be a module, each with the number of dots before its name."""
    names: list[tuple[int, list[str]]] = []
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            names += [(0, alias.name.split(".")) for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            package = node.module.split(".") if node.module else []
            names += [(node.level, [*package, alias.name]) for alias in node.names]
    parents = ((level, parts[: end + 1]) for level, parts in names for end in range(len(parts)))
    return tuple(dict.fromkeys((level, ".".join(parts)) for level, parts in parents))
