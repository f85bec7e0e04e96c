"""Judges the registers of a file event by event; see live/stream.py."""

import time
from collections.abc import Iterable, Mapping
from contextlib import suppress
from itertools import islice
from typing import Any, Final, NamedTuple

import msgspec

from labrys.checkers import kinds
from labrys.checkers.budget import Budget, BudgetSpent, _Overdue
from labrys.checkers.checker import DataChecker, Evidence, run_checker
from labrys.checkers.formats._conduct import Conduct
from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.history import History, HistoryError
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.linearizability.object_history import Reading, Subject
from labrys.checkers.live._pairing import numbered, pairs
from labrys.checkers.live.register import Unfit, Violated
from labrys.checkers.live.stream import Stream, stream_of
from labrys.checkers.op import Op
from labrys.checkers.verdict import CheckResult, Finding, Verdict, vacuous

_EXPLAINED_MAX: Final = 200_000
"""A violation of a register with more events is told without a search for the best explanation."""
_LATE_S: Final = 5.0
"""How long a violation waits for lines that could excuse it."""
_NEED_A_WRITE: Final = frozenset({kinds.UNWRITTEN, kinds.TOO_EARLY, kinds.FAILED_WRITE})
"""Violations that any write excuses which is not known yet, however long it takes."""


class _Violation(NamedTuple):
    """What was wrong with the last event of a stream."""

    violated: Violated
    event: Op


class _InPieces(msgspec.Struct, frozen=True):
    """Registers with distinct values, of a file in normal form."""

    checker: DataChecker
    clients: Mapping[int, int] = {}
    has_deadline: bool = True

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        stream, budget = stream_of(self.checker), Budget(evidence.limits)
        stream._heeds_time = events.recorded_bytes is not None
        for batch in events._plain_batches():
            if (violation := _first_violation(stream, batch)) is not None:
                return self.explained(violation, stream, events, evidence)
            try:
                if self.has_deadline:
                    budget.poll()
            except BudgetSpent as spent:
                summary = f"reached {spent.limit} after {stream.operations:,} operations"
                return CheckResult(Verdict.UNKNOWN, summary, hint=spent.hint)
        return _without_violation(stream)

    def explained(
        self,
        violation: _Violation,
        stream: Stream,
        events: EventFile,
        evidence: Evidence,
        count: int | None = None,
    ) -> CheckResult:
        """Explain a violation by the first `count` events, as well as time and memory allow."""
        assert isinstance(self.checker, Linearizable), "only those can be judged in pieces"
        violated, summary = violation.violated, _summary(stream, "not linearizable")
        subject = Subject(Reading(self.checker.model), (), stream.key)
        with suppress(_Overdue, MemoryError):
            ops = islice(numbered(EventFile(events.path)._plain()), count)
            of_key, named = _told_by(violation, stream.key, ops)
            history = History(named, monotonic=False, clients=self.clients)
            subject = Subject(Reading(self.checker.model), history.operations, stream.key)
            if of_key:
                history = History(of_key, monotonic=False, clients=self.clients)
                usual = run_checker(self.checker, history, evidence)
                if usual.verdict is Verdict.INVALID:
                    return msgspec.structs.replace(usual, summary=summary)
                if usual.verdict is not Verdict.UNKNOWN:
                    raise Unfit(usual.summary)
        message = "\n".join(
            [
                f"{subject.name()} is not linearizable: {violated}",
                *(f"  {subject.told(number)}" for number in range(len(subject.kept))),
            ]
        )
        finding = Finding(message, ops=violated.ops, key=stream.key, kind=kinds.NO_ORDER)
        return CheckResult(Verdict.INVALID, summary, findings=(finding,))


class _Growing(msgspec.Struct, frozen=True):
    """The same of a file that is being written, as long as it is in normal form.

    Later lines can still excuse a violation: the end of a write that was under way may tell of
    another value, and a recorder that logs operations when they are done may bring an earlier one.
    So all that is there is read, and what may follow is waited for.
    """

    checker: DataChecker

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        stream, conduct, pieces = stream_of(self.checker), Conduct(), _InPieces(self.checker)
        violation: _Violation | None = None
        first_told: tuple[float, str | None] | None = None

        def explained(violation: _Violation) -> CheckResult:
            return pieces.explained(violation, stream, events, evidence, conduct.events)

        def more() -> bool:
            nonlocal first_told
            assert events.more is not None, "it grows"
            if violation is None:
                return events.more()
            if first_told is None:  # at least one more look: a thread may write a little late
                findings = explained(violation).findings
                first_told = time.monotonic(), findings[0].kind if findings else None
                return events.more()
            since, kind = first_told
            is_long_ago = time.monotonic() - since > _LATE_S and kind not in _NEED_A_WRITE
            return _may_be_excused(violation, conduct) and not is_long_ago and events.more()

        file = events._growing(more)
        for batch in file._plain_batches():
            conduct.see(batch)
            if conduct.happened:
                raise Unfit("what was done differs from what was asked for")
            violation = violation or _first_violation(stream, batch)
        events.readings = {**file.readings, "in_pieces": True}
        return _without_violation(stream) if violation is None else explained(violation)


def _may_be_excused(violation: _Violation, conduct: Conduct) -> bool:
    is_ordered_by_lines = conduct.time < 0 and conduct.index == conduct.events - 1
    if not (conduct.has_overlap or is_ordered_by_lines):
        return True
    return any(
        op.index < violation.event.index and op.value is not None for op in conduct.running.values()
    )


def _first_violation(stream: Stream, ops: Iterable[Op]) -> _Violation | None:
    for op in ops:
        try:
            stream.see(op)
        except Violated as violated:
            return _Violation(violated, op)
        except HistoryError as error:
            raise Unfit(str(error)) from None
    return None


def _told_by(
    violation: _Violation, key: str | None, ops: Iterable[Op]
) -> tuple[list[Op], list[Op]]:
    """Return the events of a register, or none if they are too many; and those that show the
    violation, with who wrote the value that was found."""
    found: Any = violation.event.value
    of_key: list[Op] = []
    named: list[Op] = []
    count = 0
    for op, pair in pairs(ops):
        invoke = pair.invoke
        if invoke.key != key:
            continue
        count += 1
        if count <= _EXPLAINED_MAX:
            of_key.append(op)
        elif of_key:
            of_key = []
        if (invoke.value is not None and invoke.value == found) or (
            invoke.index in violation.violated.ops
        ):
            named.append(op)
    return of_key, named


def _without_violation(stream: Stream) -> CheckResult:
    if not stream.observed:
        return vacuous("nothing was ever observed: no read succeeded")
    return CheckResult(Verdict.VALID, _summary(stream, "linearizable"))


def _summary(stream: Stream, what: str) -> str:
    keys = f"{stream.keys:,} keys, " if stream.keys > 1 else ""
    return f"{what}: {keys}{stream.operations:,} operations"
