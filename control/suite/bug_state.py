"""Decides from the nights of a suite whether a bug is new, ongoing, gone or back.

Runs without a bug prove little unless it usually appears. So the nights are read in order, and each
gap is weighed against how often the bug had appeared until then. A bug that has shown steadily is
back after any gap, because a fix and a second bug are then likelier than luck. A rare bug is only
gone, and can only be back, after a gap that luck hardly explains.
"""

from collections import Counter
from collections.abc import Sequence
from enum import StrEnum
from math import prod
from typing import Final, NamedTuple

from labrys.checkers.verdict import Verdict
from labrys.control.judging.failures.causes import lasting_symptom
from labrys.control.judging.failures.names import is_among
from labrys.control.suite.last_good import LastGood, last_good
from labrys.control.suite.summary import EarlierBug, EarlierNight
from labrys.control.suite.trends.nights import AGAIN, Past

_STEADY_SHARE: Final = 2 / 3
"""A steady bug has appeared in at least this share of some test's runs."""
_UNLIKELY: Final = 0.1
"""A bug that no run has missed before is gone once a gap has at most this chance."""
_IMPLAUSIBLE: Final = 0.01
"""The same for any other bug, because a rare one has many gaps."""
_CERTAIN: Final = 0.002
"""After such a gap, the counts start again. A mistake here makes a rare bug look steady."""
_PRIOR: Final = 0.5
"""Jeffreys' prior: the runs with and without a bug that are assumed before any was seen."""


class State(StrEnum):
    """Where a bug stands after a night."""

    NEW = "new"
    BACK = "back"
    ONGOING = "ongoing"
    NOT_SEEN = "not-seen"
    """It is missing, but too few runs have passed to call it gone."""
    GONE = "gone"

    @property
    def word(self) -> str:
        return self.replace("-", " ")


class Onset(NamedTuple):
    """When a bug appeared, or came back."""

    state: State
    since: str
    last_good: LastGood | None
    report: str | None = None
    """Where its bug report is, if a night has written one."""


class _Look(NamedTuple):
    """What one night has seen of a bug. Runs are counted by their test."""

    night: EarlierNight
    records: list[EarlierBug]
    hits: Counter[str]
    misses: Counter[str]
    is_accepted: bool


class Course:
    """Follows one bug through the nights."""

    def __init__(
        self, bug: EarlierBug, nights: Sequence[EarlierNight], known: Sequence[str]
    ) -> None:
        """`nights` end with tonight. `known` has the names that the project accepts tonight."""
        self._bug = bug
        # Whatever a limited entry still accepts is another bug with the same name.
        self.is_listed = any(map(self._is_named, known))
        self._looks: list[_Look] = []
        self._past: list[_Look] = []
        """The nights that show how often it appears."""
        self._gap: list[_Look] = []
        """The nights since it last appeared."""
        self._origin: Onset | None = None
        """The onset that holds if the bug turns out to be rare, and so was never away."""
        self.onset: Onset | None = None
        self.seen_before: str | None = None
        """The day on which it was last seen before it came back."""
        self.other_range: LastGood | None = None
        """If tonight's failure could also be a second bug: the commits that would have added it."""
        for night in nights:
            self._add(self._look_at(night))

    @property
    def state(self) -> State:
        if self._gap or self.onset is None:
            return State.GONE if self._is_gone() else State.NOT_SEEN
        return self.onset.state

    @property
    def nights_with_it(self) -> int:
        """How many of the earlier nights have it."""
        return sum(bool(look.records) for look in self._looks[:-1])

    @property
    def frequency(self) -> tuple[int, int]:
        """The runs with the bug, and all runs of its tests, until it was last seen."""
        hits, misses = _totals(self._past)
        return hits.total(), hits.total() + sum(misses[test] for test in hits)

    @property
    def is_rare(self) -> bool:
        """Whether each of its tests has missed it in code that has it."""
        if not self.frequency[0]:
            return False
        return bool(self.other_range) or not _consistent_tests(self._past)

    @property
    def clean_runs(self) -> int:
        """The runs of its tests since it was last seen."""
        misses = _totals(self._gap)[1]
        return sum(misses[test] for test in _totals(self._past)[0])

    @property
    def first_clean_night(self) -> EarlierNight | None:
        tests = _totals(self._past)[0].keys()
        return next((look.night for look in self._gap if tests & look.misses.keys()), None)

    @property
    def was_accepted(self) -> bool:
        """Whether it has appeared as a known bug since it was last reported."""
        return any(look.is_accepted for look in self._gap)

    def clean_commit_before(self, first_bad: str) -> str | None:
        """Return the newest commit that a rare bug can hardly have been in without showing."""
        commits = [look.night.commit for look in self._looks]
        gap: list[_Look] = []
        for look in reversed(
            self._looks[: commits.index(first_bad) if first_bad in commits else 0]
        ):
            if look.records or look.is_accepted:
                break
            gap.append(look)
            if self._chance(gap) <= _IMPLAUSIBLE:
                return look.night.commit
        return None

    def _add(self, look: _Look) -> None:
        self.other_range = None
        if look.records:
            self._see(look)
        else:
            self._gap.append(look)
        self._looks.append(look)

    def _see(self, look: _Look) -> None:
        record, onset = look.records[0], self.onset
        if onset is None:
            onset = Onset(State.NEW, look.night.day, self._last_good(look, self._looks))
            if record.since is None:  # Otherwise it is older than all these nights.
                self._gap = []
        elif self.clean_runs:
            onset = self._after_gap(look)
        is_origin = self._origin in (None, onset)
        if record.since is not None:  # That night knew nights that are forgotten by now.
            onset = Onset(State.ONGOING, record.since, record.last_good, onset.report)
        elif record.last_good is not None:
            onset = onset._replace(last_good=record.last_good)
        if look.night.has_ended:  # Nobody reads the summary of a night that was killed.
            onset = onset._replace(state=State.ONGOING)
        reports = (_report_of(each, look.night) for each in look.records)
        onset = onset._replace(report=onset.report or next(filter(None, reports), None))
        if is_origin:
            self._origin = onset
        self.onset, self._past, self._gap = onset, [*self._past, *self._gap, look], []

    def _after_gap(self, look: _Look) -> Onset:
        """Return the onset of a bug that appears again after runs without it."""
        assert self._origin is not None, "it has appeared before"
        own, is_gone = self._last_good(look, self._gap), self._is_gone()
        looks = [*self._past, *self._gap, look]
        if not (is_gone or self._is_steady(looks, _STEADY_SHARE)):
            is_doubtful = self._chance(self._gap) <= _UNLIKELY or _consistent_tests(looks)
            self.other_range = own if is_doubtful and own and not own.missed else None
            return self._origin
        self.seen_before = self._past[-1].night.day
        if is_gone:
            self._origin = None
        if self._chance(self._gap) <= _CERTAIN:
            self._past, self._gap = [], []
        return Onset(State.BACK, look.night.day, own)

    def _is_gone(self) -> bool:
        is_steady = self._is_steady([*self._past, *self._gap], share=1)
        return self._chance(self._gap) <= (_UNLIKELY if is_steady else _IMPLAUSIBLE)

    def _is_steady(self, looks: Sequence[_Look], share: float) -> bool:
        hits, misses = _totals(self._past)
        tests = _consistent_tests(looks) & hits.keys() & _totals(self._gap)[1].keys()
        return any(hits[test] / (hits[test] + misses[test]) >= share for test in tests)

    def _chance(self, gap: Sequence[_Look]) -> float:
        """Return how likely the runs of a gap were to miss the bug, if nothing has changed."""
        (hits, misses), clean = _totals(self._past), _totals(gap)[1]
        return prod(
            (misses[test] + run + _PRIOR) / (hits[test] + misses[test] + run + 2 * _PRIOR)
            for test in hits
            for run in range(clean[test])
        )

    def _last_good(self, look: _Look, before: Sequence[_Look]) -> LastGood | None:
        if look.night.version is None or self._bug.verdict is not Verdict.INVALID:
            return None
        if not self.is_listed and any(each.is_accepted for each in before):
            return None  # It is new only because it is no longer accepted.
        nights = (each.night for each in reversed(before))
        earlier = [(night.version, night.runs) for night in nights if night.version]
        return last_good(look.night.version, earlier, look.hits, self._is_named)

    def _look_at(self, night: EarlierNight) -> _Look:
        hits: Counter[str] = Counter()
        misses: Counter[str] = Counter()
        is_accepted = False
        for run in night.runs:
            test, is_known = run.cell.removesuffix(AGAIN), any(map(self._is_named, run.known_bugs))
            is_accepted |= is_known
            if run.tested == self._bug.system and any(map(self._is_named, run.causes)):
                hits[test] += 1
            elif _could_show_any_bug(run) and (self.is_listed or not is_known):
                misses[test] += 1
        records = [old for old in night.bugs if is_same_bug(old, self._bug)]
        return _Look(night, records, hits, misses, is_accepted)

    def _is_named(self, name: str) -> bool:
        return _is_one_of(name, self._bug.names) or is_among(name, self._bug.names)


def is_same_bug(old: EarlierBug, bug: EarlierBug) -> bool:
    """Whether two nights have found the same bug, as far as its names can tell."""
    return (old.verdict, old.system) == (bug.verdict, bug.system) and (
        _is_one_of(old.name, bug.names) or any(_is_one_of(name, [bug.name]) for name in old.names)
    )


def _report_of(bug: EarlierBug, night: EarlierNight) -> str | None:
    if bug.bug_report:
        job = f" ({night.attempt})" if night.attempt else ""
        return f"{bug.bug_report.removeprefix('../../../')} in the runs of {night.day}{job}"
    return bug.earlier_report or (
        f"in the runs of {bug.since or night.day}" if bug.was_reported else None
    )


def _is_one_of(old_name: str, names: Sequence[str]) -> bool:
    """Whether an earlier night's failure is one of these. Older releases gave shorter names."""
    return any(is_among(lasting_symptom(name), [lasting_symptom(old_name)]) for name in names)


def _could_show_any_bug(run: Past) -> bool:
    is_complete = bool(run.seeds) and not (run.interrupted or run.is_partial)
    return is_complete and run.verdict in (Verdict.VALID, Verdict.INVALID)


def _totals(looks: Sequence[_Look]) -> tuple[Counter[str], Counter[str]]:
    hits: Counter[str] = Counter()
    misses: Counter[str] = Counter()
    for look in looks:
        hits.update(look.hits)
        misses.update(look.misses)
    return hits, misses


def _consistent_tests(looks: Sequence[_Look]) -> set[str]:
    """Return the tests that have shown the bug, and have never missed it in code that has it."""
    by_code: dict[object, list[_Look]] = {}
    for place, look in enumerate(looks):
        is_committed = look.night.commit and not look.night.dirty
        by_code.setdefault(look.night.commit if is_committed else place, []).append(look)
    erratic = {test for hits, misses in map(_totals, by_code.values()) if hits for test in misses}
    return _totals(looks)[0].keys() - erratic
