"""The bugs that a project has accepted, which its hunts, suites and pytest tests do not fail for.

Unlike the names after `--set-aside`, these stay for months, so only a whole name matches.
"""

import json
import re
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from fnmatch import fnmatchcase
from typing import Any, Final, NamedTuple

from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.run import liveness
from labrys.control.errors import UsageError
from labrys.control.judging.failures.names import ERROR, Named, is_among, without_abort_reason
from labrys.control.spec.project.project import defaults_file
from labrys.control.spec.project.settings import KNOWN_BUGS, YAML, read_settings

_NAME: Final = re.compile(rf"(?!{ERROR}:)[^\s:]+(:[^\s:]+)+")
NO_FAULTS: Final = "none"
_EXAMPLE: Final = "linearizable:stale"


class Scope(NamedTuple):
    """Where an entry accepts its bug. An empty field sets no limit."""

    tests: tuple[str, ...] = ()
    """Patterns for the name of the test."""
    faults: tuple[str, ...] = ()
    """The run must have had one of these kinds."""

    def covers(self, failure: Named) -> bool:
        """Whether a failure has occurred within these limits."""
        if self.faults and not {*self.faults} & {*(failure.faults or [NO_FAULTS])}:
            return False
        return not self.tests or any(fnmatchcase(failure.test, each) for each in self.tests)

    def entry(self, name: str) -> str:
        """Return the entry for a bug, in the syntax of the project's settings."""
        given = {"name": name, **{key: [*its] for key, its in self._asdict().items() if its}}
        sign = ":"
        with suppress(UsageError):  # The file may be half edited while a suite runs.
            sign = ":" if read_settings()[0] == str(YAML) else " ="
        return f"{{{', '.join(f'{key}{sign} {json.dumps(it)}' for key, it in given.items())}}}"


KnownBugs = Mapping[str, tuple[Scope, ...]]
"""The entries by the names of their bugs."""


def known_bugs() -> KnownBugs:
    """Return the bugs that the project in the current folder lists. Raises UsageError."""
    listed = read_settings()[1].get(KNOWN_BUGS) or []
    if not isinstance(listed, list | dict) or "name" in listed:
        raise _error(f"write a list of failure names, such as [{_EXAMPLE}], not {listed!r}")
    known: dict[str, tuple[Scope, ...]] = {}
    for entry in listed:
        name, scope = _limited(entry) if isinstance(entry, dict) else (entry, Scope())
        if not (isinstance(name, str) and _NAME.fullmatch(name)):
            raise _error(
                f"{name!r} is not the name of a bug; copy a whole name, such as {_EXAMPLE}, from "
                "the output of labrys hunt or labrys suite"
            )
        known[name] = (*known.get(name, ()), scope)
    return known


def _limited(entry: Mapping[Any, Any]) -> tuple[object, Scope]:
    """Return the name and the scope of an entry with fields. Raises UsageError."""
    if "name" not in entry or entry.keys() - {"name", *Scope._fields}:
        example = Scope(("*-docker-*",), ("kill",)).entry(_EXAMPLE)
        raise _error(f"{entry!r}: write a name, or a name with tests or faults, as in {example}")
    limits = {}
    for field in entry.keys() - {"name"}:
        given = entry[field].split(",") if isinstance(entry[field], str) else entry[field]
        if not (given and isinstance(given, list) and all(it and type(it) is str for it in given)):
            raise _error(f"{entry['name']}: {field} must be a list of names, not {entry[field]!r}")
        limits[field] = tuple(each.strip() for each in given)
    for kind in limits.get("faults", ()):
        if ":" in kind:
            raise _error(f"{entry['name']}: write the fault {kind!r} as {kind.partition(':')[0]!r}")
    return entry["name"], Scope(**limits)


def names_in_scope(known: KnownBugs | Collection[str], failure: Named) -> Collection[str]:
    """Return the known bugs whose entries apply to the run of a failure."""
    if not isinstance(known, Mapping):
        return known
    return [name for name, scopes in known.items() if any(it.covers(failure) for it in scopes)]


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
