"""Which operations a page holds: all of them, or of very many a sample that says what it left out.

A sample alone would be useless where it matters. So whatever a finding names is kept, and every
operation around the findings and around the beginning and the end of faults.
"""

from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

import msgspec

from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.report.data.anomalies import named_indices
from labrys.control.report.data.operations import Operation, Timeline
from labrys.control.report.data.totals import Totals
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


class _Moment(NamedTuple):
    """A time around which operations are kept."""

    at: int
    start: int
    end: int
    count_max: int
    """How many are kept before it, and how many after it."""


def kept(timeline: Timeline, checkers: Mapping[str, CheckResult]) -> Kept:
    """Choose the operations that a page holds, without regard to faults."""
    operations = timeline.operations
    if len(operations) <= OPS_WHOLE_MAX:
        return Kept(operations, 1)
    return thinned(operations, checkers, (), Totals(0, ()), OPS_SAMPLED)


def thinned(
    operations: Iterable[Operation],
    checkers: Mapping[str, CheckResult],
    faults: Sequence[FaultData],
    totals: Totals,
    sampled_max: int,
) -> Kept:
    """Choose among very many operations, which are gone through twice, and let `totals` see all.

    About `sampled_max` are left where nothing asks for more.
    """
    named = {
        index
        for check in checkers.values()
        for finding in check.findings[:FINDINGS_KEPT]
        for index in named_indices(finding)
    }
    chosen: dict[int, Operation] = {}
    """By index of the invocation."""
    for operation in operations:
        totals.see(operation)
        if any(op.index in named for op in operation.events):
            chosen[operation.invoke.index] = operation
    moments = [
        *_of_findings(checkers, Timeline([op for one in chosen.values() for op in one.events])),
        *_of_faults(faults, totals),
    ]
    stride = max(1, totals.count // sampled_max)
    for operation in _sampled(operations, moments, stride):
        chosen[operation.invoke.index] = operation
    return Kept([operation for _, operation in sorted(chosen.items())], stride)


def _of_findings(checkers: Mapping[str, CheckResult], named: Timeline) -> Iterator[_Moment]:
    for check in checkers.values():
        for number, finding in enumerate(check.findings[:FINDINGS_KEPT]):
            if (span := named.span(named_indices(finding))) is None:
                continue
            is_violation = check.verdict is Verdict.INVALID and number < _VIOLATIONS_KEPT
            count_max = WINDOW_OPS_MAX if is_violation else _AROUND
            yield _Moment(span[1], span[0] - _MARGIN_US, span[1] + _MARGIN_US, count_max)


def _of_faults(faults: Sequence[FaultData], totals: Totals) -> Iterator[_Moment]:
    """Yield the beginning of the worst faults, and when the cluster had recovered from them."""

    def recovery_us(fault: FaultData) -> int:
        recovered = totals.recovered.after(fault.undone)
        return 0 if recovered is None or fault.undone is None else recovered - fault.undone

    for fault in sorted(faults, key=recovery_us, reverse=True)[:FAULTS_KEPT]:
        for at in (fault.applied, fault.undone, totals.recovered.after(fault.undone)):
            if at is not None:
                yield _Moment(at, at - _MARGIN_US, at + _MARGIN_US, _AROUND)


def _sampled(
    operations: Iterable[Operation], moments: Iterable[_Moment], stride: int
) -> Iterator[Operation]:
    """Yield one in `stride` operations, and those around the `moments`; some more than once."""
    coming = sorted(moments, reverse=True)
    recent: deque[Operation] = deque(maxlen=WINDOW_OPS_MAX)
    after: list[tuple[int, int]] = []
    """Until when, and until which place, every operation is kept."""
    for place, operation in enumerate(operations):
        while coming and coming[-1].at < operation.call_us:
            moment = coming.pop()
            yield from _before(moment, recent)
            after.append((moment.end, place + moment.count_max))
        after = [(end, last) for end, last in after if operation.call_us <= end and place < last]
        if after or place % stride == 0:
            yield operation
        recent.append(operation)
    for moment in coming:
        yield from _before(moment, recent)


def _before(moment: _Moment, recent: Sequence[Operation]) -> Iterator[Operation]:
    for operation in list(recent)[-moment.count_max :]:
        if operation.call_us >= moment.start:
            yield operation
