"""Findings as annotations of a GitHub job, which are special lines on standard output.

GitHub shows only ten errors and ten warnings per step, so the tenth says how many more there are.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from labrys.checkers.verdict import Verdict
from labrys.control.suite.bugs import Bug, bugs_of
from labrys.control.suite.summary import Summary
from labrys.control.suite.trends.limits import unchecked_sentences
from labrys.control.suite.trends.usual import sentences

SHOWN_MAX: Final = 10
"""The number of annotations of one kind that GitHub shows for a step."""
MESSAGE_CHARS_MAX: Final = 4_000


def annotations(summary: Summary) -> Iterator[str]:
    """Yield an error for each bug and each kind of error, and a warning for unknown runs.

    A test that was expected to be invalid and never was is unknown, too. An error that was
    retried is a warning, and so is a figure that got worse. A broken limit is an error.
    """
    bugs = bugs_of(summary)
    unknown = [_of_a_bug(bug) for bug in bugs if bug.verdict is Verdict.UNKNOWN]
    unmet = [(f"UNKNOWN {each.cell}", each.unmet) for each in summary.outcomes if each.unmet]
    others = [_of_a_bug(bug) for bug in bugs if bug.verdict is not Verdict.UNKNOWN]
    retried = [(f"RETRIED {run.id}", "\n".join(run.retried)) for run in summary.passed_on_retry]
    limits = [(f"LIMIT {each.test}", each.sentence) for each in summary.broken_limits]
    unchecked = [("Unchecked limit", it) for it in unchecked_sentences(summary.unchecked_limits)]
    worse = [each for each in summary.unusual if each.is_worse]
    unusual = [("Unusual figure", line) for line in sentences(worse)]
    yield from _of_one_kind("error", [*others, *limits])
    yield from _of_one_kind("warning", [*unmet, *unknown, *unchecked, *retried, *unusual])


def _of_a_bug(bug: Bug) -> tuple[str, str]:
    """Return title and message."""
    said = [bug.sentence, *bug.remarks, f"re-run: {bug.command}"]
    said += [f"bisect: {bug.bisect}"] if bug.bisect else []
    more = f" and {len(bug.runs) - 1} more" if len(bug.runs) > 1 else ""
    return f"{bug.verdict.value.upper()} {bug.shown.id}{more}", "\n".join(said)


def _of_one_kind(kind: str, told: Sequence[tuple[str, str]]) -> Iterator[str]:
    shown = len(told) if len(told) <= SHOWN_MAX else SHOWN_MAX - 1
    for title, message in told[:shown]:
        yield _command(kind, title, message)
    if more := len(told) - shown:
        yield _command(kind, f"{more} more", "The job summary and index.html list them all.")


def _command(kind: str, title: str, message: str) -> str:
    text = _escaped(message[:MESSAGE_CHARS_MAX])
    name = _escaped(title).replace(":", "%3A").replace(",", "%2C")
    return f"::{kind} title={name}::{text}"


def _escaped(text: str) -> str:
    return text.replace("%", "%25").replace("\r", "%0D").replace("\n", "%0A")
