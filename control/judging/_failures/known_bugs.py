"""The bugs that a project has accepted, which its hunts, suites and pytest tests do not fail for.

Unlike the names after `--set-aside`, these stay for months, so only a whole name matches.
"""

import re
from collections.abc import Collection, Iterable
from typing import Final

from labrys.checkers.run import liveness
from labrys.checkers.run.logs import LogPatterns
from labrys.control.errors import UsageError
from labrys.control.judging._failures.names import ERROR, is_among, without_abort_reason
from labrys.control.spec._project.settings import KNOWN_BUGS, read_settings
from labrys.control.spec.project import defaults_file

_NAME: Final = re.compile(rf"(?!{ERROR}:)[^\s:]+(:[^\s:]+)+")
_EXAMPLE: Final = "linearizable:stale"


def known_bugs() -> tuple[str, ...]:
    """Return the names that the project in the current folder lists. Raises UsageError."""
    listed = read_settings()[1].get(KNOWN_BUGS) or []
    if not isinstance(listed, list | dict):
        raise _error(f"write a list of failure names, such as [{_EXAMPLE}], not {listed!r}")
    for name in listed:
        if not (isinstance(name, str) and _NAME.fullmatch(name)):
            raise _error(
                f"{name!r} is not the name of a bug; copy a whole name, such as {_EXAMPLE}, from "
                "the output of labrys hunt or labrys suite"
            )
    return tuple(listed)


def accepted(failures: Iterable[str], known: Collection[str]) -> list[str]:
    """Return those failures of a run that are known, or that follow from a known crash."""
    names = [*failures]
    has_crashed = any(name in known and is_among(name, [LogPatterns.name]) for name in names)
    return [n for n in names if n in known or (has_crashed and is_among(n, [liveness.NAME]))]


def hidden_line(name: str, sentence: str) -> str:
    """Return what a known bug has hidden, so that another bug with its name can be noticed."""
    return f"known bug {name}: {sentence}"


def absent_lines(known: Iterable[str], seen: Collection[str]) -> list[str]:
    """Return a line for each known bug that is not among the failures that were `seen`."""
    return [
        f"the known bug {name} did not appear; if it is fixed, remove it from {KNOWN_BUGS}"
        for name in known
        if name not in seen and name not in map(without_abort_reason, seen)
    ]


def _error(problem: str) -> UsageError:
    return UsageError(f"{defaults_file().where(KNOWN_BUGS)}: {KNOWN_BUGS}: {problem}")
