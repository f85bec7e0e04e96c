"""Judges the history of a long run, which is never held in memory.

Figures are taken in one pass, in which registers are judged, too. What that does not prove is
left to `strategies`.
"""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final

from labrys.checkers._support.reads import is_of_run
from labrys.checkers._support.supplements import Supplement, is_needless
from labrys.checkers.checker import (
    Checker,
    DataChecker,
    Evidence,
    KeyChecker,
    Limits,
    run_checker,
)
from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.history import History, HistoryError
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.live.long_history import LongHistory, paired
from labrys.checkers.live.register import Unfit, Violated
from labrys.checkers.live.stream import Stream, stream_of
from labrys.checkers.op import Op
from labrys.checkers.run.measure import Measuring
from labrys.checkers.verdict import CheckResult, Finding, Verdict
from labrys.control.interruption import Interrupted
from labrys.control.judging.strategies import _judge_apart, judge_events
from labrys.control.judging.when_lost import moments_of_loss

_LOOK_EVERY: Final = 10_000
"""After so many events, look whether the user still wants to know."""


def judge_long(
    main: DataChecker,
    others: Sequence[Checker],
    history: LongHistory,
    evidence: Evidence,
) -> dict[str, CheckResult]:
    """Return the results of all checkers by name.

    `main` is the one for the data of the clients. Raises HistoryError, and Interrupted once the
    user does not want to wait.
    """
    measures = {
        checker.name: checker.measure(evidence, history.phases)
        for checker in others
        if isinstance(checker, Measuring)
    }
    judged = _Judged(history, main, evidence.limits)
    for operation in paired(judged):
        phase = history.phases.of(operation.call)
        for measure in measures.values():
            measure.see(operation, phase)
    beginning = history.beginning()
    as_it_fits = _AsItFits(main, history.file)
    results = {main.name: judged.result() or run_checker(as_it_fits, beginning, evidence)}
    for checker in others:
        if checker.name in measures:
            results[checker.name] = measures[checker.name].result()
        elif is_of_run(checker):  # it looks at other evidence
            results[checker.name] = run_checker(checker, beginning, evidence)
        elif not is_needless(checker, results.values()):
            results[checker.name] = _judge_other(checker, history, evidence)
    return results


def _judge_other(checker: Checker, history: LongHistory, evidence: Evidence) -> CheckResult:
    """Run one more checker of the clients' data: a supplement in portions, if it can be."""
    if isinstance(checker, Supplement) and isinstance(checker, KeyChecker):
        with suppress(Unfit):
            return checker.check_portions(history.portions(_with_calls=True), evidence)
    return _judge_apart(checker, history.path, evidence)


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

    def __init__(self, history: LongHistory, main: DataChecker, limits: Limits) -> None:
        self._history = history
        self._limits = limits
        self._stream: Stream | None = None
        with suppress(Unfit):
            self._stream = stream_of(main, of_run=True)

    def __iter__(self) -> Iterator[Op]:
        clock = self._limits.clock
        for number, op in enumerate(self._history):
            if self._stream is not None:
                try:
                    self._stream.see(op)
                except (Violated, Unfit, HistoryError):  # a strategy tells what is wrong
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
    """A checker that judges a file, whichever history it is given."""

    def __init__(self, main: DataChecker, events: EventFile) -> None:
        self.name = main.name
        self._main = main
        self._events = events

    def check(self, beginning: History, evidence: Evidence) -> CheckResult:
        return judge_events(self._main, self._events, evidence)
