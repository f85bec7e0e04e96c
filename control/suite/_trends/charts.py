"""Lays out the figures of each test across nights, for `nights.html.jinja` to draw as SVG."""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from labrys.checkers.verdict import Verdict
from labrys.control.suite._trends.kinds import KINDS, kind_of, noun_of
from labrys.control.suite._trends.nights import Remembered
from labrys.control.suite._trends.usual import Point, points

WIDTH, HEIGHT = 200, 64
_MARGIN: Final = 5
_TESTS_MAX: Final = 100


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
    top: str
    """The value at the top of the axis."""
    lines: dict[str, list[Dot]]
    """By their captions, which give the operation and the last value."""
    band: list[tuple[float, float]]
    """The outline of the usual range, for the most unusual line."""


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


def _charts(nights: Sequence[Remembered], name: str) -> Iterator[Chart]:
    tests = (night.tests[name] for night in nights if name in night.tests)
    figures = sorted({figure for test in tests for figure in test.figures})
    for kind in KINDS if figures else ():
        series = {each: [*points(nights, name, each)] for each in figures if kind_of(each) == kind}
        yield _chart(nights, kind, series) if series else Chart(KINDS[kind].noun, "", {}, [])


def _chart(nights: Sequence[Remembered], kind: str, series: dict[str, list[Point]]) -> Chart:
    text = KINDS[kind].text
    top = max(point.value for line in series.values() for point in line)

    def place(night: int, value: float) -> tuple[float, float]:
        x = _MARGIN + (night + 0.5) / len(nights) * (WIDTH - 2 * _MARGIN)
        y = HEIGHT - _MARGIN - value / (top or 1) * (HEIGHT - 2 * _MARGIN)
        return round(x, 1), round(max(y, 0), 1)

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
    return Chart(KINDS[kind].noun, text(top), lines, highs + lows[::-1])
