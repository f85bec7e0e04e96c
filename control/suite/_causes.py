"""Which runs of a suite fail for the same reason.

It begins with the names that a hunt gives to failures, and like a hunt it takes those that only
came together for one. A suite adds that workloads have different words for the same thing: a stale
read is `linearizable:stale` in a register, `set-full:stale` in a set, and a count that is too low
in a counter. So names are compared without their checker, as symptoms, and a symptom that has
several explanations joins the one that was seen under the same faults.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from labrys.checkers import kinds
from labrys.checkers.transactions.levels import PROCESS, REALTIME
from labrys.checkers.verdict import Verdict
from labrys.control.errors import UsageError
from labrys.control.judging._failures.names import Failure, failures_of, in_plain_words
from labrys.control.report.labels import one_line
from labrys.control.run.attempt import Ended
from labrys.control.store.run_directory import RunDirectory
from labrys.control.suite.summary import Result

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
_NO_FAULTS: Final = "none"


def causes_of(ended: Ended) -> dict[str, str]:
    """Return each way in which a run is not valid, by its name: the sentence about it."""
    if ended.verdict is Verdict.VALID:
        return {}
    if ended.verdict is not Verdict.INVALID:
        return {Failure(ended.verdict.value, in_plain_words(ended.why)).name: ended.why}
    return {} if ended.path is None else stored_causes(Path(ended.path))


def stored_causes(run: Path) -> dict[str, str]:
    """Return the same of an invalid run on disk; nothing if its results cannot be read."""
    with suppress(UsageError):
        if results := RunDirectory(run).read_results():
            return {
                failure.name: one_line(finding.message.partition("\n")[0])
                for failure, finding in failures_of(results).items()
            }
    return {}


def symptom_of(name: str) -> str:
    """Return the name of a failure as every workload would have it."""
    if name.startswith(_TRANSACTIONS) and name.endswith((PROCESS, REALTIME)):
        return kinds.MISSING  # a transaction did not see one that was over before it
    return name if name.startswith(_CRASH) else name.partition(":")[2] or name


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


def by_cause(runs: Sequence[Result]) -> list[Cause]:
    """Group runs of one system with one verdict, all of which have `causes`."""
    symptoms: dict[str, Cause] = {}
    for place, run in enumerate(runs):
        has_forked = _TRANSACTIONS + _FORKED in run.causes
        for name in run.causes:
            symptom = _FORKED if has_forked and name.startswith(_TRANSACTIONS) else symptom_of(name)
            symptoms.setdefault(symptom, Cause(symptom)).take({place: [name]})
    causes: list[Cause] = []
    for new in sorted(symptoms.values(), key=_most_telling_first):
        known = next((cause for cause in causes if _comes_with(new, cause)), None)
        if runs[0].bug and runs[0].verdict is Verdict.INVALID and causes:
            causes[0].take(new.names)  # the deliberate bug
        elif known is not None:
            known.take(new.names)
        elif explained := _explanations(new, causes, runs):
            for place, cause in explained.items():
                cause.take({place: new.names[place]})
        else:
            causes.append(new)
    return causes


def _most_telling_first(cause: Cause) -> tuple[bool, bool, int]:
    return cause.symptom in _EXPLAINED_BY, cause.symptom not in _UNSEEN, -len(cause.names)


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


def _explanations(new: Cause, causes: Sequence[Cause], runs: Sequence[Result]) -> dict[int, Cause]:
    """Return the likeliest explanation in each run with a symptom; none unless each has one."""
    possible = [c for c in causes if c.symptom.startswith(_EXPLAINED_BY.get(new.symptom, ()))]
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


def _fault_kinds(run: Result) -> frozenset[str]:
    """Return the kinds in `partition,kill:leader` or `{kill: {targets: [one]}}`."""
    faults = run.faults.removeprefix("{").removesuffix("}")
    while (bare := re.sub(r"\{[^{}]*\}", "", faults)) != faults:
        faults = bare
    return frozenset(each.partition(":")[0].strip() for each in faults.split(",")) - {_NO_FAULTS}
