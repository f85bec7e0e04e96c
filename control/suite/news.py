"""The first lines of a night's summary: what has happened to each bug, and what did not run."""

from collections.abc import Sequence
from typing import NamedTuple

from labrys.checkers.verdict import Verdict
from labrys.control.suite.bugs import Bug, absent_bugs_of
from labrys.control.suite.known import known_bug_notes
from labrys.control.suite.summary import Summary


class Line(NamedTuple):
    """A keyword, and a sentence without its full stop."""

    word: str
    text: str


def news(summary: Summary, bugs: Sequence[Bug] = ()) -> list[Line]:
    """Return a line for each of these bugs, and for all else that needs attention."""
    aside = f"this night {summary.set_aside}, so it changes no bug's state"
    return [
        *([Line("note", aside)] if summary.set_aside else []),
        *(_of_bug(bug) for bug in bugs if bug.course is not None or summary.set_aside),
        *(Line(*remark) for remark in summary.figure_remarks),
        *(Line(each.state.word, each.told) for each in absent_bugs_of(summary)),
        *(Line("note", line) for line in known_bug_notes(summary)),
    ]


def _of_bug(bug: Bug) -> Line:
    if bug.verdict is not Verdict.INVALID:
        return Line(bug.verdict.value, f"{bug.shown.id}: {bug.sentence.removesuffix('.')}")
    since = [f"Since {bug.since}"] if bug.since else []
    return Line(
        bug.state.word if bug.state else "bug", ". ".join([bug.title, *since, *bug.commits])
    )
