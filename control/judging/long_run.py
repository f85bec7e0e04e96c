"""Judges the history of a long run, which is never held in memory.

Figures are taken in one pass, in which registers are judged, too. Other data is judged portion by
portion, each with all operations of some keys, and transactions from one checkpoint to the next.
What depends on all operations is judged as a whole by another process, within the limit of
`--check-memory`.
"""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final

import msgspec

from labrys.checkers.checker import (
    Checker,
    DataChecker,
    Evidence,
    KeyChecker,
    Limits,
    run_checker,
)
from labrys.checkers.history import History, HistoryError, read_history
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.live.checkpoints import judge_in_parts
from labrys.checkers.live.long_history import LongHistory, paired
from labrys.checkers.live.register import Unfit, Violated
from labrys.checkers.live.stream import Stream, stream_of_run
from labrys.checkers.op import Op
from labrys.checkers.run.measure import Measuring
from labrys.checkers.transactions.checker import Transactions
from labrys.checkers.verdict import CheckResult, Finding, Verdict
from labrys.control.interruption import Interrupted
from labrys.control.judging import memory
from labrys.control.judging.cores import apart
from labrys.control.judging.in_pieces import HowRead, judge_in_pieces
from labrys.control.judging.when_lost import moments_of_loss

_LOOK_EVERY: Final = 10_000
"""After so many events, look whether the user still wants to know."""


def judge_long(
    main: DataChecker,
    others: Sequence[Checker],
    how: HowRead,
    history: LongHistory,
    evidence: Evidence,
) -> dict[str, CheckResult]:
    """Return the results of all checkers by name.

    `main` is the one for the data of the clients, whose events are read as `how` says. Raises
    HistoryError, and Interrupted once the user does not want to wait.
    """
    measures = {
        checker.name: checker.measure(evidence, history.phases)
        for checker in others
        if isinstance(checker, Measuring)
    }
    judged = _Judged(history, how, evidence.limits)
    for operation in paired(judged):
        phase = history.phases.of(operation.call)
        for measure in measures.values():
            measure.see(operation, phase)
    beginning = history.beginning()
    as_it_fits = _AsItFits(main, how if judged.is_convicted else None, history)
    results = {main.name: judged.result() or run_checker(as_it_fits, beginning, evidence)}
    for checker in others:
        results[checker.name] = (
            measures[checker.name].result()
            if checker.name in measures
            else run_checker(checker, beginning, evidence)  # which looks at other evidence
        )
    return results


def with_named(results: Mapping[str, CheckResult], history: LongHistory) -> History:
    """Return the operations that violations name."""
    named = [
        index
        for result in results.values()
        if result.verdict is Verdict.INVALID
        for index in (*moments_of_loss(result.data), *_named(result.findings))
    ]
    return history.named(named)


def _named(findings: Iterable[Finding]) -> Iterator[int]:
    for finding in findings:
        yield from finding.ops
        if finding.moment is not None:
            yield finding.moment


class _Judged:
    """Judges the registers of a history while it is read."""

    def __init__(self, history: LongHistory, how: HowRead, limits: Limits) -> None:
        self._history = history
        self._limits = limits
        self._stream: Stream | None = None
        self.is_convicted = False
        with suppress(Unfit):
            self._stream = stream_of_run(how.model, how.initial)

    def __iter__(self) -> Iterator[Op]:
        clock = self._limits.clock
        for number, op in enumerate(self._history):
            if self._stream is not None:
                try:
                    self._stream.see(op)
                except Violated:  # a checker of whole keys explains it
                    self._stream, self.is_convicted = None, True
                except (Unfit, HistoryError):
                    self._stream = None
            if number % _LOOK_EVERY == 0 and clock is not None and clock() == math.inf:
                raise Interrupted
            yield op

    def result(self) -> CheckResult | None:
        """Return the result if all registers are linearizable."""
        if self._stream is None or not self._stream.observed:
            return None
        return Linearizable.proven(self._stream.keys, self._stream.operations)


class _AsItFits:
    """Has a checker judge a long history: in portions if it can, else as a whole."""

    def __init__(self, main: DataChecker, wrong: HowRead | None, history: LongHistory) -> None:
        """`wrong`: how to read the history, if it has a register that is known to be wrong."""
        self.name = main.name
        self._main = main
        self._wrong = wrong
        self._history = history

    def check(self, beginning: History, evidence: Evidence) -> CheckResult:
        if isinstance(self._main, KeyChecker):
            try:
                return self._main.check_portions(self._history.portions(), evidence)
            except Unfit:
                pass  # one key has most of the operations
        if isinstance(self._main, Transactions) and self._main.is_divisible:
            with suppress(Unfit):
                return judge_in_parts(self._main, self._history, evidence)
        if self._wrong is not None:
            return judge_in_pieces(self._history.path, self._wrong, math.inf)
        return apart(lambda: _judge_whole(self._main, self._history, evidence))


def _judge_whole(main: DataChecker, history: LongHistory, evidence: Evidence) -> CheckResult:
    """Judge a history in memory, if it fits into that."""
    try:
        with memory.limited(evidence.limits.memory_mib):
            memory.assert_fits(history.path)
            evidence = msgspec.structs.replace(evidence, spread=None)
            return run_checker(main, read_history(history.path), evidence)
    except memory.OutOfMemory as error:
        return CheckResult(Verdict.UNKNOWN, error.reason, hint=error.hint)
