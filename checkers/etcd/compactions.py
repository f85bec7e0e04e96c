"""Judges compactions and their refusals, which carry no revision to order them by.

The compacted revision only rises, and never beyond the revision of the store. So an answer gives a
lower bound of both from the moment when it was received, and later calls are held against that.
"""

from bisect import bisect_left, insort
from collections.abc import Iterator
from heapq import heappop, heappush
from typing import Final

from labrys.checkers.etcd.report import Compact, Operation, Range, Undecided
from labrys.checkers.etcd.store import Wrong

_COMPACTED: Final = "required revision has been compacted"
_FUTURE: Final = "required revision is a future revision"
_NEVER: Final = -1
"""The compacted revision of a new store: etcd lets a client compact revision 0."""


class Compactions:
    """Takes compactions and refused requests in the order of their calls."""

    def __init__(self) -> None:
        self._asked = [_NEVER]
        """The revisions that were compacted or may have been, in order."""
        self._done: dict[int, str] = {}
        """Who was told that it compacted a revision."""
        self._answers: list[tuple[int, int, str]] = []
        """A heap of when a client learnt that at least some revision was compacted, and who."""
        self._times = [-1]
        self._revisions = [_NEVER]
        """Since each of the `_times`, at least this revision was compacted."""
        self._unexplained = ""

    def take(self, who: str, operation: Operation, newest: int) -> None:
        """Judge one, given the newest revision known before its call. Raises Wrong, Undecided."""
        asked, answer = operation.input.details, operation.output
        refusal = answer.client_error
        if isinstance(asked, Compact) and not refusal:
            insort(self._asked, asked.revision)
            if not answer.error:
                self._acknowledge(who, asked.revision, operation.ret)
        elif isinstance(asked, Compact | Range) and refusal.endswith(_FUTURE):
            if asked.revision <= newest:
                raise Wrong(
                    f"Wrong refusal: {who} that revision {asked.revision} is in the future, "
                    f"although revision {newest} had been observed before that call"
                )
        elif isinstance(asked, Compact | Range) and refusal.endswith(_COMPACTED):
            # The compacted revision itself can still be read.
            heappush(self._answers, (operation.ret, asked.revision + isinstance(asked, Range), who))
        else:
            raise Undecided(
                f"{who} an error that labrys does not recognize: {refusal}",
                "report this to the labrys project, with the version of etcd's robustness tests",
            )

    def _acknowledge(self, who: str, revision: int, time: int) -> None:
        if revision in self._done or revision <= self._revisions[-1]:
            why = (
                f"{self._done[revision]} the same"
                if revision in self._done
                else f"revision {self._revisions[-1]} had been compacted before that call"
            )
            raise Wrong(f"Compacted twice: {who} that it compacted revision {revision}, but {why}")
        self._done[revision] = who
        heappush(self._answers, (time, revision, who))

    def look_back_from(self, now: int) -> Iterator[tuple[int, int]]:
        """Yield times before `now`, each with a revision that had been compacted by then."""
        while self._answers and self._answers[0][0] < now:
            time, at_least, who = heappop(self._answers)
            place = bisect_left(self._asked, at_least)
            if place == len(self._asked):
                self._unexplained = self._unexplained or (
                    f"Wrong refusal: {who} that its revision had been compacted, but no client "
                    f"had compacted revision {at_least} or a later one"
                )
            elif self._asked[place] > self._revisions[-1]:
                self._times.append(time)
                self._revisions.append(self._asked[place])
                yield time, self._asked[place]

    def before(self, time: int) -> int:
        """Return the revision that had certainly been compacted before a time in the past."""
        return self._revisions[max(0, bisect_left(self._times, time) - 1)]

    def assert_explained(self) -> None:
        """Raise Wrong if a request was refused for a compaction that nobody had asked for."""
        if self._unexplained:
            raise Wrong(self._unexplained)
