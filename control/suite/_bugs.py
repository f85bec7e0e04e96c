"""The findings of a suite as people read them: one for each bug, however many runs show it."""

import shlex
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any, Final

import msgspec

from labrys.checkers.text import counted
from labrys.checkers.verdict import Verdict
from labrys.control.environments._backends.table import backend_of
from labrys.control.judging._failures.causes import Cause, by_cause, lasting_symptom, symptom_of
from labrys.control.judging._failures.names import is_among
from labrys.control.suite._last_good import LastGood, last_good
from labrys.control.suite.expectation import WORST_FIRST
from labrys.control.suite.summary import Result, Summary, _EarlierNight, _Shrunk

_NAMED_MAX: Final = 6
"""How many tests, and how many other names of a bug, are printed."""
_STORY: Final = "The shrunk run, with times in seconds since the clients started:"


class Bug(msgspec.Struct, frozen=True, kw_only=True):
    """Invalid runs with one cause; or runs without a verdict, for one reason."""

    shown: Result
    """The run that shows it best."""
    name: str
    """Of the failure in that run, as a hunt has it; empty if that is not known."""
    names: list[str]
    """Of its failures in all runs."""
    runs: list[Result]
    runs_of_system: int
    since: str | None = None
    """The day of the first earlier night with it."""
    nights: int = 0
    """How many of the earlier nights have it."""
    nights_kept: int | None = None
    """How many there are; None if they were not looked at."""
    last_good: LastGood | None = None
    repository: str = "."

    @property
    def verdict(self) -> Verdict:
        return self.shown.verdict

    @property
    def system(self) -> str:
        """With its deliberate bug, if it has one."""
        return " ".join(filter(None, (self.shown.system, self.shown.bug)))

    @property
    def shrunk(self) -> _Shrunk | None:
        return self.shown.shrunk.get(self.name)

    @property
    def sentence(self) -> str:
        """What went wrong in the run that `command` repeats."""
        of_shrunk = self.shrunk and self.shrunk.sentence
        return of_shrunk or self.shown.causes.get(self.name, self.shown.why)

    @property
    def headline(self) -> str:
        return ": ".join(filter(None, (self.system, self.sentence)))

    @property
    def command(self) -> str:
        return (self.shrunk and self.shrunk.replay) or self.shown.replay or self.shown.rerun

    @property
    def bisect(self) -> str | None:
        """The command that finds the commit which introduced it."""
        if self.last_good is None or self.last_good.span is None:
            return None
        command, *words = shlex.split(self.shrunk.replay if self.shrunk else self.shown.rerun)[1:]
        if command == "replay":
            words = [f"{words[0]}/test.yaml"]
        elif command != "test":
            return None
        test = [word for word in words if word != "--to-the-end"]
        search = ["--git", self.repository, self.last_good.span, "--kind", self.name]
        return shlex.join(["labrys", "bisect", *search, *test])

    @property
    def bug_report(self) -> str | None:
        """Its report in Markdown, relative to the folder of the suite."""
        return self.shown.bug_reports.get(self.name)

    @property
    def story(self) -> list[str]:
        """The lines that tell the shrunk run, if there is one."""
        return [_STORY, *self.shrunk.story] if self.shrunk else []

    @property
    def report(self) -> str | None:
        """The page of that run, relative to the folder of the suite."""
        return (self.shrunk and self.shrunk.report) or self.shown.report

    @property
    def age(self) -> str | None:
        """Whether it is new, in words."""
        if not self.nights_kept:
            return None if self.nights_kept is None else "No earlier night to compare with"
        before = counted(self.nights_kept, "earlier night")
        if self.since is None:
            return f"New: not in {before}"
        return f"Since {self.since}: in {self.nights} of {before}"

    @property
    def spread(self) -> str:
        """In which runs it is, in words."""
        tests = Counter(run.cell for run in self.runs)
        told = [f"{test} ({count})" if count > 1 else test for test, count in tests.items()]
        return f"In {len(self.runs)} of {counted(self.runs_of_system, 'run')}: {_some(told)}"

    @property
    def remarks(self) -> list[str]:
        """All that is said between the sentence and the command."""
        others = [name for name in self.names if name != self.name]
        also = f"Also seen as {_some(others)}" if others else None
        named = f"Named {self.name}" if self.name and self.verdict is Verdict.INVALID else None
        notes = (f"{self.shown.id}: {note}" for note in self.shown.notes)
        why_not = None if self.shrunk else self.shown.not_shrunk.get(self.name)
        not_shrunk = why_not and f"Not shrunk: {why_not}"
        commits = self.last_good.sentence if self.last_good else None
        return [*filter(None, (self.age, commits, self.spread, named, also, not_shrunk)), *notes]

    def facts(self) -> dict[str, Any]:
        """Return it as JSON values."""
        return {
            "verdict": self.verdict.value,
            "system": self.system,
            "name": self.name,
            "names": self.names,
            "sentence": self.sentence,
            "is_new": self.since is None if self.nights_kept else None,
            "since": self.since,
            "runs": [run.id for run in self.runs],
            "command": self.command,
            "last_good": msgspec.to_builtins(self.last_good),
            "bisect": self.bisect,
            "report": self.report,
            "bug_report": self.bug_report,
            "story": self.shrunk.story if self.shrunk else [],
        }


def bugs_of(summary: Summary) -> list[Bug]:
    """Return the bugs: the worst verdict first, then new ones, then those of most runs."""
    runs_of = Counter((run.system, run.bug) for run in summary.runs)
    alike: dict[tuple[Verdict, str, str | None], list[Result]] = {}
    for run in summary.findings:
        alike.setdefault((run.verdict, run.system, run.bug), []).append(run)
    bugs = [
        bug if summary.earlier is None else _dated(bug, summary, summary.earlier)
        for (_, system, deliberate), runs in alike.items()
        for bug in _among(runs, runs_of[system, deliberate])
    ]
    return sorted(bugs, key=lambda b: (WORST_FIRST.index(b.verdict), bool(b.since), -len(b.runs)))


def facts_of(summary: Summary) -> dict[str, Any]:
    """Return `Summary.facts` with the bugs."""
    return {**summary.facts(), "bugs": [bug.facts() for bug in bugs_of(summary)]}


def _among(runs: Sequence[Result], runs_of_system: int) -> Iterator[Bug]:
    named = [run for run in runs if run.causes]
    has_one_bug = bool(runs[0].bug) and runs[0].verdict is Verdict.INVALID
    for cause in by_cause(named, has_one_bug=has_one_bug):
        shown, name = _best(cause, named)
        places = sorted(cause.names)
        yield Bug(
            shown=shown,
            name=name,
            names=[*dict.fromkeys(name for place in places for name in cause.names[place])],
            runs=[named[place] for place in places],
            runs_of_system=runs_of_system,
        )
    for run in runs:
        if not run.causes:
            yield Bug(shown=run, name="", names=[], runs=[run], runs_of_system=runs_of_system)


def _best(cause: Cause, runs: Sequence[Result]) -> tuple[Result, str]:
    """Return the run and the failure that tell most, and are easiest to repeat."""

    def drawbacks(place: int, name: str) -> tuple[float, ...]:
        run = runs[place]
        has_other_bugs = len(run.causes) > len(cause.names[place])
        is_vague = symptom_of(name) != cause.symptom
        is_real = not backend_of(run.env).is_simulated
        return name not in run.shrunk, is_vague, is_real, has_other_bugs, run.seconds

    failures = [(place, name) for place, names in cause.names.items() for name in names]
    place, name = min(failures, key=lambda failure: drawbacks(*failure))
    return runs[place], name


def _dated(bug: Bug, summary: Summary, earlier: Sequence[_EarlierNight]) -> Bug:
    """Return the bug with what earlier nights know of it."""
    days, commits = [], []
    for night in earlier:
        same = [
            old
            for old in night.bugs
            if (old.verdict, old.system) == (bug.verdict, bug.system)
            and (
                _is_one_of(old.name, bug.names) or any(_is_one_of(n, [bug.name]) for n in old.names)
            )
        ]
        days += [min(old.since or night.day for old in same)] if same else []
        commits += [old.last_good for old in same]
    return msgspec.structs.replace(
        bug,
        since=min(days, default=None),
        nights=len(days),
        nights_kept=len(earlier) if bug.name else None,
        last_good=commits[0] if commits else _last_good(bug, summary, earlier),
        repository=summary.repository,
    )


def _last_good(bug: Bug, summary: Summary, earlier: Sequence[_EarlierNight]) -> LastGood | None:
    if summary.commit is None or bug.verdict is not Verdict.INVALID or not bug.name:
        return None
    return last_good(
        (summary.commit, bool(summary.dirty)),
        [((night.commit, bool(night.dirty)), night.runs) for night in earlier if night.commit],
        {run.cell for run in bug.runs},
        lambda name: _is_one_of(name, bug.names) or is_among(name, bug.names),
    )


def _is_one_of(old_name: str, names: Sequence[str]) -> bool:
    """Whether an earlier night's failure is one of these. Older releases gave shorter names."""
    return any(is_among(lasting_symptom(name), [lasting_symptom(old_name)]) for name in names)


def _some(names: Sequence[str]) -> str:
    more = len(names) - _NAMED_MAX
    return ", ".join(names[:_NAMED_MAX]) + (f" and {more} more" if more > 0 else "")
