"""Judges the history of a long run, which is never held in memory.

One pass takes the figures and the overview. Another proves the registers, so that only the suspects
among them are read again, or divides other data into portions. The rest is left to `strategies`.
"""

from collections.abc import Callable, Collection, Generator, Iterable, Iterator, Sequence
from contextlib import ExitStack, closing, suppress
from functools import cached_property, partial
from itertools import chain
from typing import Final, TypeGuard

import msgspec

from labrys.checkers.checker import Checker, DataChecker, Evidence, KeyChecker, judged, run_checker
from labrys.checkers.history import History, HistoryError, Operation
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.long.long_history import LongHistory
from labrys.checkers.long.pairing import OpenPairs, operations_of
from labrys.checkers.long.portions import Portions
from labrys.checkers.long.register import Unfit
from labrys.checkers.long.sieve import sift
from labrys.checkers.long.stream import stream_of
from labrys.checkers.op import Op
from labrys.checkers.responses.calls_file import with_calls
from labrys.checkers.responses.checker import Responses
from labrys.checkers.run.measure import Measuring
from labrys.checkers.support.reads import is_of_run
from labrys.checkers.support.supplements import Supplement, is_needless
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.checkers.wording import with_op_numbers
from labrys.control.base.forking import Died, forked_map
from labrys.control.base.interruption import Interrupted
from labrys.control.errors import MachineError
from labrys.control.judging.long.progress import CheckProgress
from labrys.control.judging.long.strategies import judge_apart, judge_events
from labrys.control.judging.rules.facts import Part, Results
from labrys.control.judging.rules.overview import Overview, Survey

_FIGURES, _DATA = _PASSES = range(2)
_FORKING_EVENTS: Final = 100_000
"""From this length on, the two passes run at the same time."""
_SKEW: Final = 10
"""A suspect key is expected to have at most this many times the operations of an average one."""
_DIVIDING_SHARE: Final = 0.3


def judge_long(
    main: DataChecker,
    others: Sequence[Checker],
    history: LongHistory,
    evidence: Evidence,
    survey: Survey | None = None,
    say: Callable[[str], None] = lambda line: None,
) -> dict[str, CheckResult]:
    """Return the results of all checkers by name, and let `survey` see the history.

    `main` is the one for the data of the clients. Raises HistoryError, and Interrupted once the
    user does not want to wait.
    """
    evidence = msgspec.structs.replace(evidence, operations=history.operations)
    progress = CheckProgress(evidence.limits, say, len(history), len(_PASSES))
    survey, checkers = survey or Survey(history.phases), [main, *others]
    passes = _Passes(main, others, history, evidence, progress)

    def one(number: int) -> tuple[Results, Overview | None]:
        return passes.figures(survey) if number == _FIGURES else (passes.data(), None)

    parts: Generator[tuple[Results, Overview | None] | Died[int], None, None]
    parts = (one(number) for number in _PASSES)
    if len(history) >= _FORKING_EVENTS:
        parts = forked_map(one, _PASSES, jobs=len(_PASSES), stop=progress)
    known: Results = {}
    with closing(parts):
        for part in parts:
            if isinstance(part, Died):
                raise MachineError(f"a checker process died: {part}")
            known, survey.overview = known | part[0], part[1] or survey.overview
    if progress.is_set():
        raise Interrupted
    results: Results = {}
    for checker in (each for each in checkers if not is_needless(each, results.values())):
        # The others look at the logs and the end states.
        found = known.get(checker.name)
        results[checker.name] = found or run_checker(checker, passes.beginning, evidence)
    return results


def judge_long_part(
    history: LongHistory, evidence: Evidence, checker: Checker, part: Part
) -> CheckResult:
    """Run one checker on a part of a history, which is loaded only if the checker needs that."""

    def operations() -> Iterator[Operation]:
        return operations_of(part(history))

    def judge(beginning: History) -> CheckResult:
        if isinstance(checker, Measuring):
            measure = checker.measure(evidence, history.phases)
            for operation in operations():
                measure.see(operation, history.phases.of(operation.call))
            return measure.result()
        if isinstance(checker, KeyChecker):
            with suppress(Unfit), history.divided(part(history)) as portions:
                return checker.check_portions(portions, evidence)
        return judged(checker, History(part(with_calls(history, history.path))), evidence)

    evidence = msgspec.structs.replace(evidence, operations=operations)
    return run_checker(_AsItFits(checker.name, judge), History(()), evidence)


class _Passes:
    """The two readings of a history."""

    def __init__(
        self,
        main: DataChecker,
        others: Sequence[Checker],
        history: LongHistory,
        evidence: Evidence,
        progress: CheckProgress,
    ) -> None:
        self._main = main
        self._checkers = [main, *others]
        self._history = history
        self._evidence = evidence
        self._progress = progress
        self._cleanup = ExitStack()
        self.beginning = history.beginning()

    def figures(self, survey: Survey) -> tuple[Results, Overview]:
        """Return the results of the checkers that need each operation once, and the overview."""
        phases, pairs = self._history.phases, OpenPairs()
        measures = {
            checker.name: checker.measure(self._evidence, phases)
            for checker in self._checkers
            if isinstance(checker, Measuring)
        }
        takers = [survey.see, *(measure.see for measure in measures.values())]
        for events in chain(self._batches(_FIGURES), [None]):
            survey.see_events(events or ())
            operations = [*(pairs.rest() if events is None else pairs.ended_by(events))]
            their_phases = [phases.of(operation.invoke.index) for operation in operations]
            for see in takers:
                for operation, phase in zip(operations, their_phases, strict=True):
                    see(operation, phase)
        return {name: measure.result() for name, measure in measures.items()}, survey.overview

    def data(self) -> Results:
        """Return the results of the checkers that need more of the clients' data at a time."""
        results = {
            name: msgspec.structs.replace(one, findings=tuple(map(with_op_numbers, one.findings)))
            for name, one in self._of_registers().items()
        }
        with self._cleanup:
            for checker in self._of_data:
                if checker.name not in results and not is_needless(checker, results.values()):
                    as_it_fits = _AsItFits(checker.name, partial(self._judge, checker))
                    results[checker.name] = run_checker(as_it_fits, self.beginning, self._evidence)
        return results

    @cached_property
    def _of_data(self) -> list[Checker]:
        return [one for one in self._checkers if not (is_of_run(one) or isinstance(one, Measuring))]

    def _judge(self, checker: Checker, beginning: History) -> CheckResult:
        is_divisible = checker is self._main or isinstance(checker, Supplement)
        if is_divisible and isinstance(checker, KeyChecker) and (portions := self._portions):
            share = (1 - _DIVIDING_SHARE) / len(self._of_data)
            each = self._progress.through(portions, lambda _: 1 / len(portions), _DATA, share)
            if beginning is not self.beginning:  # `run_checker` has a doubt about the values.
                each = (one.doubts[0].other() if one.doubts else one for one in each)
            return checker.check_portions(each, self._evidence)
        if checker is self._main:
            return judge_events(self._main, self._history.file, self._evidence)
        return judge_apart(checker, self._history.path, self._evidence)

    @cached_property
    def _portions(self) -> Portions | None:
        with suppress(Unfit):
            ops = chain.from_iterable(self._batches(_DATA, _DIVIDING_SHARE))
            return self._cleanup.enter_context(self._history.divided(ops))
        return None

    def _batches(self, place: int, share: float = 1) -> Iterable[list[Op]]:
        count = max(1, len(self._history))
        batches = self._history.batches()
        return self._progress.through(batches, lambda ops: len(ops) / count, place, share)

    def _of_registers(self) -> Results:
        """Return the results of the checkers of registers, as far as the sieve leads to them."""
        main, history, evidence = self._main, self._history, self._evidence
        results: Results = {}
        with suppress(Unfit, HistoryError):  # a strategy tells what is wrong
            if self.beginning.doubts:
                return {}
            stream = stream_of(main, of_run=True)
            assert isinstance(main, Linearizable), "no other checker has a stream"
            responses = next((c for c in self._checkers if _has_same_registers(c, main)), None)
            ops: Iterable[Op] = chain.from_iterable(self._batches(_DATA))
            ops = with_calls(ops, history.path) if responses else ops
            sifted = sift(ops, stream, with_refusals=responses is not None)
            del stream

            def portions(keys: Collection[str | None]) -> Iterator[History]:
                return history.portions_of(keys, min(1, _SKEW * len(keys) / sifted.keys))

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
        and checker.initial is main.how.get("initial") is None
        and main.how.get("nil_read") != "any"
    )


class _AsItFits:
    """A checker that judges the whole file, although it is given only the beginning."""

    def __init__(self, name: str, judge: Callable[[History], CheckResult]) -> None:
        self.name = name
        self._judge = judge

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        return self._judge(history)
