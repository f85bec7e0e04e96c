"""Finds the environment variables that a test reads. Only their names leave this module."""

import re
from collections.abc import Iterable, Iterator
from contextlib import contextmanager

from labrys.control.base.secrets.lookups import listeners
from labrys.control.sim.programs.from_host import is_of_machine

_OF_RUNNERS = re.compile(r"HOME|PATH|TMPDIR|TZ|(CI|DOCKER|GITHUB|GITLAB|PIP|RUNNER|UV)_.*")


@contextmanager
def variables_read() -> Iterator[set[str]]:
    """Collect the names that the user's code looks up in this block, directly or in a library."""
    names: set[str] = set()

    def note(name: str, is_listed: bool) -> None:
        if not is_listed:
            names.add(name)

    listeners().add(note)
    try:
        yield names
    finally:
        listeners().remove(note)


def settable(names: Iterable[str]) -> set[str]:
    """Return the names that a job can set, without those that every machine sets for itself."""
    valid = (name for name in names if name.isascii() and name.isidentifier())
    return {name for name in valid if not is_of_machine(name) and not _OF_RUNNERS.fullmatch(name)}
