"""What is known of each revision, which one to run next, and the conclusion at any moment.

The search assumes that all bad revisions fail equally often. They need not: a later commit may make
a rare bug frequent, and then looks like the one that brought it. So the answer is confirmed on
both sides: the revision has to fail again, and the one before it has to pass a number of runs that
the results of no other revision can lower. If it fails, the search goes on.
"""

from collections.abc import Sequence
from typing import Final

import msgspec

from labrys.checkers.verdict import EXIT_CODES, Verdict
from labrys.control.experiments.bisection import search
from labrys.control.judging.failures.causes import are_alike

SHOWS_WITHIN: Final = search.CONFIRM
"""After this number of valid runs a revision is considered to be good."""
INCONCLUSIVE_MAX: Final = 3
"""After this number of runs without any verdict a revision is skipped."""
_OTHERS_MAX: Final = 8
"""The same for runs that all had only findings of other kinds: another bug may be frequent."""
_FAILS_MIN: Final = 2
"""The invalid runs that confirm a bad revision."""
_NAMED_MAX: Final = 12
"""The revisions that the conclusion names, if it cannot decide."""


class Revision(msgspec.Struct):
    """The results of one revision."""

    name: str
    invalid: int = 0
    runs: int = 0
    """The runs that were valid or invalid."""
    inconclusive: int = 0
    """The runs that ended as unknown or error, or only with findings of other kinds, which may hide
    the one that is followed; they count as neither."""
    skipped: str | None = None
    """Why it cannot be tested."""
    path: str | None = None
    """The run directory of its last invalid run."""
    other_kinds: dict[str, int] = {}
    """How many runs had a finding of each kind that is not followed."""

    def add(self, verdict: Verdict, why: str) -> None:
        """Add the result of a run."""
        if verdict in (Verdict.VALID, Verdict.INVALID):
            self.runs += 1
            self.invalid += verdict is Verdict.INVALID
            return
        self.inconclusive += 1
        if not self.runs and self.inconclusive >= INCONCLUSIVE_MAX:
            self.skipped = f"{self.inconclusive} runs had no verdict; the last run: {why}"

    @property
    def ratio(self) -> str:
        """Its results in words."""
        return f"{self.invalid} of {self.runs}"


class Conclusion(msgspec.Struct, frozen=True):
    """The result of a search."""

    sentence: str
    suspects: list[str]
    """The revisions of which one is the first bad one; empty if that cannot be said."""
    exit_code: int


class Bisection:
    """The state of a search over revisions in order, the good end first."""

    def __init__(
        self, names: Sequence[str], *, kind: str | None = None, confirm: int = SHOWS_WITHIN
    ) -> None:
        """`confirm` is how many valid runs make a revision good, at least."""
        assert len(names) > 1, f"a search needs two ends, not {names}"
        self.revisions = [Revision(name) for name in names]
        self.kind = kind
        """The kind of finding that is followed; unless it is given, the first that is seen."""
        self._confirm = confirm

    def add(self, revision: Revision, verdict: Verdict, why: str, kinds: Sequence[str]) -> None:
        """Add the result of a run whose findings have these kinds, or these names of failures."""
        self.kind = self.kind or next(iter(kinds), None)
        others = [kind for kind in kinds if not are_alike(kind, self.kind)]
        for kind in others:
            revision.other_kinds[kind] = revision.other_kinds.get(kind, 0) + 1
        if not others or len(others) < len(kinds):
            revision.add(verdict, why)
            return
        revision.inconclusive += 1
        if not revision.runs and revision.inconclusive >= _OTHERS_MAX:
            revision.skipped = (
                f"{revision.inconclusive} runs neither passed nor failed with a finding of the "
                f"kind {self.kind}; the last run: {why}"
            )

    def next(self) -> Revision | None:
        """Return the revision to run next, or None if the search is over."""
        if self._ends_in_vain() is not None:
            return None
        found = self._suspects()
        if len(found) > 1:
            return self._tested[search.next_run(self._results)]
        good, bad = self._sides(found[0])
        if good.runs < self._confirm:
            return good
        return bad if bad.invalid < _FAILS_MIN else None

    def conclusion(self, sought: str, why_over: str = "") -> Conclusion:
        """Return what is known now.

        `sought` is e.g. "first bad release", `why_over` the reason if the search ended early.
        """
        if (in_vain := self._ends_in_vain()) is not None:
            return in_vain
        if not (end := self.revisions[-1]).invalid:
            return Conclusion(f"{end.name} was invalid in {end.ratio} runs ({why_over})", [], 3)
        found = self._suspects()
        names = [each.name for place in found for each in self._with_skipped(place)]
        if len(names) > 1:
            shown = ", ".join(names[:_NAMED_MAX]) + ", ..." * (len(names) > _NAMED_MAX)
            why = why_over or "some cannot be tested"
            return Conclusion(
                f"cannot decide between these {len(names)} revisions: {shown} ({why})", names, 3
            )
        good, bad = self._sides(found[0])
        told = f"invalid in {bad.ratio} runs, {good.name} in {good.ratio}"
        if good.runs < self._confirm or bad.invalid < _FAILS_MIN:
            sentence = (
                f"{bad.name} may be the {sought}, but this is not confirmed yet: {told} "
                f"({why_over})"
            )
            return Conclusion(sentence, [], 3)
        return Conclusion(f"{bad.name} is the {sought}: {told}", names, 0)

    def _sides(self, place: int) -> tuple[Revision, Revision]:
        """Return the revision before the only suspect, and the suspect."""
        tested = self._tested
        return tested[place - 1], tested[place]

    @property
    def _tested(self) -> list[Revision]:
        return [each for each in self.revisions if each.skipped is None]

    @property
    def _results(self) -> list[search.Results]:
        return [search.Results(each.invalid, each.runs - each.invalid) for each in self._tested]

    def _suspects(self) -> list[int]:
        """Return the places of the suspects among the revisions that can be tested."""
        results = self._results
        is_bracketed = results[-1].invalid and any(results[0])
        return search.suspects(results) if is_bracketed else list(range(len(results)))

    def _with_skipped(self, place: int) -> list[Revision]:
        """Return a revision after those directly before it that cannot be tested."""
        tested = self._tested
        end = self.revisions.index(tested[place])
        begin = self.revisions.index(tested[place - 1]) + 1 if place else 0
        return self.revisions[begin : end + 1]

    def _ends_in_vain(self) -> Conclusion | None:
        """Return why the two ends do not allow a search, if they do not."""
        good, bad = self.revisions[0], self.revisions[-1]
        for end in (bad, good):
            if end.skipped is not None:
                code = EXIT_CODES[Verdict.ERROR]
                return Conclusion(f"{end.name} cannot be tested: {end.skipped}", [], code)
        if good.invalid:
            told = f"{good.name} is not good: invalid in {good.ratio} runs"
            return Conclusion(told, [], 3)
        if not bad.invalid and bad.runs >= max(self._confirm, SHOWS_WITHIN):
            told = f"{bad.name} is not bad: invalid in {bad.ratio} runs"
            return Conclusion(told, [], 3)
        return None
