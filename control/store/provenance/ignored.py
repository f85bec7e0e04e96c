"""Finds the files that git ignores, which a run never stores."""

import os
import subprocess
from collections.abc import Iterable
from contextlib import suppress
from fnmatch import fnmatch
from functools import lru_cache
from pathlib import Path
from typing import Final

from labrys.control.spec.project.tested import checkout_around

_TIMEOUT_S: Final = 10.0
_OF_HOOKS: Final = {"GIT_DIR", "GIT_INDEX_FILE", "GIT_WORK_TREE", "GIT_LITERAL_PATHSPECS"}

on_users_machine: set[Path] = set()
"""For a worker, which has the files of a test but not their checkout."""


def ignored(files: Iterable[Path]) -> set[Path]:
    """Return the files that git ignores, or that are links to such files."""
    places = {file: {file.parent.resolve() / file.name, file.resolve()} for file in files}
    by_checkout: dict[Path | None, list[Path]] = {}
    for place in sorted({place for its in places.values() for place in its}):
        by_checkout.setdefault(checkout_around(place.parent), []).append(place)
    found = on_users_machine.copy()
    for top, its in by_checkout.items():
        rules = tuple(_rules(folder) for folder in sorted({up for it in its for up in it.parents}))
        found.update(_ignored_in(top, tuple(its), rules) if top else ())
    return {file for file, its in places.items() if file in found or its & found}


@lru_cache(maxsize=16)
def _ignored_in(top: Path, files: tuple[Path, ...], _rules: tuple[str, ...]) -> list[Path]:
    """Ask git, but not for each seed of a hunt."""
    with suppress(OSError, subprocess.SubprocessError):
        done = subprocess.run(
            ["git", "--no-optional-locks", "check-ignore", "-z", "--stdin"],
            cwd=top,
            env={name: os.environ[name] for name in os.environ.keys() - _OF_HOOKS},
            input=b"".join(bytes(file) + b"\0" for file in files),
            capture_output=True,
            timeout=_TIMEOUT_S,
            check=False,
        )
        if done.returncode in (0, 1):
            return [Path(os.fsdecode(path)) for path in done.stdout.split(b"\0") if path]
    # There is no git, or it refuses another user's checkout.
    return [file for file in files if _may_be_ignored(file, top)]


def _may_be_ignored(file: Path, top: Path) -> bool:
    """Whether any pattern of a `.gitignore` matches. Exceptions to patterns are not applied."""
    for folder in (each for each in file.parents if each.is_relative_to(top)):
        path = file.relative_to(folder)
        names = [*path.parts, *map(str, (path, *path.parents[:-1]))]
        patterns = (line.strip().strip("/") for line in _rules(folder).splitlines())
        if any(fnmatch(name, it.replace("**/", "*")) for it in patterns for name in names):
            return True
    return False


def _rules(folder: Path) -> str:
    rules = ""
    for name in (".gitignore", ".git/info/exclude"):
        with suppress(OSError):
            rules += (folder / name).read_text(errors="replace") + "\n"
    return rules
