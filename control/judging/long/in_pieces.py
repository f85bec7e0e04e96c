"""Judges the registers of a file event by event; see live/stream.py."""

import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import islice
from typing import Final, NamedTuple

import msgspec

from labrys.checkers import kinds
from labrys.checkers.budget import Budget, BudgetSpent, Overdue
from labrys.checkers.checker import DataChecker, Evidence, run_checker
from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.formats.streaming.validation import assert_normal, paired
from labrys.checkers.history import PHASE, History, HistoryError, Pairing
from labrys.checkers.linearizability.checker import Linearizable, contradiction
from labrys.checkers.linearizability.distinct.outcome import Violation
from labrys.checkers.linearizability.object_history import Reading, Subject
from labrys.checkers.long.pairing import Pair, numbered, pairs
from labrys.checkers.long.register import Unfit, Violated
from labrys.checkers.long.stream import Stream, stream_of
from labrys.checkers.op import Op
from labrys.checkers.support.causes import at_limit
from labrys.checkers.text import json_text
from labrys.checkers.verdict import CheckResult, Finding, Verdict, vacuous

_EXPLAINED_MAX: Final = 100_000
"""A violation of a register with more events is explained by an excerpt."""
_LATE_S: Final = 5.0
"""How long a violation waits for lines that could excuse it."""
_NEED_A_WRITE: Final = frozenset({kinds.UNWRITTEN, kinds.TOO_EARLY, kinds.FAILED_WRITE})
"""Violations that any write excuses which is not known yet, however long it takes."""


class _Violation(NamedTuple):
    """What was wrong with the last event of a stream."""

    violated: Violated
    event: Op


class InPieces(msgspec.Struct, frozen=True):
    """Registers with distinct values, of a file in normal form."""

    checker: DataChecker
    clients: Mapping[int, int] = {}
    has_deadline: bool = True

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        stream = stream_of(self.checker)
        budget = Budget(msgspec.structs.replace(evidence.limits, memory_used_mib=None))
        for batch in events.plain_batches():
            if (violation := _first_violation(stream, batch)) is not None:
                if events.recorded_bytes is None and _wants_more(self.checker, stream):
                    raise Unfit("--all-keys requires reading the whole history at once")
                return self.explained(violation, stream, events, evidence)
            try:
                if self.has_deadline:
                    budget.poll()
            except BudgetSpent as spent:
                summary = f"reached {spent.limit} after {stream.operations:,} operations"
                return at_limit(spent, summary)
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
        violated, summary = violation.violated, _summary(stream, "not linearizable")

        marks: list[Op] = []

        def noting_marks() -> Iterator[Op]:
            for op in islice(numbered(EventFile(events.path).plain()), count):
                if op.f == PHASE and not op.is_client:
                    marks.append(op)
                yield op

        def of_key() -> Iterator[tuple[Op, Pair]]:
            return (one for one in pairs(noting_marks()) if one[1].invoke.key == stream.key)

        finding = None
        with suppress(Overdue, MemoryError):
            if (usual := self._as_usual(of_key(), marks, evidence)) is not None:
                return msgspec.structs.replace(usual, summary=summary)
            finding = self._by_excerpt(violation, stream.key, of_key, evidence)
        if finding is None:
            name = "the history" if stream.key is None else f"key {json_text(stream.key)}"
            see = ", ".join(map(str, violated.ops))
            message = f"{name} is not linearizable: {violated}\nsee op {see}"
            finding = Finding(message, ops=violated.ops, key=stream.key, kind=kinds.NO_ORDER)
        return CheckResult(Verdict.INVALID, summary, findings=(finding,))

    def _as_usual(
        self, events: Iterable[tuple[Op, Pair]], marks: list[Op], evidence: Evidence
    ) -> CheckResult | None:
        """Return what the checker says of a register; None if that takes too much.

        `marks` has the marks of the phases once `events` is exhausted.
        """
        with suppress(MemoryError):
            ops = [op for op, _ in islice(events, _EXPLAINED_MAX + 1)]
            if len(ops) <= _EXPLAINED_MAX:
                ops = sorted([*ops, *marks], key=lambda op: op.index)
                usual = run_checker(self.checker, self._history(ops), evidence)
                if usual.verdict in (Verdict.VALID, Verdict.ERROR):
                    raise Unfit(usual.summary)
                return usual if usual.verdict is Verdict.INVALID else None
        return None

    def _by_excerpt(
        self,
        violation: _Violation,
        key: str | None,
        events: Callable[[], Iterable[tuple[Op, Pair]]],
        evidence: Evidence,
    ) -> Finding | None:
        from labrys.checkers.long.excerpt import excerpt

        assert isinstance(self.checker, Linearizable), "only those can be judged in pieces"
        model = self.checker.model
        try:
            some = excerpt(events, violation.event, violation.violated.ops, model.functions)
            subject = Subject(Reading(model), self._history(some.events).operations, key)
        except (LookupError, TypeError, HistoryError):  # later events are none of a register
            return None
        if not isinstance(subject.outcome, Violation):
            return None
        finding = contradiction(subject, subject.outcome, Budget(evidence.limits)).finding
        return finding if finding and some.changed.isdisjoint(finding.ops) else None

    def _history(self, ops: Iterable[Op]) -> History:
        return History(ops, monotonic=False, clients=self.clients)


class Growing(msgspec.Struct, frozen=True):
    """The same of a file that is being written, as long as it is in normal form.

    Later lines can still excuse a violation: the end of a write that was under way may tell of
    another value, and a recorder that logs operations when they are done may bring an earlier one.
    So all that is there is read, and what may follow is waited for.
    """

    checker: DataChecker

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        stream, pairing, pieces = stream_of(self.checker), Pairing(), InPieces(self.checker)
        violation: _Violation | None = None
        first_told: tuple[float, str | None] | None = None

        def explained(violation: _Violation) -> CheckResult:
            return pieces.explained(violation, stream, events, evidence, pairing.events)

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
            return _may_be_excused(violation, pairing) and not is_long_ago and events.more()

        file = events.growing(more)
        for batch in file.plain_batches():
            paired(pairing, batch)
            assert_normal(pairing)
            violation = violation or _first_violation(stream, batch)
        events.readings = {**file.readings, "in_pieces": True}
        return _without_violation(stream) if violation is None else explained(violation)


def _wants_more(checker: DataChecker, stream: Stream) -> bool:
    return isinstance(checker, Linearizable) and checker.all_keys and stream.key is not None


def _may_be_excused(violation: _Violation, pairing: Pairing) -> bool:
    is_ordered_by_lines = pairing.time < 0 and pairing.index == pairing.events - 1
    if not (pairing.has_overlap or is_ordered_by_lines):
        return True
    return any(
        one.call < violation.event.index and one.value is not None
        for one in pairing.running.values()
    )


def _first_violation(stream: Stream, ops: Iterable[Op]) -> _Violation | None:
    for op in ops:
        try:
            stream.see(op)
        except Violated as violated:
            index = op.index if op.index >= 0 else stream.events - 1
            return _Violation(violated, msgspec.structs.replace(op, index=index))
        except HistoryError as error:
            raise Unfit(str(error)) from None
    return None


def _without_violation(stream: Stream) -> CheckResult:
    if not stream.observed:
        return vacuous("nothing was ever observed: no read succeeded")
    return CheckResult(Verdict.VALID, _summary(stream, "linearizable"))


def _summary(stream: Stream, what: str) -> str:
    keys = f"{stream.keys:,} keys, " if stream.keys > 1 else ""
    return f"{what}: {keys}{stream.operations:,} operations"
