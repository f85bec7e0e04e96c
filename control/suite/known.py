"""Suggests entries of `known_bugs` that accept a bug only where it has appeared."""

from collections.abc import Iterator, Sequence
from typing import Final

from labrys.control.judging.failures.known_bugs import Scope
from labrys.control.judging.failures.names import broader_name
from labrys.control.spec.project.tested import some
from labrys.control.suite.summary import Result, Summary
from labrys.control.suite.trends.nights import AGAIN

_TESTS_MAX: Final = 3
"""A bug that more tests have found is unlikely to stay within them."""


def entry_for(name: str, runs: Sequence[Result]) -> str:
    """Return an entry that accepts a failure in these runs, and in few others."""
    tests = sorted({run.cell.removesuffix(AGAIN) for run in runs})
    kinds = [{*run.applied_faults} for run in runs]
    faults = sorted(set.intersection(*kinds) or set.union(*kinds)) if all(kinds) else []
    is_widespread = bool(faults) and len(tests) > _TESTS_MAX
    return Scope(() if is_widespread else tuple(tests), tuple(faults)).entry(name)


def known_bug_notes(summary: Summary) -> Iterator[str]:
    """Yield a line for each entry that could be removed, or that may be too narrow or too wide."""
    yield from summary.absent_bugs
    for name in summary.known_bugs:
        if tests := sorted({run.cell for run in summary.findings if name in run.causes}):
            yield f"the known bug {name} is limited to other tests or faults than in {some(tests)}"
    for name in summary.known_everywhere:
        runs = [run for run in summary.runs if name in run.known_bugs]
        if runs and name == broader_name(name):
            yield f"the known bug {name} can hide other bugs too; narrower: {entry_for(name, runs)}"
