"""Runs a test from the worktree of a commit, if its own files are in the searched repository."""

import os
import sys
from collections.abc import Iterator
from contextlib import chdir, contextmanager
from pathlib import Path
from typing import Any

import msgspec

from labrys.control.errors import UsageError
from labrys.control.spec.project import places
from labrys.control.spec.spec import Spec
from labrys.control.store.provenance.imports import is_installed, with_imported
from labrys.control.store.provenance.record import BUILD, files_named_by
from labrys.control.systems.user_code import file_names


def is_part_of(spec: Spec, top: Path) -> bool:
    """Whether a test has files in this checkout, and does not look for the commit by itself."""
    files = files_named_by(spec)
    code = with_imported(file for file in files if file.suffix == ".py")
    if any(BUILD.encode() in file.read_bytes() for file in {*files, *code}):
        return False
    return any(file.resolve().is_relative_to(top) for file in files)


@contextmanager
def in_worktree(spec: Spec, top: Path, worktree: Path) -> Iterator[Spec]:
    """Yield the test with the worktree's files, for a process that is forked in this block.

    The current folder and the imports of the project's modules move there, too. Raises UsageError
    if the commit lacks a file of the test.
    """

    def moved(path: str) -> str:
        whole = Path(os.path.realpath(path))
        there = worktree / whole.relative_to(top) if whole.is_relative_to(top) else whole
        return str(there if os.path.exists(there) else whole)

    def of_commit(name: str) -> str:
        path, inside = file_names.split(name)
        file = Path(moved(path))
        if file.is_relative_to(top) and not file.is_relative_to(worktree):
            raise UsageError(f"this commit has no {file.relative_to(top)}")
        return file_names.joined(file, inside)

    fields: dict[str, Any] = {}
    for field, _, _ in places.named_files(msgspec.structs.asdict(spec)):
        name = getattr(spec, field)
        fields[field] = [*map(of_commit, name)] if isinstance(name, list) else of_commit(name)
    search_path = sys.path
    imported = {name: each for name, each in [*sys.modules.items()] if _is_from(each, top)}
    imported.pop("__main__", None)
    try:
        sys.path = [moved(each) if os.path.isdir(each) else each for each in search_path]
        for name in imported:
            del sys.modules[name]
        with chdir(moved(".")):
            yield msgspec.structs.replace(spec, **fields)
    finally:
        sys.path = search_path
        sys.modules.update(imported)


def _is_from(module: object, top: Path) -> bool:
    members = getattr(module, "__dict__", {})
    # A namespace package has only a path.
    file = members.get("__file__") or next(iter(members.get("__path__") or ()), None)
    if not isinstance(file, str) or is_installed(Path(file)):
        return False
    return Path(file).resolve().is_relative_to(top)
