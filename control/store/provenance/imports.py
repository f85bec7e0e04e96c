"""Finds the user's modules that Python files import."""

import os
import sys
import sysconfig
from collections.abc import Iterable, Iterator
from functools import cache
from importlib import import_module
from itertools import accumulate
from pathlib import Path
from typing import Final

from labrys.control.systems.user_code.imports import imports_in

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
    names = ("node", "checkers", "workloads", "control")
    parts = ("labrys", *(f"labrys.{name}" for name in names))
    ours = [folder for name in parts for folder in import_module(name).__path__]
    return tuple(f"{folder}/" for folder in (sysconfig.get_path("stdlib"), *ours))


def _modules_of(file: Path, folders: set[Path]) -> Iterator[Path]:
    """Yield the files of what one imports: in `folders`, or else where this process has them."""
    try:
        imports = imports_in(file.read_bytes())
    except OSError:  # whoever runs it will report that
        return
    with_packages = (
        (level, package)
        for level, name in imports
        for package in accumulate(name.split("."), "{}.{}".format)
    )
    for level, name in dict.fromkeys(with_packages):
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
