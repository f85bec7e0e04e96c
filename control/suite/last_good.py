"""The last commit without a bug, and the evidence for that."""

from collections.abc import Callable, Collection, Sequence

import msgspec

from labrys.checkers.text import counted
from labrys.checkers.verdict import Verdict
from labrys.control.suite.trends.nights import AGAIN, COMMIT_DIGITS, Past, commit_text

Version = tuple[str, bool]
"""A commit, and whether the checkout had uncommitted changes."""


class LastGood(msgspec.Struct, frozen=True, kw_only=True):
    """The last commit at which the tests that found a bug did not show it."""

    commit: str
    dirty: bool
    runs: int
    """The conclusive runs of these tests at that commit."""
    other_failures: int
    """How many of them had another bug, which may have hidden this one."""
    first_bad: str
    first_bad_dirty: bool
    missed: int
    """The runs of earlier nights that did not show the bug at `first_bad` either."""

    @property
    def span(self) -> str | None:
        """The commits to bisect, if there are any."""
        ends = self.commit[:COMMIT_DIGITS], self.first_bad[:COMMIT_DIGITS]
        return None if self.commit == self.first_bad else "..".join(ends)

    @property
    def sentence(self) -> str:
        first = f"First seen at commit {commit_text(self.first_bad, self.first_bad_dirty)}"
        if self.missed:
            first += f", where {counted(self.missed, 'earlier run')} missed it, so it may be older"
        if (self.commit, self.dirty) == (self.first_bad, self.first_bad_dirty):
            return first
        others = f" ({self.other_failures} with another bug)" if self.other_failures else ""
        return (
            f"{first}. Last commit without it: {commit_text(self.commit, self.dirty)}, in "
            f"{counted(self.runs, 'run')} of the same tests{others}"
        )


def last_good(
    now: Version,
    earlier: Sequence[tuple[Version, Sequence[Past]]],
    tests: Collection[str],
    is_this_bug: Callable[[str], bool],
) -> LastGood | None:
    """Return what the `earlier` nights, the newest first, say about a bug of these tests.

    A commit that has the bug is returned only if the tests have never run at another one.
    """
    wanted = {test.removesuffix(AGAIN) for test in tests}
    clean: dict[Version, list[Past]] = {}
    for version, runs in earlier:
        for run in runs:
            if run.cell.removesuffix(AGAIN) not in wanted or run.interrupted:
                continue
            if any(map(is_this_bug, run.causes)):
                return None  # It was expected.
            if run.verdict in (Verdict.VALID, Verdict.INVALID) and run.seeds:
                clean.setdefault(version, []).append(run)
    if not clean:
        return None
    good = next((version for version in clean if version != now), now)
    return LastGood(
        commit=good[0],
        dirty=good[1],
        runs=sum(run.seeds for run in clean[good]),
        other_failures=sum(run.verdict is Verdict.INVALID for run in clean[good]),
        first_bad=now[0],
        first_bad_dirty=now[1],
        missed=sum(run.seeds for run in clean.get(now, ())),
    )
