"""The page of a suite: `index.html`, beside `summary.json`, with links to the reports of its runs.

It looks like the reports, opens as a file or a CI artifact, and needs no network. Jinja escapes
every value; a content security policy with the hashes of our style and script is a second
protection.
"""

from collections.abc import Mapping, Sequence
from importlib import resources
from typing import Any, Final

from labrys.checkers.verdict import WORST_FIRST, Verdict
from labrys.control.report.page import asset, csp_hash
from labrys.control.suite.bugs import bugs_of
from labrys.control.suite.expectation import HEADS
from labrys.control.suite.news import news
from labrys.control.suite.summary import Summary, grid
from labrys.control.suite.trends import charts
from labrys.control.suite.trends.nights import Remembered
from labrys.control.suite.trends.table import main_figures

MARKS: Final = {
    Verdict.INVALID: "✗",
    Verdict.ERROR: "!",
    Verdict.UNKNOWN: "?",
    Verdict.VALID: "✓",
}
"""Verdicts differ not only in colour."""

_SCRIPT: Final = (
    "if (matchMedia('(prefers-color-scheme: dark)').matches)"
    " document.documentElement.dataset.theme = 'dark';"
)


def index_page(summary: Summary) -> str:
    """Return the page."""
    bugs = bugs_of(summary)
    style = f"{asset('page.css')}\n{index_style()}"
    return _render(
        "index.html.jinja",
        commit=summary.commit_text,
        news=news(summary, bugs),
        figures=main_figures(summary.nights),
        # An artifact has only the summaries of earlier nights, so there are no pages to link to.
        nights=nights_section(summary.nights, {}) if summary.nights else "",
        summary=summary,
        bugs=bugs,
        counts=summary.counted,
        retried=summary.passed_on_retry,
        heat=grid(summary.runs),
        runs=sorted(summary.runs, key=lambda result: WORST_FIRST.index(result.verdict)),
        marks=MARKS,
        heads=HEADS,
        style=style,
        style_hash=csp_hash(style),
        script=_SCRIPT,
        script_hash=csp_hash(_SCRIPT),
    )


def index_style() -> str:
    """Return the additions to the style of reports."""
    return _asset("index.css")


def nights_section(nights: Sequence[Remembered], links: Mapping[str, str]) -> str:
    """Return the HTML of the grid and the charts. `links` has the pages of nights, by folder."""
    rows, more = charts.rows(nights)
    return _render(
        "nights.html.jinja",
        nights=nights,
        links=links,
        rows=rows,
        more=more,
        marks=MARKS,
        frame=charts.FRAME,
        dates=charts.dates(nights),
    )


def _render(template: str, **values: Any) -> str:
    import jinja2

    environment = jinja2.Environment(autoescape=True, undefined=jinja2.StrictUndefined)
    return environment.from_string(_asset(template)).render(**values)


def _asset(name: str) -> str:
    return resources.files("labrys.control.suite").joinpath(name).read_text(encoding="utf-8")
