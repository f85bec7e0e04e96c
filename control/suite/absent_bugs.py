"""The bugs of earlier nights that tonight has not shown."""

from collections.abc import Sequence

import msgspec

from labrys.checkers.text import counted
from labrys.checkers.verdict import Verdict
from labrys.control.suite.bug_state import Course, State, is_same_bug
from labrys.control.suite.summary import EarlierBug, EarlierNight
from labrys.control.suite.trends.nights import COMMIT_DIGITS


class Absent(msgspec.Struct, frozen=True, kw_only=True):
    """A bug of an earlier night that tonight has not shown."""

    state: State
    system: str
    name: str
    sentence: str
    last_seen: str
    missing_since: str | None
    """The first commit after that at which its tests ran."""
    clean_runs: int
    failed_runs: int
    runs: int
    """Until it was last seen, `failed_runs` of this many runs had shown it."""

    @property
    def told(self) -> str:
        """What is known about it, in words."""
        at = f", from commit {self.missing_since[:COMMIT_DIGITS]} on" if self.missing_since else ""
        doubt = "" if self.state is State.GONE else ", so it is too early to call it gone"
        return (
            f"{self.system}: {self.name} was absent from "
            f"{counted(self.clean_runs, 'run')} of its tests{at}. Until {self.last_seen} it "
            f"appeared in {self.failed_runs} of {counted(self.runs, 'run')}{doubt}"
        )


def absent_bugs(nights: Sequence[EarlierNight], known: Sequence[str]) -> list[Absent]:
    """Return the bugs that the last night lacks, unless an earlier night has called them gone."""
    found, seen = [], [*nights[-1].bugs]
    last_read = max((n + 1 for n, night in enumerate(nights) if night.has_ended), default=0)
    for night in reversed(nights[:-1]):
        for bug in night.bugs:
            if bug.verdict is not Verdict.INVALID or any(is_same_bug(bug, each) for each in seen):
                continue
            seen.append(bug)
            course = Course(bug, nights, known)
            if not bug.name or course.is_listed or course.was_accepted or not course.clean_runs:
                continue
            if Course(bug, nights[:last_read], known).state is not State.GONE:
                found.append(_absent(bug, night, course))
    return sorted(found, key=lambda each: each.state is not State.GONE)


def _absent(bug: EarlierBug, night: EarlierNight, course: Course) -> Absent:
    first_clean, (failed_runs, runs) = course.first_clean_night, course.frequency
    return Absent(
        state=course.state,
        system=bug.system,
        name=bug.name,
        sentence=bug.sentence,
        last_seen=night.day,
        missing_since=first_clean.commit if first_clean else None,
        clean_runs=course.clean_runs,
        failed_runs=failed_runs,
        runs=runs,
    )
