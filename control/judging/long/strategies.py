"""The ways to judge the clients' events in a file, and the one choice among them.

All give the same verdict, or refuse. They differ in what they can take, and in the time and the
memory that they need. What does not hold a history in memory gets it in its normal form (see
formats/streaming/normal.py), or refuses what is not in that form.
"""

import math
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import chain
from pathlib import Path
from typing import Final, Protocol

import msgspec

from labrys.checkers.checker import (
    Checker,
    DataChecker,
    Evidence,
    KeyChecker,
    Limits,
    run_checker,
    run_within_memory,
)
from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.formats.read import with_line
from labrys.checkers.history import History, HistoryError, Operation, Pairing
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.long.register import Unfit
from labrys.checkers.models import MODELS
from labrys.checkers.verdict import Cause, CheckResult, Verdict
from labrys.control.base.forking import apart
from labrys.control.judging.long import memory
from labrys.control.judging.long.in_columns import InColumns
from labrys.control.judging.long.in_pieces import Growing, InPieces

# What only runs and large files need is imported where it is used: it would slow a small check.

_HELD_MIB_MAX: Final = 100
"""Events that take more are not held at a time if there is another way. To judge them takes about
half as much again."""
_RETIRING_MIB: Final = 8
"""Events that take at least this much are judged while they are read, if their keys allow it."""
_PACKED_MIB: Final = 8
"""Transactions whose events take at least this much are held compressed."""
_PORTIONS_HELD: Final = 5
"""The usual portion is so much smaller than that."""


class Strategy(Protocol):
    """One way to get the verdict of a checker on a file."""

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        """Return the result. Raises Unfit or OutOfMemory if another way has to be tried."""


def strategies(
    checker: DataChecker, events: EventFile, memory_mib: int = Limits().memory_mib
) -> Sequence[Strategy]:
    """Return the ways to judge a file, in the order in which to try them. Raises OSError."""
    if events.more is not None:
        return [_Limited(Growing(checker))]
    if events.history is not None:
        return [_Limited(_Whole(checker))]
    if events.recorded_bytes is not None:  # a long run, whose process has to stay small
        return [
            _ByCheckpoint(checker),
            InPieces(checker, has_deadline=False),
            _WholeApart(checker),
        ]
    held_mib = min(_HELD_MIB_MAX, memory_mib / 3)
    ways: list[Strategy] = [_Whole(checker), _Normalised(checker, held_mib)]
    size_mib = 0 if events.kept else memory.loaded_mib(events.path)
    if size_mib > held_mib:
        ways.reverse()
    if size_mib >= _RETIRING_MIB and isinstance(checker, Linearizable):
        # If keys are not retired, the try has to end early unless it can hold them all.
        ways.insert(0, _Retiring(checker, held_mib * (0.5 if size_mib > held_mib else 2)))
    return [_Limited(way) for way in (InColumns(checker), *_packing(checker, events), *ways)]


def _packing(checker: Checker, events: EventFile) -> Sequence[Strategy]:
    """Return the way for many transactions, if this file has them. Raises OSError."""
    if checker.name != "transactions" or memory.history_least_mib(events.path) < _PACKED_MIB:
        return []
    from labrys.checkers.transactions.checker import Transactions
    from labrys.control.judging.long.packed_transactions import PackedTransactions

    return [PackedTransactions(checker)] if type(checker) is Transactions else []


def judge_events(checker: DataChecker, events: EventFile, evidence: Evidence) -> CheckResult:
    """Judge a file by the first strategy that can.

    Raises OutOfMemory if one could with more memory, else Unfit; HistoryError and OSError.
    """
    return _by_first(strategies(checker, events, evidence.limits.memory_mib), events, evidence)


def _by_first(ways: Iterable[Strategy], events: EventFile, evidence: Evidence) -> CheckResult:
    lack: tuple[str, str] | None = None
    reason = ""
    for strategy in ways:
        try:
            return strategy.judge(events, evidence)
        except Unfit as error:
            reason = str(error)
        except memory.OutOfMemory as error:
            lack = error.reason, error.hint  # the error itself would keep all that was read
    if lack is None:
        raise Unfit(reason)
    needed, hint = lack
    if reason:
        hint += f"; it cannot be judged in pieces: {reason}"
    raise memory.OutOfMemory(needed, hint)


class _Limited(msgspec.Struct, frozen=True):
    """Another strategy, within the memory limit: that is for what it takes, beside Python."""

    strategy: Strategy

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        limits = evidence.limits
        if (used_mib := limits.memory_used_mib) is not None:
            before_mib = used_mib()
            limits = msgspec.structs.replace(
                limits, memory_used_mib=lambda: used_mib() - before_mib
            )
        with memory.limited(limits.memory_mib):
            return self.strategy.judge(events, msgspec.structs.replace(evidence, limits=limits))


class _Whole(msgspec.Struct, frozen=True):
    """Any data in any format, all of it in memory."""

    checker: DataChecker

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        if events.history is None:
            memory.assert_fits(events.path, *map(Path, events.joined))
        history = events.whole()
        self._assert_fits(history, events)
        return run_within_memory(self.checker, history, evidence)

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
            from labrys.control.systems.user_code.own_file import in_words

            raise HistoryError(f"{in_words(error)}, of {events.name}") from error


class _Retiring(msgspec.Struct, frozen=True):
    """A file as it was written, of which only the keys in use are held.

    Other checkers would need the marks of the phases that come later.
    """

    checker: Linearizable
    held_mib: float

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        from labrys.checkers.formats.streaming.validation import operations_in
        from labrys.checkers.long.retiring import retiring

        pairing, ceiling_mib = Pairing(), memory.resident_mib() + self.held_mib

        def batches() -> Iterator[list[Operation]]:
            for batch in operations_in(events, pairing):
                if memory.resident_mib() > ceiling_mib:
                    raise Unfit("its keys are in use for too long")
                yield batch

        portions = retiring(batches(), pairing)
        result = self.checker.check_portions(portions, evidence)
        if result.verdict is Verdict.ERROR:
            raise Unfit(result.summary)  # read as a whole, the error gets its line
        if result.verdict is Verdict.INVALID:
            deque(portions, maxlen=0)  # if time ran out, the rest may still make that void
        return result


class _Normalised(msgspec.Struct, frozen=True):
    """Data that is judged key by key, from its normal form, and never all of it in memory."""

    checker: DataChecker
    held_mib: float

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        from labrys.checkers.formats.streaming.normal import normalised
        from labrys.checkers.long.portions import LongKey

        checker = self.checker
        if not isinstance(checker, KeyChecker):
            raise Unfit("its keys depend on each other")
        is_register = isinstance(checker, Linearizable) and checker.model.is_register
        by_key, has_long_key = _ByKey(checker, {}, self.held_mib, fits_always=is_register), False
        try:  # Most files need no rewriting, and are read only once.
            result = by_key.judge(events, evidence)
        except LongKey:
            has_long_key = True
            if not is_register:
                raise
        except Unfit:
            pass
        else:
            events.readings["in_pieces"] = True
            return result
        with normalised(events) as normal:
            by_key = msgspec.structs.replace(by_key, clients=normal.clients, is_rewritten=True)
            ways: list[Strategy] = [] if has_long_key else [by_key]
            if is_register:
                ways = [
                    *([] if normal.events is events else [InColumns(checker, normal.clients)]),
                    *ways,
                    InPieces(checker, normal.clients),
                    InColumns(checker, normal.clients, is_last_resort=True),
                ]
            result = _by_first(ways, normal.events, evidence)
        if result.verdict in normal.doubts:
            raise Unfit(normal.doubts[result.verdict])
        events.readings = {**normal.readings, "in_pieces": True}
        return result


class _ByKey(msgspec.Struct, frozen=True):
    """A file as it was written, portion by portion, each with all operations of some keys."""

    checker: KeyChecker
    clients: Mapping[int, int]
    held_mib: float
    fits_always: bool = False
    """Whether to refuse a key that is longer than that, because there is another way."""
    is_rewritten: bool = False
    """Whether the file is a normal form, whose order holds whatever its times say."""

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        from labrys.checkers.formats.streaming.spool import Spool, scratch_file
        from labrys.checkers.formats.streaming.validation import operations_in
        from labrys.checkers.long.line_count import bytes_in_memory
        from labrys.checkers.long.portions import Portions

        pairing = Pairing(monotonic=not self.is_rewritten, clients=self.clients)
        batches = operations_in(events, pairing)
        first = next(batches)  # Most files that are refused are refused here.
        size_mib = count = 0.0
        for lines in events.pieces():
            size_mib += bytes_in_memory(lines) / memory.MIB
            count += lines.count(b"\n")
        share = self.held_mib / max(size_mib, self.held_mib)
        operations_max = (count + 1) / 2 * (share if self.fits_always else max(share, 0.75))
        with scratch_file() as file:
            spool: Spool[Operation] = Spool(file, list[Operation])
            portions = Portions(math.ceil(_PORTIONS_HELD / share), operations_max, spool)
            for batch in chain([first], batches):
                portions.add(batch)
            result = self.checker.check_portions(portions.ended(pairing.remarks), evidence)
        if result.verdict is Verdict.ERROR:
            raise Unfit(result.summary)  # read as a whole, the error gets its line
        return result


class _WholeApart(msgspec.Struct, frozen=True):
    """Any data of a run, in the memory of another process."""

    checker: DataChecker

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        return judge_apart(self.checker, events.path, evidence)


def judge_apart(checker: Checker, path: Path, evidence: Evidence) -> CheckResult:
    """Give a checker the whole history, in another process; unknown if it does not fit there."""
    from labrys.checkers.responses.calls_file import read_with_calls

    alone = msgspec.structs.replace(evidence, spread=None)

    def judge_here() -> CheckResult:
        try:
            with memory.limited(evidence.limits.memory_mib):
                events = EventFile(path, keyed=False)
                for way in _packing(checker, events):
                    with suppress(Unfit):
                        return way.judge(events, alone)
                memory.assert_fits(path)
                return run_checker(checker, read_with_calls(path), alone)
        except memory.OutOfMemory as error:
            return CheckResult(Verdict.UNKNOWN, error.reason, hint=error.hint, cause=Cause.LIMIT)

    try:
        return apart(judge_here)
    except MemoryError as error:
        hint = (
            "shorten the run, or use a machine that has as much free memory as --check-memory "
            "allows"
        )
        return CheckResult(Verdict.UNKNOWN, str(error), hint=hint, cause=Cause.LIMIT)


class _ByCheckpoint(msgspec.Struct, frozen=True):
    """Transactions, from one checkpoint to the next."""

    checker: DataChecker

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        from labrys.checkers.long.checkpoints import judge_in_parts
        from labrys.checkers.long.long_history import LongHistory
        from labrys.checkers.transactions.checker import Transactions

        if not isinstance(self.checker, Transactions) or not self.checker.is_divisible:
            raise Unfit("it cannot be divided at checkpoints")
        return judge_in_parts(self.checker, LongHistory(events.path), evidence)
