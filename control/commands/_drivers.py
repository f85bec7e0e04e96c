"""The packages that the files of a user import, and that labrys does not bring along."""

import ast
import re
import sys
from collections.abc import Iterable, Iterator
from importlib.metadata import Distribution, distribution, distributions, packages_distributions
from pathlib import Path

from labrys.control.systems._programs.imports import imports_in, parsed


def drivers_of(files: Iterable[Path], listed: str) -> tuple[list[Distribution], list[str]]:
    """Return the installed packages that the files need, and the modules that are not installed.

    Files that they import or name count too. Packages in `listed`, the text of a file of
    requirements, are left out.
    """
    modules = _imports(files) - sys.stdlib_module_names - {"labrys"}
    providers = packages_distributions()
    of_labrys = [line for line in distribution("labrys").requires or () if "extra ==" not in line]
    known = {_name(line) for line in (*of_labrys, *listed.splitlines())}
    names = {_name(name) for module in modules for name in providers.get(module, ())} - known
    # Some drivers load their compiled part themselves, as psycopg does psycopg-binary.
    wanted = names | {f"{name}-binary" for name in names}
    installed = {_name(package.name or ""): package for package in distributions()}
    absent = [module for module in modules if module not in providers]
    return (
        [installed[name] for name in sorted(wanted & installed.keys())],
        sorted(module for module in absent if _name(module) not in known),
    )


def _name(requirement: str) -> str:
    """Return the name that a requirement begins with, normalized."""
    return re.sub(r"[-_.]+", "-", re.split(r"[^\w.-]", requirement.strip())[0]).lower()


def _imports(files: Iterable[Path]) -> set[str]:
    """Return the top-level modules that the files import from outside of their folders."""
    todo = [(file, file.parent) for file in files]
    modules = set()
    for file, root in todo:
        try:
            source = file.read_bytes()
        except OSError:
            continue  # only a name like that of a file
        others = [root / name for name in _named_files(source)]
        for module in (name.partition(".")[0] for level, name in imports_in(source) if not level):
            own = [*root.glob(f"{module}.py"), *root.glob(f"{module}/**/*.py")]
            others += own
            if not own:
                modules.add(module)
        todo += [(other, root) for other in dict.fromkeys(others) if (other, root) not in todo]
    return modules


def _named_files(source: bytes) -> Iterator[str]:
    """Yield names such as that of the program that a system file uploads."""
    texts = (node.value for node in ast.walk(parsed(source)) if isinstance(node, ast.Constant))
    return (text for text in texts if isinstance(text, str) and re.fullmatch(r"[\w/-]+\.py", text))
