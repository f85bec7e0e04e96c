"""Decides what a run means for a hunt, a suite, a regression test or pytest.

They all ask whether it passes despite known bugs and harmless doubts. How often a run is tried
again is left to each of them.
"""

from collections.abc import Collection, Mapping, Sequence
from enum import Enum, auto
from typing import NamedTuple

from labrys.checkers.verdict import Verdict
from labrys.control.judging.failures.known_bugs import KnownBugs, accepted, names_in_scope
from labrys.control.judging.failures.names import Named, named_failures, without_abort_reason
from labrys.control.judging.failures.suspects import is_harmless, is_otherwise_valid
from labrys.control.store.results import Results


class Standing(Enum):
    """What follows from a run."""

    PASSED = auto()
    """It is valid, or all that is wrong with it are known bugs."""
    NEW_BUG = auto()
    INCONCLUSIVE = auto()
    """It says nothing about the system, or known bugs have kept its other checks from a verdict."""
    SUSPECT = auto()
    """It is unknown for a reason that points at the system."""
    ERROR = auto()


class Judgement(NamedTuple):
    """All that a triage needs to know of a run."""

    verdict: Verdict
    failures: Sequence[Named] = ()
    is_harmless: bool = False
    is_otherwise_valid: bool = False

    @classmethod
    def of(cls, results: Results) -> "Judgement":
        """Take it from the results of a run."""
        failures = tuple(named_failures(results))
        verdict = results.verdict_or_error
        return cls(verdict, failures, is_harmless(results), is_otherwise_valid(results))


class Triage(NamedTuple):
    """The standing of a run, and which of its failures are known."""

    standing: Standing
    accepted_as: Mapping[str, str]
    """By the name of each failure that is known or set aside: the name that the user has given."""
    new: Sequence[Named]

    @property
    def has_only_known_bugs(self) -> bool:
        """Whether it has failed, but only in ways that the user has accepted."""
        return bool(self.accepted_as) and not self.new


def triage(
    run: Judgement, known: KnownBugs | Collection[str] = (), set_aside: Collection[str] = ()
) -> Triage:
    """Sort a run. A name in `set_aside` may be a prefix, and one in `known` has to be whole."""
    known = names_in_scope(known, run.failures[0]) if run.failures else ()
    narrow = {
        each.name: name
        for each in run.failures
        for name in (*map(without_abort_reason, (each.name, each.narrow_name)), each.narrow_name)
        if name in known and (name == each.narrow_name or each.name not in known)
    }
    names = accepted([each.name for each in run.failures], {*known, *narrow})
    accepted_as = {name: name for name in names} | narrow
    accepted_as |= {
        f.name: given for f in run.failures for given in set_aside if f.is_among([given])
    }
    new = [each for each in run.failures if each.name not in accepted_as]
    if run.verdict is Verdict.VALID:
        standing = Standing.PASSED
    elif accepted_as and not new:
        standing = Standing.PASSED if run.is_otherwise_valid else Standing.INCONCLUSIVE
    elif run.verdict is Verdict.UNKNOWN:
        standing = Standing.INCONCLUSIVE if run.is_harmless else Standing.SUSPECT
    else:
        standing = Standing.NEW_BUG if run.verdict is Verdict.INVALID else Standing.ERROR
    return Triage(standing, accepted_as, new)
