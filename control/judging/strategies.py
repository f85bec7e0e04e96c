"""The ways to judge the clients' events in a file, and the one choice among them.

All give the same verdict, or refuse. They differ in what they can take, and in the time and the
memory that they need.
"""

import math
import time
from collections import deque
from collections.abc import Iterable, Sequence
from itertools import chain, islice
from pathlib import Path
from typing import Any, Final, Protocol

import msgspec

from labrys.checkers import kinds
from labrys.checkers.budget import Budget
from labrys.checkers.checker import Checker, DataChecker, Evidence, KeyChecker, Limits, run_checker
from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.formats.json_events import may_have_halves
from labrys.checkers.formats.read import with_line
from labrys.checkers.history import History, HistoryError, read_history
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.linearizability.object_history import Reading, Subject
from labrys.checkers.live._pairing import numbered, pairs
from labrys.checkers.live.columns import Columns
from labrys.checkers.live.register import Unfit, Violated
from labrys.checkers.live.stream import Stream, stream_of
from labrys.checkers.models import MODELS
from labrys.checkers.models.model import Model
from labrys.checkers.op import Op
from labrys.checkers.verdict import CheckResult, Finding, Verdict, vacuous
from labrys.control.forking import apart
from labrys.control.judging import memory

# What only runs need is imported where it is used: it would slow the check of a small file.

_decode: Final = msgspec.json.Decoder(Op).decode_lines
_SPREAD_MIN: Final = 250_000
"""From so many operations on it pays to use all cores."""
_EXPLAINED_MAX: Final = 200_000
"""A violation of a register with more events is told without a search for the best explanation."""
_EXPLAINING_S: Final = 60.0
_EXPLAINING_MIB: Final = 1024


class Strategy(Protocol):
    """One way to get the verdict of a checker on a file."""

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        """Return the result. Raises Unfit or OutOfMemory if another way has to be tried."""


def strategies(checker: DataChecker, events: EventFile) -> Sequence[Strategy]:
    """Return the ways to judge a file, in the order in which to try them."""
    if events.more is not None:
        return [_InPieces(checker)]
    if events.recorded_bytes is None:
        return [_InColumns(checker), _Whole(checker), _InPieces(checker)]
    # A long run, whose process has to stay small.
    return [
        _ByKey(checker),
        _ByCheckpoint(checker),
        _InPieces(checker, has_deadline=False),
        _WholeApart(checker),
    ]


def judge_events(checker: DataChecker, events: EventFile, evidence: Evidence) -> CheckResult:
    """Judge a file by the first strategy that can.

    Raises OutOfMemory if one could with more memory, else Unfit; HistoryError and OSError.
    """
    lack: tuple[str, str] | None = None
    reason = ""
    for strategy in strategies(checker, events):
        try:
            return strategy.judge(events, evidence)
        except Unfit as error:
            reason = str(error)
        except memory.OutOfMemory as error:
            lack = error.reason, error.hint  # the error itself would keep all that was read
    if lack is None:
        raise Unfit(reason)
    needed, hint = lack
    raise memory.OutOfMemory(needed, f"{hint}; it cannot be judged in pieces: {reason}")


class _Whole(msgspec.Struct, frozen=True):
    """Any data in any format, all of it in memory."""

    checker: DataChecker

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        with memory.limited(evidence.limits.memory_mib):
            memory.assert_fits(events.path)
            history = events.whole()
            self._assert_fits(history, events)
            return run_checker(self.checker, history, evidence)

    def _assert_fits(self, history: History, events: EventFile) -> None:
        checker = self.checker
        try:
            checker.assert_fits(history)
        except HistoryError as error:
            raise with_line(events.name, events.form, history, error) from error
        except RecursionError as error:
            raise HistoryError(f"{events.name}: a value is nested too deeply") from error
        except Exception as error:
            is_own = isinstance(checker, Linearizable) and checker.how["name"] not in MODELS
            if not is_own or isinstance(error, MemoryError):
                raise
            from labrys.control.systems.own_file import in_words

            raise HistoryError(f"{in_words(error)}, of {events.name}") from error


class _WholeApart(msgspec.Struct, frozen=True):
    """Any data of a run, in the memory of another process."""

    checker: DataChecker

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        return _judge_apart(self.checker, events.path, evidence)


def _judge_apart(checker: Checker, path: Path, evidence: Evidence) -> CheckResult:
    """Give a checker the whole history, in another process; unknown if it does not fit there."""
    alone = msgspec.structs.replace(evidence, spread=None)

    def judge_here() -> CheckResult:
        try:
            with memory.limited(evidence.limits.memory_mib):
                memory.assert_fits(path)
                return run_checker(checker, read_history(path), alone)
        except memory.OutOfMemory as error:
            return CheckResult(Verdict.UNKNOWN, error.reason, hint=error.hint)

    try:
        return apart(judge_here)
    except MemoryError as error:
        hint = "a shorter run, or a machine with as much memory as --check-memory says"
        return CheckResult(Verdict.UNKNOWN, str(error), hint=hint)


class _ByKey(msgspec.Struct, frozen=True):
    """Portion by portion, each with all operations of some keys."""

    checker: DataChecker

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        from labrys.checkers.live.long_history import LongHistory

        if not isinstance(self.checker, KeyChecker):
            raise Unfit("its keys depend on each other")
        return self.checker.check_portions(LongHistory(events.path).portions(), evidence)


class _ByCheckpoint(msgspec.Struct, frozen=True):
    """Transactions, from one checkpoint to the next."""

    checker: DataChecker

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        from labrys.checkers.live.checkpoints import judge_in_parts
        from labrys.checkers.live.long_history import LongHistory
        from labrys.checkers.transactions.checker import Transactions

        if not isinstance(self.checker, Transactions) or not self.checker.is_divisible:
            raise Unfit("it cannot be divided at checkpoints")
        return judge_in_parts(self.checker, LongHistory(events.path), evidence)


class _InColumns(msgspec.Struct, frozen=True):
    """Registers with few values, without keeping their operations; see live/columns.py."""

    checker: DataChecker

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        if not isinstance(self.checker, Linearizable):
            raise Unfit("only registers can be judged in columns")
        if self.checker.how.get("nil_read") == "any":
            raise Unfit("what a read of null does not say is told with its operations")
        with memory.limited(evidence.limits.memory_mib):
            return _judge_columns(self.checker, events, evidence)


def _judge_columns(main: Linearizable, events: EventFile, evidence: Evidence) -> CheckResult:
    columns = _read_columns(events, main.model)
    if not columns.is_observed():
        raise Unfit("nothing was observed")
    deadline = Budget(evidence.limits)
    keys = columns.keys

    def is_proven(place: int) -> bool:
        return columns.is_proven(keys[place], deadline.part(evidence.limits.moves))

    answers: Iterable[bool]
    if evidence.spread is None or columns.operations < _SPREAD_MIN:
        answers = map(is_proven, range(len(keys)))
    else:
        answers = evidence.spread(is_proven, len(keys))
    doubtful = {key for key, proven in zip(keys, answers, strict=True) if not proven}
    if not doubtful:
        return main.proven(len(keys), columns.operations)
    again = pairs(numbered(chain.from_iterable(events.batches(_plain_events))))
    history = History([op for op, pair in again if pair.invoke.key in doubtful])
    found = run_checker(main, history, evidence)
    if len(doubtful) == len(keys):
        return found
    rest = main.proven(len(keys) - len(doubtful), columns.operations - len(history))
    return main.together([rest, found])


def _read_columns(events: EventFile, model: Model) -> Columns:
    columns = Columns(model)
    for batch in events.batches(_plain_events):
        columns.add(batch)
    columns.end()
    return columns


def _plain_events(lines: bytes) -> list[Op]:
    if may_have_halves(lines):
        raise Unfit("its texts may have half characters in them")
    return _decode(lines)


class _InPieces(msgspec.Struct, frozen=True):
    """Registers with distinct values, event by event; see live/stream.py."""

    checker: DataChecker
    has_deadline: bool = True

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        result = self._judge(stream_of(self.checker), events, evidence)
        events.readings = {"in_pieces": True}
        return result

    def _judge(self, stream: Stream, events: EventFile, evidence: Evidence) -> CheckResult:
        deadline = time.monotonic() + evidence.limits.seconds if self.has_deadline else math.inf
        for op in events:
            try:
                stream.see(op)
            except Violated as violated:
                result = self._explained(events.path, evidence, violated, stream, op.value)
                return msgspec.structs.replace(result, summary=_summary(stream, "not linearizable"))
            except HistoryError as error:
                raise HistoryError(f"{events.name}: {error}") from error
            if stream.operations % 4096 == 0 and time.monotonic() > deadline:
                return CheckResult(
                    Verdict.UNKNOWN,
                    f"reached the time limit after {stream.operations:,} operations",
                    hint="raise --check-timeout",
                )
        if not stream.observed:
            return vacuous("nothing was ever observed: no read succeeded")
        return CheckResult(Verdict.VALID, _summary(stream, "linearizable"))

    def _explained(
        self, path: Path, evidence: Evidence, violated: Violated, stream: Stream, value: Any
    ) -> CheckResult:
        """Read the file again for the events of the wrong register, and explain them as usual.

        Of a register with very many, only those that show the violation are told, and who wrote the
        `value` that was found.
        """
        events: deque[Op] = deque(maxlen=_EXPLAINED_MAX + 1)
        named: list[Op] = []
        for op, pair in pairs(numbered(islice(EventFile(path), stream.events))):
            invoke = pair.invoke
            if invoke.key == stream.key:
                events.append(op)
                is_writer = invoke.value is not None and invoke.value == value
                if is_writer or invoke.index in violated.ops:
                    named.append(op)
        if len(events) <= _EXPLAINED_MAX:
            limits = msgspec.structs.replace(
                evidence.limits,
                seconds=_EXPLAINING_S,
                memory_mib=_EXPLAINING_MIB,
                moves=Limits().moves,
            )
            return run_checker(self.checker, History(events), Evidence(limits=limits))
        assert isinstance(self.checker, Linearizable), "only those can be judged in pieces"
        subject = Subject(Reading(self.checker.model), History(named).operations, stream.key)
        message = "\n".join(
            [
                f"{subject.name()} is not linearizable: {violated}",
                *(f"  {subject.told(number)}" for number in range(len(subject.kept))),
            ]
        )
        finding = Finding(message, ops=violated.ops, key=stream.key, kind=kinds.NO_ORDER)
        return CheckResult(Verdict.INVALID, "not linearizable", findings=(finding,))


def _summary(stream: Stream, what: str) -> str:
    keys = f"{stream.keys:,} keys, " if stream.keys > 1 else ""
    return f"{what}: {keys}{stream.operations:,} operations"
