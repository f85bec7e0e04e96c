"""Which failures have the same cause.

Failures that only ever came together most likely have one. Workloads also have different words for
the same thing: a stale read is `linearizable:stale` in a register, `set-full:stale` in a set, and a
count that is too low in a counter. So a suite compares names without their checker, as symptoms,
and a symptom that has several explanations joins the one that was seen under the same faults.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, Protocol

from labrys.checkers import kinds
from labrys.checkers.transactions.levels import PROCESS, REALTIME
from labrys.control.errors import UsageError
from labrys.control.judging.failures.known_bugs import NO_FAULTS
from labrys.control.judging.failures.names import (
    sentences_of,
    without_line_number,
)
from labrys.control.store.run_directory import RunDirectory

_CRASH: Final = "logs:"
_TRANSACTIONS: Final = "transactions:"
_FORKED: Final = "incompatible-order"
"""Reads of one list contradict each other. Cycles in such a run are most likely consequences."""
_UNSEEN: Final = (kinds.STALE, kinds.LOST, kinds.MISSING)
_EXPLAINED_BY: Final[Mapping[str, tuple[str, ...]]] = {
    kinds.MISSING: (kinds.STALE, kinds.LOST),
    kinds.NO_ORDER: _UNSEEN,
    "reads-disagree": _UNSEEN,
    "against-real-time": _UNSEEN,
    "falsely-empty": _UNSEEN,
    "monotonic-reads": _UNSEEN,
    "read-your-writes": _UNSEEN,
    "out-of-bounds": (*_UNSEEN, kinds.DUPLICATED),
    "impossible-cas": (kinds.LOST,),
    "two-holders": (kinds.LOST,),
    _FORKED: (kinds.LOST,),
    kinds.DIVERGENCE: (kinds.LOST,),
    kinds.NOT_RECOVERED: (_CRASH,),
    kinds.STALL: (_CRASH,),
}
"""Symptoms that others can bring about, and how the names of those begin."""


class Failed(Protocol):
    """A run that is not valid."""

    @property
    def causes(self) -> Mapping[str, str]:
        """Its failures, by name."""

    @property
    def faults(self) -> str:
        """Its faults, as they are written after `--faults`."""


def stored_causes(run: Path) -> dict[str, str]:
    """Return `sentences_of` a run on disk; nothing if its results cannot be read."""
    with suppress(UsageError):
        if results := RunDirectory(run).read_results():
            return sentences_of(results)
    return {}


def symptom_of(name: str) -> str:
    """Return the name of a failure as every workload would have it."""
    if name.startswith(_TRANSACTIONS) and name.endswith((PROCESS, REALTIME)):
        return kinds.MISSING  # a transaction did not see one that was over before it
    return name if name.startswith(_CRASH) else name.partition(":")[2] or name


def lasting_symptom(name: str) -> str:
    """Return the symptom without the line number that earlier releases put into some names."""
    return without_line_number(symptom_of(name))


def are_alike(kind: str, other: str | None) -> bool:
    """Whether one bug can have both kinds of finding, depending on what a run could tell."""
    exact = _EXPLAINED_BY[kinds.MISSING]
    return kind == other or any({kind, other} == {kinds.MISSING, each} for each in exact)


def can_show_as(kind: str, other: str) -> bool:
    """Whether a rerun of a failure may have the other kind of finding.

    A lost write makes two reads of a list disagree if one of them happens to have seen it.
    """
    return are_alike(kind, other) or {kind, other} == {"reads-disagree", kinds.LOST}


def always_together(runs_of: Mapping[str, frozenset[int]]) -> list[list[str]]:
    """Group the names of failures that occurred in exactly the same runs."""
    together: dict[frozenset[int], list[str]] = {}
    for name, runs in runs_of.items():
        together.setdefault(runs, []).append(name)
    return list(together.values())


class Cause:
    """The runs that fail for one reason. A run that fails for several is in each."""

    def __init__(self, symptom: str) -> None:
        self.symptom = symptom
        """The one that says most."""
        self.names: dict[int, list[str]] = {}
        """The names of its failures, by the place of their run."""

    def take(self, names: Mapping[int, Sequence[str]]) -> None:
        """Add failures of runs."""
        for place, of_run in names.items():
            self.names.setdefault(place, []).extend(of_run)


def by_cause(runs: Sequence[Failed], *, has_one_bug: bool) -> list[Cause]:
    """Group runs of one system with one verdict; `has_one_bug` if they show a deliberate bug."""
    symptoms: dict[str, Cause] = {}
    for place, run in enumerate(runs):
        has_forked = _TRANSACTIONS + _FORKED in run.causes
        for name in run.causes:
            symptom = _FORKED if has_forked and name.startswith(_TRANSACTIONS) else symptom_of(name)
            symptoms.setdefault(symptom, Cause(symptom)).take({place: [name]})
    causes: list[Cause] = []
    for new in sorted(symptoms.values(), key=_most_telling_first):
        known = next((cause for cause in causes if _comes_with(new, cause)), None)
        if has_one_bug and causes:
            causes[0].take(new.names)
        elif known is not None:
            known.take(new.names)
        elif explained := _explanations(new, causes, runs):
            for place, cause in explained.items():
                cause.take({place: new.names[place]})
        else:
            causes.append(new)
    return causes


def _explainers(cause: Cause) -> tuple[str, ...]:
    return _EXPLAINED_BY.get(cause.symptom.partition(":")[0], ())


def _most_telling_first(cause: Cause) -> tuple[bool, bool, int]:
    return bool(_explainers(cause)), cause.symptom not in _UNSEEN, -len(cause.names)


def _comes_with(new: Cause, known: Cause) -> bool:
    """Whether two only came together. A crash names its own line, so it stands alone."""
    if new.symptom.startswith(_CRASH) or known.symptom.startswith(_CRASH):
        return False
    if new.names.keys() == known.names.keys():
        return True
    # One flaw in the isolation of transactions makes many kinds of cycles, some of them rarely.
    return all(
        names[0].startswith(_TRANSACTIONS)
        and any(name.startswith(_TRANSACTIONS) for name in known.names.get(place, ()))
        for place, names in new.names.items()
    )


def _explanations(new: Cause, causes: Sequence[Cause], runs: Sequence[Failed]) -> dict[int, Cause]:
    """Return the likeliest explanation in each run with a symptom; none unless each has one."""
    possible = [c for c in causes if c.symptom.startswith(_explainers(new))]
    seen_under = {cause: {_fault_kinds(runs[p]) for p in cause.names} for cause in possible}

    def fitting(place: int) -> Iterator[Cause]:
        faults = _fault_kinds(runs[place])
        yield from (cause for cause in possible if place in cause.names)
        yield from (cause for cause in possible if faults in seen_under[cause])
        yield from (
            cause
            for cause in possible
            if any(others & faults or not others for others in seen_under[cause])
        )

    found = {place: cause for place in new.names if (cause := next(fitting(place), None))}
    return found if len(found) == len(new.names) else {}


def _fault_kinds(run: Failed) -> frozenset[str]:
    """Return the kinds in `partition,kill:leader` or `{kill: {targets: [one]}}`."""
    faults = run.faults.removeprefix("{").removesuffix("}")
    while (bare := re.sub(r"\{[^{}]*\}", "", faults)) != faults:
        faults = bare
    return frozenset(each.partition(":")[0].strip() for each in faults.split(",")) - {NO_FAULTS}
