"""The findings of a suite as people read them: one for each bug, however many runs show it."""

import shlex
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any, Final

import msgspec

from labrys.checkers.text import counted
from labrys.checkers.verdict import WORST_FIRST, Verdict
from labrys.control.environments.backends import backend_of
from labrys.control.judging.failures.causes import Cause, by_cause, symptom_of
from labrys.control.suite.absent_bugs import Absent, absent_bugs
from labrys.control.suite.bug_state import Course, State
from labrys.control.suite.known import entry_for
from labrys.control.suite.last_good import LastGood
from labrys.control.suite.summary import EarlierBug, EarlierNight, Result, Shrunk, Summary
from labrys.control.suite.trends.nights import COMMIT_DIGITS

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
    course: Course | None = None
    """What the nights know of it; None if they were not looked at."""
    nights_kept: int = 0
    """The number of earlier nights."""
    repository: str = "."

    @property
    def state(self) -> State | None:
        """None if there is no earlier night to compare with."""
        return self.course.state if self.course and self.nights_kept else None

    @property
    def since(self) -> str | None:
        """If it is ongoing: the day on which it appeared, or came back."""
        onset = self.course and self.course.onset
        return onset.since if onset and onset.state is State.ONGOING else None

    @property
    def last_good(self) -> LastGood | None:
        return self.course.onset.last_good if self.course and self.course.onset else None

    @property
    def wider_span(self) -> str | None:
        """The commits that may have introduced a rare bug, which some nights will have missed."""
        course, good = self.course, self.last_good
        if course is None or good is None or not course.is_rare:
            return None
        clean = course.clean_commit_before(good.first_bad)
        return clean and f"{clean[:COMMIT_DIGITS]}..{good.first_bad[:COMMIT_DIGITS]}"

    @property
    def earlier_report(self) -> str | None:
        """Where to find the bug report of an earlier night, if one describes it."""
        course = self.course
        return course.onset.report if course and course.onset and not course.other_range else None

    @property
    def was_reported(self) -> bool:
        return self.earlier_report is not None

    @property
    def verdict(self) -> Verdict:
        return self.shown.verdict

    @property
    def system(self) -> str:
        """With its deliberate bug, if it has one."""
        return self.shown.as_past.tested

    @property
    def shrunk(self) -> Shrunk | None:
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
    def title(self) -> str:
        """The headline up to the end of its first sentence."""
        return self.headline.partition(". ")[0].removesuffix(".")

    @property
    def circumstances(self) -> str:
        """The rest of the headline."""
        return self.headline.partition(". ")[2]

    @property
    def known_entries(self) -> list[str]:
        """The entries of `known_bugs` that accept it only where it has appeared."""
        names = self.names if self.verdict is Verdict.INVALID else []
        return [entry_for(n, [run for run in self.runs if n in run.causes]) for n in names]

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
        search = [
            "--git",
            self.repository,
            self.wider_span or self.last_good.span,
            "--kind",
            self.name,
        ]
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
        course, before = self.course, counted(self.nights_kept, "earlier night")
        if course is None or not self.nights_kept:
            return None if course is None else "No earlier night to compare with"
        if self.state is State.BACK:
            return f"Back: it resembles a bug that was last seen on {course.seen_before}"
        if self.state is State.NEW:
            killed = "first seen in a night that did not finish"
            return f"New: {killed}" if course.nights_with_it else f"New: not in {before}"
        return f"Since {self.since}: in {course.nights_with_it} of {before}"

    @property
    def commits(self) -> list[str]:
        """Which commits have introduced it, and what speaks against that."""
        said = [self.last_good.sentence] if self.last_good else []
        if self.course is None or self.verdict is not Verdict.INVALID:
            return said
        if said and self.course.is_rare:
            hits, runs = self.course.frequency
            doubt = f"suspect all of {self.wider_span}" if self.wider_span else "it may be older"
            said.append(f"It has appeared in only {hits} of {runs} runs, so {doubt}")
        if (other := self.course.other_range) and other.span:
            said.append(f"If this is a second bug with the same name, it came with {other.span}")
        return said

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
        report = self.earlier_report and f"Its bug report is {self.earlier_report}"
        return [
            *filter(None, (self.age, *self.commits, self.spread, named, also, not_shrunk, report)),
            *notes,
        ]

    def facts(self) -> dict[str, Any]:
        """Return it as JSON values."""
        return {
            "verdict": self.verdict.value,
            "system": self.system,
            "name": self.name,
            "names": self.names,
            "sentence": self.sentence,
            "is_new": self.since is None if self.state else None,
            "state": self.state,
            "was_reported": self.was_reported,
            "earlier_report": self.earlier_report,
            "since": self.since,
            "runs": [run.id for run in self.runs],
            "command": self.command,
            "last_good": msgspec.to_builtins(self.last_good),
            "bisect": self.bisect,
            "known_entries": self.known_entries,
            "report": self.report,
            "bug_report": self.bug_report,
            "story": self.shrunk.story if self.shrunk else [],
        }


def bugs_of(summary: Summary) -> list[Bug]:
    """Return the bugs: the worst verdict first, then new ones, then those of most runs."""
    bugs = _undated_bugs(summary)
    if summary.earlier is not None:
        bugs = [_dated(bug, summary) if bug.name else bug for bug in bugs]
    return sorted(bugs, key=lambda b: (WORST_FIRST.index(b.verdict), bool(b.since), -len(b.runs)))


def _undated_bugs(summary: Summary) -> list[Bug]:
    runs_of = Counter((run.system, run.bug) for run in summary.runs)
    alike: dict[tuple[Verdict, str, str | None], list[Result]] = {}
    for run in summary.findings:
        alike.setdefault((run.verdict, run.system, run.bug), []).append(run)
    return [
        bug
        for (_, system, deliberate), runs in alike.items()
        for bug in _among(runs, runs_of[system, deliberate])
    ]


def absent_bugs_of(summary: Summary) -> list[Absent]:
    """Return the bugs of earlier nights that are gone now, or may be."""
    if not summary.earlier or summary.set_aside:
        return []
    return absent_bugs(_nights(summary, _undated_bugs(summary)), summary.known_bugs)


def facts_of(summary: Summary) -> dict[str, Any]:
    """Return `Summary.facts` with the bugs."""
    return {
        **summary.facts(),
        "bugs": [bug.facts() for bug in bugs_of(summary)],
        "absent_bugs": msgspec.to_builtins(absent_bugs_of(summary)),
    }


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


def _dated(bug: Bug, summary: Summary) -> Bug:
    """Return the bug with what earlier nights know of it."""
    nights = _nights(summary, [bug])
    course = Course(nights[-1].bugs[0], nights, summary.known_bugs)
    if summary.set_aside and course.state is not State.ONGOING:
        return bug
    return msgspec.structs.replace(
        bug, course=course, nights_kept=len(nights) - 1, repository=summary.repository
    )


def _nights(summary: Summary, bugs: Sequence[Bug]) -> list[EarlierNight]:
    """Return the earlier nights, the oldest first, and then tonight with these bugs."""
    tonight = EarlierNight(
        summary.started_at.partition("T")[0],
        [EarlierBug(bug.verdict, bug.system, bug.name, bug.names) for bug in bugs],
        summary.commit,
        summary.dirty,
        [run.as_past for run in summary.runs],
        has_ended=False,
    )
    return [*reversed(summary.earlier or ()), tonight]


def _some(names: Sequence[str]) -> str:
    more = len(names) - _NAMED_MAX
    return ", ".join(names[:_NAMED_MAX]) + (f" and {more} more" if more > 0 else "")
