"""Finds the environment variables that a test reads. Only their names leave this module."""

import os
import re
import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from traceback import walk_stack
from unittest.mock import patch

from labrys.control.sim.own._from_host import is_of_machine
from labrys.control.store._provenance.imports import is_installed

_OF_RUNNERS = re.compile(r"HOME|PATH|TMPDIR|TZ|(CI|DOCKER|GITHUB|GITLAB|PIP|RUNNER|UV)_.*")


@contextmanager
def variables_read() -> Iterator[set[str]]:
    """Collect the names that the user's code looks up in this block, directly or in a library.

    Python has no audit event for this. Code that copies or lists all variables looks up the very
    strings that the iteration gave it, which is how those lookups are left out.
    """
    names: set[str] = set()
    listed: dict[int, str] = {}
    mapping = type(os.environ)
    look_up, iterate = mapping.__getitem__, mapping.__iter__

    def noting_lookup(environ: "os._Environ[str]", name: str) -> str:
        value = look_up(environ, name)
        if id(name) not in listed and _is_called_by_user():
            names.add(os.fsdecode(name))
        return value

    def noting_iteration(environ: "os._Environ[str]") -> Iterator[str]:
        return (listed.setdefault(id(name), name) for name in iterate(environ))

    with patch.multiple(mapping, __getitem__=noting_lookup, __iter__=noting_iteration):
        yield names


def settable(names: Iterable[str]) -> set[str]:
    """Return the names that a job can set, without those that every machine sets for itself."""
    valid = (name for name in names if name.isascii() and name.isidentifier())
    return {name for name in valid if not is_of_machine(name) and not _OF_RUNNERS.fullmatch(name)}


def _is_called_by_user() -> bool:
    for frame, _ in walk_stack(sys._getframe(2)):
        if str(frame.f_globals.get("__name__")).partition(".")[0] == "labrys":
            return False
        file = frame.f_code.co_filename
        if not file.startswith("<") and not is_installed(Path(file)):
            return True
    return False
