"""The suites in a runs directory, as the run list links to them."""

from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers.text import counted
from labrys.checkers.verdict import Verdict
from labrys.control.base.stored_file import versions
from labrys.control.spec.spec import NAME
from labrys.control.suite.changes import EARLIER_MAX
from labrys.control.suite.earlier import stored_nights, whole_nights
from labrys.control.suite.running import SUITES
from labrys.control.suite.summary import counts_text
from labrys.control.suite.trends.nights import Remembered, commit_text
from labrys.control.suite.writing import INDEX, SUMMARY

SHOWN_MAX: Final = 20


class SuiteLine(msgspec.Struct, frozen=True):
    """One suite that was run."""

    name: str
    page: str
    """Of its runs, below the runs directory."""
    state: str
    told: str


class _Summary(msgspec.Struct):
    verdict: Verdict
    counts: dict[str, int] = {}
    finished: bool = True
    commit: str | None = None
    dirty: bool | None = None
    unusual: list[object] = []
    broken_limits: list[object] = []
    unchecked_limits: list[object] = []


class _Origin(msgspec.Struct):
    release: str | None = None


_summary = msgspec.json.Decoder(_Summary)


def suite_lines(root: Path) -> list[SuiteLine]:
    """Return the newest suites that have a page, the newest first; a damaged one says so."""
    pages = [
        page
        for page in (root / SUITES).glob(f"*/*/{INDEX}")
        if page.is_file() and not page.parent.is_symlink()
    ]
    pages.sort(key=lambda page: (page.parent.name, page), reverse=True)
    return [_line(page, root) for page in pages[:SHOWN_MAX]]


def suite_names(root: Path) -> list[str]:
    """Return the suites that have a summary, which is all that a CI cache keeps of a night."""
    homes = (home for home in (root / SUITES).glob("*") if NAME.fullmatch(home.name))
    return sorted(home.name for home in homes if any(home.glob(f"*Z-*/{SUMMARY}")))


def nights_of(root: Path, suite: str) -> tuple[list[Remembered], dict[str, str]]:
    """Return the last nights of a suite, the oldest first, and the links to their pages."""
    stored = stored_nights(root / SUITES / suite, {}) if suite in suite_names(root) else ()
    inside = (each for each in stored if (each[0] / SUMMARY).resolve().is_relative_to(root))
    last = dict(islice(whole_nights(inside), EARLIER_MAX + 1))
    links = {
        folder.name: f"/file/{folder.relative_to(root)}/{INDEX}"
        for folder in last
        if (folder / INDEX).is_file()
    }
    return [night.remembered(home) for home, night in reversed(last.items()) if night.runs], links


def _line(page: Path, root: Path) -> SuiteLine:
    content = b""
    try:
        content = (page.parent / SUMMARY).read_bytes()
        found = _summary.decode(content)
        state = found.verdict.value if found.finished else "unfinished"
        told = _told(found)
    except (OSError, msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        state, told = "damaged", f"{SUMMARY}: {error}{versions(_made_by(content))}"
    return SuiteLine(
        name=page.parent.relative_to(root / SUITES).as_posix(),
        page=page.relative_to(root).as_posix(),
        state=state,
        told=told,
    )


def _told(summary: _Summary) -> str:
    remarks = {
        "broken limit": summary.broken_limits,
        "unchecked limit": summary.unchecked_limits,
        "unusual figure": summary.unusual,
    }
    parts = [counted(len(found), noun) for noun, found in remarks.items() if found]
    parts += [f"commit {commit_text(summary.commit, summary.dirty)}"] if summary.commit else []
    return "; ".join([counts_text(summary.counts), *parts])


def _made_by(content: bytes) -> str | None:
    """Return which labrys wrote a summary, if it says so."""
    with suppress(msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return msgspec.json.decode(content, type=_Origin).release
    return None
