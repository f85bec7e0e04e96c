"""Lays out the figures of each test across nights, for `nights.html.jinja` to draw as SVG."""

from collections.abc import Iterator, Sequence
from math import ceil, floor, log10
from typing import Final, NamedTuple

from labrys.checkers.verdict import Verdict
from labrys.control.suite.trends.kinds import KINDS, SUCCESSORS, TRENDS, kind_of, noun_of
from labrys.control.suite.trends.nights import Remembered
from labrys.control.suite.trends.usual import Point, points

_TESTS_MAX: Final = 100
_DATES_MAX: Final = 8


class Frame(NamedTuple):
    """The size of a chart, and the edges of its plot."""

    width: int
    height: int
    left: int
    right: int
    top: int
    bottom: int


FRAME: Final = Frame(width=600, height=220, left=84, right=578, top=12, bottom=180)


class Date(NamedTuple):
    """A label of the horizontal axis."""

    x: float
    day: str
    commit: str


class Dot(NamedTuple):
    """One value."""

    x: float
    y: float
    state: str
    """`usual`, `unusual` or `partial`."""
    title: str


class Chart(NamedTuple):
    """One kind of figure of one test. Its vertical axis begins at 0."""

    noun: str
    levels: list[tuple[float, str]]
    """The place and the text of each label of that axis."""
    lines: dict[str, list[Dot]]
    """By their captions, which give the operation and the last value."""
    band: list[tuple[float, float]]
    """The outline of the usual range, for the most unusual line."""
    changes: list[str]
    """The nights on which that line left its range."""


class Row(NamedTuple):
    """One test."""

    test: str
    charts: list[Chart]
    is_notable: bool


def rows(nights: Sequence[Remembered]) -> tuple[list[Row], int]:
    """Return the tests, failing and unusual ones first, and how many more there are."""
    names = dict.fromkeys(name for night in reversed(nights) for name in sorted(night.tests))
    found = []
    for name in names:
        charts, last = [*_charts(nights, name)], nights[-1].tests.get(name)
        states = {line[-1].state for chart in charts for line in chart.lines.values()}
        is_notable = last is not None and (last.verdict is not Verdict.VALID or "unusual" in states)
        found.append(Row(name, charts, is_notable))
    found.sort(key=lambda row: not row.is_notable)
    return found[:_TESTS_MAX], len(found[_TESTS_MAX:])


def dates(nights: Sequence[Remembered]) -> list[Date]:
    """Return as many labels as fit, which always include the last night."""
    return [
        Date(_x(place, nights), nights[place].when[5:10], (nights[place].commit or "")[:7])
        for place in range(len(nights) - 1, -1, -ceil(len(nights) / _DATES_MAX))
    ]


def _x(night: int, nights: Sequence[Remembered]) -> float:
    return round(FRAME.left + (night + 0.5) / len(nights) * (FRAME.right - FRAME.left), 1)


def _round_up(value: float) -> float:
    unit = 10.0 ** floor(log10(value))
    return ceil(value / unit) * unit


def _charts(nights: Sequence[Remembered], name: str) -> Iterator[Chart]:
    tests = (night.tests[name] for night in nights if name in night.tests)
    figures = sorted({figure for test in tests for figure in test.trends})
    for kind in TRENDS:
        series = {each: [*points(nights, name, each)] for each in figures if kind_of(each) == kind}
        has_values = any(point.value for line in series.values() for point in line)
        if has_values and SUCCESSORS.get(kind) not in figures:
            yield _chart(nights, kind, series)


def _chart(nights: Sequence[Remembered], kind: str, series: dict[str, list[Point]]) -> Chart:
    text = KINDS[kind].text
    top = _round_up(max(0.01, *(point.value for line in series.values() for point in line)))

    def y(value: float) -> float:
        return round(FRAME.bottom - min(value / top, 1) * (FRAME.bottom - FRAME.top), 1)

    def place(night: int, value: float) -> tuple[float, float]:
        return _x(night, nights), y(value)

    def dot(figure: str, point: Point) -> Dot:
        title = f"{nights[point.night].label}: {noun_of(figure)} {text(point.value)}"
        state = "unusual" if point.changed else "partial" if point.is_partial else "usual"
        return Dot(*place(point.night, point.value), state, title)

    shown = max(series.values(), key=lambda its: (sum(bool(p.changed) for p in its), its[-1].value))
    highs = [place(point.night, point.usual.high) for point in shown if point.usual]
    lows = [place(point.night, point.usual.low) for point in shown if point.usual]
    lines = {
        f"{figure.partition(':')[2]} {text(line[-1].value)}": [dot(figure, each) for each in line]
        for figure, line in series.items()
    }
    levels = [(y(value), text(value)) for value in (0, top / 2, top)]
    changes = [nights[n].label for n in sorted({each.changed[1] for each in shown if each.changed})]
    return Chart(KINDS[kind].noun, levels, lines, highs + lows[::-1], changes)
