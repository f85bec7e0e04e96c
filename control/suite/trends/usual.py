"""Finds the figures that have left their usual range, and the night on which they did.

Noise on a shared runner multiplies a figure, so values are compared as logarithms. The nights are
read in order. A value inside the range joins the baseline from which the range is derived. Values
outside it form a streak, which stays out of the baseline so that a regression cannot hide itself.
A streak that ends before it is named was noise, and joins the baseline. A named one never does, so
the same regression is named again when it returns. A long streak replaces the baseline, until the
figure is back at its former level.

Other work on the machine can triple a latency, just as a regression does. A timed figure is
therefore compared with the nights on which the machine was about as busy, and its range is widened
by the difference that remains.
"""

from collections.abc import Iterator, Sequence
from math import exp, log
from statistics import median
from typing import Final, NamedTuple

import msgspec

from labrys.control.spec.project.tested import some
from labrys.control.suite.trends.kinds import KINDS, SUCCESSORS, Kind, kind_of, noun_of
from labrys.control.suite.trends.nights import AGAIN, COMMIT_DIGITS, Remembered, commit_text

_DEVIATIONS: Final = 4.5
"""This many median absolute deviations are three standard deviations of normal noise."""
_SETTLED: Final = 5
"""This many nights make a baseline: a streak of this length becomes the new one."""
_CONFIRMED: Final = 3
"""The nights in a row that an improvement, or a moderate change of an erratic figure, needs."""
_AS_BUSY: Final = 1.25
"""Two nights are equally busy if their contention differs by at most this factor."""


class Range(NamedTuple):
    """The usual values of a figure."""

    low: float
    median: float
    high: float

    @property
    def centre(self) -> float:
        """Unlike the median, this follows the load of the machine."""
        return (self.low + self.high) / 2

    def side_of(self, value: float) -> int:
        """Return 1 for a value above the range, -1 for one below it, and otherwise 0."""
        return (value > self.high) - (value < self.low)


class Point(NamedTuple):
    """A figure in one night. Nights are numbered by their place in the list."""

    night: int
    value: float
    usual: Range | None = None
    changed: tuple[int, int] | None = None
    """If it deserves a remark: the last night before the change, and the first night with it."""
    is_partial: bool = False


class Unusual(msgspec.Struct, frozen=True, kw_only=True):
    """A figure of tonight that is outside its usual range."""

    test: str
    figure: str
    value: float
    median: float
    low: float
    high: float
    is_worse: bool
    since: str
    """The folder of the night on which it changed."""
    commit: str | None
    """The commit of that night."""
    commit_before: str | None
    when: str
    """That night and both commits, in words."""


def unusual_figures(nights: Sequence[Remembered]) -> list[Unusual]:
    """Return the unusual figures of the last night: regressions first, and the newest first."""
    found = [
        _unusual(nights, name, figure, point)
        for name, test in nights[-1].tests.items()
        if not name.endswith(AGAIN)
        for figure in sorted(test.trends, key=lambda name: [*KINDS].index(kind_of(name)))
        if (point := [*points(nights, name, figure)][-1]).changed
    ]
    return sorted(found, key=lambda each: (each.is_worse, each.since), reverse=True)


def sentences(unusual: Sequence[Unusual]) -> list[str]:
    """Return one sentence for all figures of a test that changed in the same night."""
    together: dict[str, dict[tuple[str, bool], list[Unusual]]] = {}
    named = {(each.test, each.figure) for each in unusual}
    for each in unusual:
        if (each.test, SUCCESSORS.get(each.figure)) in named:
            continue
        kinds = together.setdefault(f"{each.test}, {each.when}", {})
        kinds.setdefault((kind_of(each.figure), each.is_worse), []).append(each)
    return [f"{head}: {'; '.join(map(_change, its.values()))}" for head, its in together.items()]


def _change(alike: Sequence[Unusual]) -> str:
    """Describe the largest change among the operations of one kind of figure."""
    most, *others = sorted(alike, key=lambda each: -abs(each.value - each.median))
    text = KINDS[kind_of(most.figure)].text
    verb, edge = ("rose", "most") if most.value > most.median else ("fell", "least")
    usual = f"usually at {edge} {text(most.high if verb == 'rose' else most.low)}"
    change = f"the {noun_of(most.figure)} {verb} from {text(most.median)} to {text(most.value)}"
    operations = some(sorted(each.figure.partition(":")[2] for each in others))
    return f"{change} ({usual})" + (f", and also {verb} for {operations}" if others else "")


def points(nights: Sequence[Remembered], name: str, figure: str) -> Iterator[Point]:
    """Yield a figure of a test for each night that has it, judged by the nights before."""
    series: dict[str, _Series] = {}
    for place, night in enumerate(nights):
        test = night.tests.get(name)
        if test is None or (value := test.figures.get(test.source_of(figure))) is None:
            continue
        same_load = series.setdefault(test.settings, _Series(KINDS[kind_of(figure)]))
        if test.is_partial:
            yield Point(place, value, is_partial=True)
        else:
            yield same_load.add(place, value, test.contention, was_named=name in night.named)


class _Sample(NamedTuple):
    """A value and the machine's contention, both as logarithms."""

    night: int
    level: float
    busy: float
    was_named: bool
    """Whether its own night has named any figure of the test as a regression."""


class _Series:
    """The values of one figure so far."""

    def __init__(self, kind: Kind) -> None:
        self._kind = kind
        self._baseline: list[_Sample] = []
        self._former: list[_Sample] = []
        """The baseline before a lasting regression."""
        self._streak: list[_Sample] = []
        self._side = 0
        self._night_before = 0
        self._is_named = False

    def add(self, night: int, value: float, contention: float, *, was_named: bool) -> Point:
        kind = self._kind
        busy = log(contention) if kind.is_timed else 0
        new = _Sample(night, log(value + kind.offset), busy, was_named)
        if len(self._streak) >= _SETTLED:
            self._former = (self._former or self._baseline) if self._is_worse else []
            self._start_from(self._streak)
        if self._is_repaired(new):
            self._start_from(self._former)
            self._former = []
        if not self._baseline:
            self._baseline += [] if was_named else [new]
            return Point(night, value)
        usual = self._range(self._baseline, new)
        self._place(new, usual)
        is_outside = bool(usual.side_of(new.level))
        self._is_named = bool(self._streak) and (self._is_named or self._is_clear())
        changed = (self._night_before, self._streak[0].night) if self._is_named else None
        low, middle, high = (max(exp(each) - kind.offset, 0) for each in usual)
        return Point(night, value, Range(low, middle, high), changed if is_outside else None)

    @property
    def _is_worse(self) -> bool:
        """Whether the streak is a regression."""
        return (self._side > 0) != self._kind.is_more_better

    def _start_from(self, baseline: list[_Sample]) -> None:
        self._baseline, self._streak, self._side, self._is_named = baseline, [], 0, False

    def _is_repaired(self, new: _Sample) -> bool:
        if not self._former or self._range(self._former, new).side_of(new.level):
            return False
        return bool(self._range(self._baseline, new).side_of(new.level))

    def _place(self, new: _Sample, usual: Range) -> None:
        """Add a sample to the baseline, to the streak, or to a new streak."""
        side, streak = usual.side_of(new.level), self._streak
        if streak:
            recent = self._range(streak, new)
            if self._is_named and side == self._side == recent.side_of(new.level):
                self._night_before, self._streak = streak[-1].night, [new]  # a second change
                return
            # A value near the edge of the range must not end a streak, and so move its start.
            is_alike = abs(new.level - recent.centre) < abs(new.level - usual.centre)
            if side == self._side or (not side and self._is_named and is_alike):
                streak.append(new)
                return
            is_first_dip = streak[-1].night > self._baseline[-1].night
            may_be_noise = is_first_dip and len(streak) > 1 and not self._is_far(streak[-1])
            if not side and self._is_named and may_be_noise:
                self._baseline.append(new)
                return
        if not (self._is_named and self._is_worse) and not any(each.was_named for each in streak):
            self._baseline = sorted(self._baseline + streak)
        self._streak, self._side, self._is_named = [], side, False
        if side:
            self._begin_streak(new, halfway=(usual.median + new.level) / 2)
        elif not (new.was_named and len(self._baseline) < _SETTLED):  # The range is still wide.
            self._baseline.append(new)

    def _begin_streak(self, new: _Sample, halfway: float) -> None:
        """Date a change, which the last nights may have shown without quite leaving the range."""
        baseline, self._streak = self._baseline, [new]
        old = (each for each in baseline if (each.level - halfway) * self._side < 0)
        self._night_before = max(each.night for each in old)
        while baseline[-1].night > self._night_before and not self._kind.is_erratic:
            if (baseline[-1].busy - new.busy) * self._side > log(_AS_BUSY):
                break  # The load may explain that night.
            self._streak.insert(0, baseline.pop())

    def _is_clear(self) -> bool:
        """Whether the streak is unlikely to be chance."""
        kind, last, is_worse = self._kind, self._streak[-1], self._is_worse
        if is_worse and not kind.is_erratic:
            return True
        if len(self._baseline) < _SETTLED or (kind.has_spikes and not is_worse):
            return False
        is_far = self._is_far(last)
        return len(self._streak) >= _CONFIRMED or (is_worse and is_far and not kind.has_spikes)

    def _is_far(self, sample: _Sample) -> bool:
        return bool(self._range(self._baseline, sample, stretch=2).side_of(sample.level))

    def _range(self, samples: Sequence[_Sample], new: _Sample, stretch: float = 1) -> Range:
        """Return the levels that these samples lead us to expect of a new one."""
        kind = self._kind
        gaps = sorted(abs(each.busy - new.busy) for each in samples)
        reach = max(log(_AS_BUSY), *gaps[: _SETTLED if kind.is_erratic else _CONFIRMED])
        alike = [each for each in samples if abs(each.busy - new.busy) <= reach]
        middle = median(each.level for each in alike)
        spread = _DEVIATIONS * median(abs(each.level - middle) for each in alike)
        # One or two nights say little about the noise.
        width = stretch * max(spread, log(kind.factor) * (1 + 3 / len(samples) ** 2))
        busier = new.busy - median(each.busy for each in alike)
        shift = -busier if kind.is_more_better else busier
        edges = [middle - width + min(shift, 0), middle + width + max(shift, 0)]
        if kind.is_erratic:  # Any seed can put its faults where an earlier one did.
            edges += [each.level for each in samples]
        return Range(min(edges), middle, max(edges))


def _unusual(nights: Sequence[Remembered], test: str, figure: str, point: Point) -> Unusual:
    assert point.usual is not None, "only a value with a range can leave it"
    assert point.changed is not None, "only a changed value is unusual"
    before, first = (nights[place] for place in point.changed)
    when = "since this night" if first is nights[-1] else f"since the night of {first.when}"
    if first.commit:
        after = f", after {before.commit[:COMMIT_DIGITS]}" if before.commit else ""
        is_same = (before.commit, before.dirty) == (first.commit, first.dirty)
        after = ", which had usual figures before" if is_same else after
        when += f" (commit {commit_text(first.commit, first.dirty)}{after})"
    return Unusual(
        test=test,
        figure=nights[-1].tests[test].source_of(figure),
        value=point.value,
        median=round(point.usual.median, 6),
        low=round(point.usual.low, 6),
        high=round(point.usual.high, 6),
        is_worse=(point.value > point.usual.high) != KINDS[kind_of(figure)].is_more_better,
        since=first.folder,
        commit=first.commit,
        commit_before=before.commit,
        when=when,
    )
