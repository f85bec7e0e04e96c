"""Finds the modules that programs import, so that they are imported once and not at each start."""

from collections.abc import Iterable
from pathlib import Path

from labrys.control.systems.user_code.imports import imports_in


def imported_by(files: Iterable[Path]) -> set[str]:
    """Return what these Python files import, except from each other."""
    files = list(files)
    own = {path.stem for path in files} | {path.parent.name for path in files}
    found: set[str] = set()
    for source in {path.read_bytes() for path in files}:
        found.update(name for level, name in imports_in(source, only_at_load=True) if not level)
    return {name for name in found if name.partition(".")[0] not in own}
