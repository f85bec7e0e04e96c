"""When each process of a run was started, and when a role may have been away.

Only the simulation dates the marks in a log. On real nodes the time of a start is inferred from the
ledger: each kill and each power failure ends with one start of its targets. If the log has more
starts than that, the time is only known to lie between two such faults. Every doubt widens the
answer, because a wrong one would convict a correct system.
"""

from collections.abc import Callable, Iterator
from functools import cached_property
from typing import Final, NamedTuple

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import FOREVER, History
from labrys.checkers.logs.marks import (
    ENDED,
    STARTED,
    read_end,
    simulated_time_ns,
    without_time,
)
from labrys.checkers.support.fault_effects import effects_of
from labrys.checkers.wording import ended

_SLACK_NS: Final = 10**9
"""How much later than the ledger or the history says a process may start or serve."""
_BACK_WITHIN_NS: Final = 10 * 10**9
"""How long a role may need to come back, if the history does not show it."""


class _Span(NamedTuple):
    begin_ns: float
    end_ns: float


class _Marks(NamedTuple):
    starts_ns: list[int | None]
    """The time of each start, if the log has it."""
    ages_ms: dict[int, int]
    """By number of the life: the age at which the process ended by itself."""


class Outages:
    """The outages of one run. Nothing is read until it is needed."""

    def __init__(self, history: History, evidence: Evidence, role_of: Callable[[str], str]) -> None:
        self._operations = evidence.operations or (lambda: history.operations)
        self._evidence = evidence
        self._role_of = role_of
        self._marks: dict[str, _Marks] = {}
        self._outages: dict[str, list[_Span]] = {}

    def start_of(self, node: str, life: int) -> _Span:
        """Return the earliest and the latest time at which a process may have been started."""
        starts_ns = self._marks_of(node).starts_ns
        if life > len(starts_ns):
            return _Span(0, FOREVER)
        if (exact_ns := starts_ns[life - 1]) is not None:
            return _Span(exact_ns, exact_ns)
        known = self._restarts(node)
        unexplained = len(starts_ns) - 1 - len(known)
        first, last = sorted((life - 2, life - 2 - unexplained))
        return _Span(
            known[first].begin_ns if 0 <= first < len(known) else 0,
            known[last].end_ns + _SLACK_NS if 0 <= last < len(known) else FOREVER,
        )

    def was_away(self, role: str, begin_ns: float, end_ns: float) -> bool:
        """Whether a role may have been down, cut off or still starting at some time in between."""
        if role not in self._outages:
            self._outages[role] = [*self._outages_of(role)]
        return any(one.begin_ns <= end_ns and begin_ns <= one.end_ns for one in self._outages[role])

    def _outages_of(self, role: str) -> Iterator[_Span]:
        nodes = [node for node in self._evidence.logs if self._role_of(node) == role]
        # One node of several may still be starting when the others serve again.
        least_ns = _BACK_WITHIN_NS if len(nodes) > 1 else 0
        away = [
            span
            for planned, span in self._faults
            if effects_of(planned).cuts_connections or role in map(self._role_of, planned.targets)
        ]
        for node in nodes:
            for life, age_ms in self._marks_of(node).ages_ms.items():
                ended_ns = self.start_of(node, life).begin_ns + age_ms * 10**6
                away.append(_Span(ended_ns - _SLACK_NS, self.start_of(node, life + 1).end_ns))
        back_ns = self._served_after({span.end_ns for span in away})
        return (_Span(begin, max(back_ns[end], end + least_ns)) for begin, end in away)

    def _served_after(self, times_ns: set[float]) -> dict[float, float]:
        """Return by when the whole system was back. A read proves nothing: it may be cached."""
        coming, last_ns, found = sorted(times_ns, reverse=True), 0, dict[float, float]()
        for one in self._operations():
            last_ns = one.invoke.time
            while coming and coming[-1] <= last_ns and one.is_ok and one.f != "read":
                found[coming.pop()] = ended(one).time + _SLACK_NS
        return found | {each: max(each + _BACK_WITHIN_NS, last_ns) for each in coming}

    @cached_property
    def _faults(self) -> list[tuple[FaultEvent, _Span]]:
        events = self._evidence.faults
        undone = {event.id: event.time for event in events if event.stage is FaultStage.UNDONE}
        return [
            (event, _Span(event.time, undone.get(event.id, FOREVER)))
            for event in events
            if event.stage is FaultStage.PLANNED
        ]

    def _restarts(self, node: str) -> list[_Span]:
        """Return the times in which faults started a node; faults that overlap count as one."""
        spans: list[_Span] = []
        for planned, span in self._faults:
            if effects_of(planned).keeps_process_down and node in planned.targets:
                if spans and span.begin_ns <= spans[-1].end_ns:
                    spans[-1] = _Span(spans[-1].begin_ns, max(spans[-1].end_ns, span.end_ns))
                else:
                    spans.append(span)
        return spans

    def _marks_of(self, node: str) -> _Marks:
        if node not in self._marks:
            marks = self._marks[node] = _Marks([], {})
            for line in self._evidence.logs[node]:
                text = without_time(line)
                if text.startswith(STARTED):
                    marks.starts_ns.append(simulated_time_ns(line, self._evidence.started_at))
                elif text.startswith(ENDED) and marks.starts_ns:
                    marks.ages_ms[len(marks.starts_ns)] = read_end(text).age_ms or 0
        return self._marks[node]
