"""Gives each checker of a run a name of its own: results are kept by name."""

from collections.abc import Sequence
from itertools import count

from labrys.checkers.checker import Checker, Evidence
from labrys.checkers.history import History
from labrys.checkers.support.reads import is_of_run
from labrys.checkers.verdict import CheckResult


def uniquely_named(checkers: Sequence[Checker]) -> list[Checker]:
    """Return the checkers with unique names. A name that is already taken becomes NAME-2.

    The first checker and the checks that labrys adds to every run are never renamed.
    """
    ours = {each.name: each for each in reversed(checkers) if is_of_run(each)}
    ours[checkers[0].name] = checkers[0]
    taken = set(ours)
    named = []
    for checker in checkers:
        if ours.get(checker.name) is not checker:
            names = (f"{checker.name}-{n}" if n > 1 else checker.name for n in count(1))
            name = next(name for name in names if name not in taken)
            taken.add(name)
            checker = checker if name == checker.name else _Renamed(name, checker)
        named.append(checker)
    return named


class _Renamed:
    def __init__(self, name: str, checker: Checker) -> None:
        self.name = name
        self._checker = checker

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        return self._checker.check(history, evidence)
