"""Finds the modules that programs import, so that they are imported once and not at each start."""

import ast
from collections.abc import Iterable, Iterator
from functools import lru_cache
from pathlib import Path


def imported_by(files: Iterable[Path]) -> set[str]:
    """Return what these Python files import, except from each other."""
    files = list(files)
    own = {path.stem for path in files} | {path.parent.name for path in files}
    found: set[str] = set()
    for source in {path.read_bytes() for path in files}:
        found.update(_imported_in(source))
    return {name for name in found if name.partition(".")[0] not in own}


@lru_cache(maxsize=256)
def _imported_in(source: bytes) -> tuple[str, ...]:
    try:
        return tuple(_imported(ast.parse(source).body))
    except (SyntaxError, ValueError):  # the program itself will report it
        return ()


def _imported(body: Iterable[ast.stmt]) -> Iterator[str]:
    """Yield what is imported when a module is loaded, not what functions import."""
    for statement in body:
        match statement:
            case ast.Import(names=names):
                yield from (alias.name for alias in names)
            case ast.ImportFrom(module=str(module), names=names, level=0):
                yield from (f"{module}.{alias.name}" for alias in names)
            case ast.Try(body=inside):
                yield from _imported(inside)
