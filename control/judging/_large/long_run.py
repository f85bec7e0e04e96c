"""Judges the history of a long run, which is never held in memory.

One pass takes the figures. Another proves the registers, so that only the suspects among them
are read again. Other data is left to `strategies`.
"""

import math
from collections.abc import Callable, Collection, Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from functools import partial
from threading import Event
from typing import Final, TypeGuard

from labrys.checkers._responses.calls_file import with_calls
from labrys.checkers._responses.checker import Responses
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
from labrys.checkers.formats._streaming.spool import in_batches
from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.history import History, HistoryError
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.live._large.sieve import sift
from labrys.checkers.live.long_history import LongHistory, paired
from labrys.checkers.live.register import Unfit
from labrys.checkers.live.stream import stream_of
from labrys.checkers.op import Op
from labrys.checkers.run.measure import Measuring
from labrys.checkers.verdict import CheckResult, Finding, Verdict
from labrys.control._host.cores import usable_cores
from labrys.control.errors import MachineError
from labrys.control.forking import Died, forked_map
from labrys.control.interruption import Interrupted
from labrys.control.judging._rules.facts import Results
from labrys.control.judging.strategies import _judge_apart, judge_events
from labrys.control.judging.when_lost import moments_of_loss

_BATCH_OPERATIONS: Final = 200
_FORKING_EVENTS: Final = 300_000
"""From this length on, the two passes run at the same time."""
_SKEW: Final = 10
"""A suspect key is expected to have at most this many times the operations of an average one."""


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
    beginning = history.beginning()
    passes = [
        partial(_measured, others, history, evidence),
        partial(_of_registers, main, others, history, evidence),
    ]
    known = _all_results(passes, evidence.limits, may_fork=len(history) >= _FORKING_EVENTS)
    as_it_fits = _AsItFits(main, history.file)
    results = {main.name: known.get(main.name) or run_checker(as_it_fits, beginning, evidence)}
    for checker in others:
        if is_needless(checker, results.values()):
            continue
        if checker.name in known:
            results[checker.name] = known[checker.name]
        elif is_of_run(checker):  # it looks at other evidence
            results[checker.name] = run_checker(checker, beginning, evidence)
        else:
            results[checker.name] = _judge_other(checker, history, evidence)
    return results


def _all_results(
    passes: Sequence[Callable[[], Results]], limits: Limits, *, may_fork: bool
) -> Results:
    stop, results = _Impatience(limits), {}
    parts: Generator[Results | Died[int], None, None] = (each() for each in passes)
    if may_fork and usable_cores() > 1:
        parts = forked_map(lambda n: passes[n](), range(len(passes)), jobs=len(passes), stop=stop)
    with closing(parts):
        for part in parts:
            if isinstance(part, Died):
                raise MachineError(f"a checker process died: {part}")
            results.update(part)
    if stop.is_set():
        raise Interrupted
    return results


def _measured(checkers: Sequence[Checker], history: LongHistory, evidence: Evidence) -> Results:
    """Return the results of the checkers that need each operation once."""
    measures = {
        checker.name: checker.measure(evidence, history.phases)
        for checker in checkers
        if isinstance(checker, Measuring)
    }
    ops = _Impatience(evidence.limits).events_of(history._batches())
    phase_of = history.phases.of
    for batch in in_batches(paired(ops), _BATCH_OPERATIONS):
        phases = [phase_of(operation.invoke.index) for operation in batch]
        for measure in measures.values():
            see = measure.see
            for operation, phase in zip(batch, phases, strict=True):
                see(operation, phase)
    return {name: measure.result() for name, measure in measures.items()}


def _of_registers(
    main: DataChecker, others: Sequence[Checker], history: LongHistory, evidence: Evidence
) -> Results:
    """Return the results of the checkers of registers, as far as the sieve leads to them."""
    results: Results = {}
    with suppress(Unfit, HistoryError):  # a strategy tells what is wrong
        stream = stream_of(main, of_run=True)
        assert isinstance(main, Linearizable), "no other checker has a stream"
        responses = next((one for one in others if _has_same_registers(one, main)), None)
        ops = _Impatience(evidence.limits).events_of(history._batches())
        ops = with_calls(ops, history.path) if responses else ops
        sifted = sift(ops, stream, with_refusals=responses is not None)
        del stream

        def portions(keys: Collection[str | None]) -> Iterator[History]:
            return history._portions_of(keys, min(1, _SKEW * len(keys) / sifted.keys))

        found = main.proven(sifted.keys, sifted.operations)
        if sifted.suspects:
            found = main.check_portions(portions(sifted.suspects), evidence)
            if found.verdict is Verdict.ERROR or "keys" not in found.data:
                return {}
            rest = sifted.keys - found.data["keys"], sifted.operations - found.data["ops"]
            found = main.together([found, main.proven(*rest)])
        results[main.name] = found
        if responses is not None and found.verdict is not Verdict.INVALID:
            left = portions(sifted.refusing) if sifted.refusing else ()
            results[responses.name] = responses.check_portions(left, evidence, sifted.refusals)
    return results


def _has_same_registers(checker: Checker, main: Linearizable) -> TypeGuard[Responses]:
    """Whether a checker judges the refusals of the registers as `main` reads them."""
    return (
        isinstance(checker, Responses)
        and checker.of_registers
        and checker._initial is main.how.get("initial") is None
        and main.how.get("nil_read") != "any"
    )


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


class _Impatience(Event):
    """Is set once the user does not want to wait for the verdict."""

    def __init__(self, limits: Limits) -> None:
        super().__init__()
        self._clock = limits.clock

    def is_set(self) -> bool:
        return self._clock is not None and self._clock() == math.inf

    def events_of(self, batches: Iterable[list[Op]]) -> Iterator[Op]:
        """Yield the events until then. Raises Interrupted."""
        for batch in batches:
            if self.is_set():
                raise Interrupted
            yield from batch


class _AsItFits:
    """A checker that judges a file, whichever history it is given."""

    def __init__(self, main: DataChecker, events: EventFile) -> None:
        self.name = main.name
        self._main = main
        self._events = events

    def check(self, beginning: History, evidence: Evidence) -> CheckResult:
        return judge_events(self._main, self._events, evidence)
