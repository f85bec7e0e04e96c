"""Notices that a promise of progress is broken while the run goes on."""

from collections.abc import Sequence
from typing import Final

from labrys.checkers.checker import Evidence
from labrys.checkers.history import MAIN, Operation, Phases
from labrys.checkers.op import Op, OpType
from labrys.checkers.run.liveness import Liveness
from labrys.checkers.verdict import Finding, Verdict

_MARGIN: Final = 0.125
"""As a part of the limit. A wait is first looked at after twice as much, because a fault may excuse
its beginning."""


def stall_among(events: Sequence[Op], liveness: Liveness, evidence: Evidence) -> Finding | None:
    """Return the stall that the events of a wait prove, if it exceeds the promise by a margin.

    With that margin, a repetition of the run with other timing still shows the stall.
    """
    assert liveness.progress_within_s, "without a limit, no stall is a violation"
    measure = liveness.measure(evidence, Phases(()))
    for operation in _paired(events):
        measure.see(operation, MAIN)
    result = measure.result()
    if result.verdict is not Verdict.INVALID:
        return None
    has_margin = result.data["stall"]["seconds"] >= (1 + _MARGIN) * liveness.progress_within_s
    return result.findings[0] if has_margin else None


def _paired(events: Sequence[Op]) -> list[Operation]:
    """Return the operations that were invoked among these events, in that order."""
    ends: dict[int | str, Op] = {}
    found = []
    for op in reversed(events):
        if op.type is OpType.INVOKE:
            found.append(Operation(op, ends.pop(op.process, None)))
        else:
            ends[op.process] = op
    return found[::-1]
