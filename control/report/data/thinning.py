"""Which operations a page holds: all of them, or of very many a sample that says what it left out.

A sample alone would be useless where it matters. So whatever a finding names is kept, and every
operation around the findings and around the beginning and the end of faults.
"""

from collections.abc import Iterable, Mapping, Sequence
from heapq import heappop, heappush
from typing import Final

import msgspec

from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.report.data.anomalies import named_indices
from labrys.control.report.data.batches import Batch, Paired, batches
from labrys.control.report.data.operations import Operation, Timeline
from labrys.control.report.data.totals import Totals
from labrys.control.report.data.windows import Moment, Windows
from labrys.control.report.schema import FaultData

OPS_WHOLE_MAX: Final = 100_000
"""As many operations a page holds without leaving any out."""
OPS_SAMPLED: Final = 40_000
"""About as many are left of more, besides those that matter."""
SAMPLED_BYTES: Final = 32_000_000
"""Fewer are left if their events would take more memory."""
FAULTS_KEPT: Final = 50
"""Faults around which nothing is left out: those after which the cluster took longest to answer."""
FINDINGS_KEPT: Final = 50
"""Findings of a checker around which nothing is left out."""
WINDOW_OPS_MAX: Final = 2_000
"""Operations kept before the end of a violation, and after it."""
_VIOLATIONS_KEPT: Final = 10
"""Violations of a checker with so many around; others have as many as a fault."""
_AROUND: Final = 100
_MARGIN_US: Final = 250_000


class Kept(msgspec.Struct, frozen=True):
    """The operations of a page, in order of invocation."""

    operations: list[Operation]
    stride: int
    """One in so many is kept where nothing asks for more; 1: nothing is left out."""


def in_one_pass(
    operations: Iterable[Paired],
    checkers: Mapping[str, CheckResult],
    faults: Sequence[FaultData],
    totals: Totals,
    stride: int,
) -> Kept:
    """Keep one operation in `stride` and the ones that matter, and let `totals` see all."""
    is_invalid = any(check.verdict is Verdict.INVALID for check in checkers.values())
    windows = Windows(WINDOW_OPS_MAX if is_invalid else _AROUND)
    findings, worst = _Findings(checkers, windows), _WorstFaults(faults, totals, windows)
    chosen: list[Paired] = []
    for batch in batches(operations):
        chosen += batch.operations[-totals.count % stride :: stride]
        totals.add(batch)
        chosen += findings.named_in(batch)
        worst.update()
        windows.see(batch)
    worst.finish()
    by_index = {each.invoke.index: each for each in (*chosen, *windows.finish())}
    in_order = (by_index[index] for index in sorted(by_index))
    return Kept([Operation(each.invoke, each.completion) for each in in_order], stride)


class _Findings:
    """Moves the window of each finding to the last of its operations so far."""

    def __init__(self, checkers: Mapping[str, CheckResult], windows: Windows) -> None:
        self._windows = windows
        self._findings: list[tuple[set[int], int]] = []
        """The events that each finding names, and the size of its window."""
        for check in checkers.values():
            for number, finding in enumerate(check.findings[:FINDINGS_KEPT]):
                is_violation = check.verdict is Verdict.INVALID and number < _VIOLATIONS_KEPT
                count_max = WINDOW_OPS_MAX if is_violation else _AROUND
                self._findings.append(({*named_indices(finding)}, count_max))
        self._named = {index for indices, _ in self._findings for index in indices}
        self._spans: dict[int, tuple[int, int]] = {}

    def named_in(self, batch: Batch) -> list[Operation]:
        """Return the operations of the next batch that a finding names."""
        named = self._named
        found = [
            Operation(each.invoke, each.completion)
            for each in (batch.operations if named else ())
            if each.invoke.index in named or (each.completion and each.completion.index in named)
        ]
        timeline = Timeline([op for each in found for op in each.events])
        for number, (indices, count_max) in enumerate(self._findings if found else ()):
            if span := timeline.span(indices):
                times = (*span, *self._spans.get(number, ()))
                start, end = self._spans[number] = min(times), max(times)
                moment = Moment(end, start - _MARGIN_US, end + _MARGIN_US, count_max)
                self._windows.add(number, moment)
        return found


class _WorstFaults:
    """Keeps windows at the start, the undo and the recovery of the faults that were worst."""

    def __init__(self, faults: Sequence[FaultData], totals: Totals, windows: Windows) -> None:
        self._recoveries = totals.recovered
        self._windows = windows
        self._unranked: dict[int | None, list[FaultData]] = {}
        """By the time of their undo."""
        self._worst: list[tuple[int, int]] = []
        """A heap of recovery times, each with the negated id of its fault."""
        for fault in faults:
            self._unranked.setdefault(fault.undone, []).append(fault)
            self._add(fault, "applied", fault.applied)
            self._add(fault, "undone", fault.undone)

    def update(self) -> None:
        """Rank the faults whose recovery has become known."""
        while self._recoveries.settled:
            self._rank(self._recoveries.settled.pop())

    def finish(self) -> None:
        """Rank the remaining faults."""
        for undone in [*self._unranked]:
            self._rank(undone)

    def _rank(self, undone: int | None) -> None:
        recovered = self._recoveries.after(undone)
        recovery_us = 0 if recovered is None or undone is None else recovered - undone
        for fault in self._unranked.pop(undone, ()):
            self._add(fault, "recovered", recovered)
            heappush(self._worst, (recovery_us, -fault.id))
            if len(self._worst) > FAULTS_KEPT:
                mildest = -heappop(self._worst)[1]
                for stage in ("applied", "undone", "recovered"):
                    self._windows.drop((mildest, stage))

    def _add(self, fault: FaultData, stage: str, at: int | None) -> None:
        if at is not None:
            moment = Moment(at, at - _MARGIN_US, at + _MARGIN_US, _AROUND)
            self._windows.add((fault.id, stage), moment)
