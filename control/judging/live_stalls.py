"""Notices that a promise of progress is broken while the run goes on."""

from collections.abc import Callable, Sequence
from typing import Final

from labrys.checkers.checker import Evidence
from labrys.checkers.history import MAIN, Operation, Phases
from labrys.checkers.op import Op, OpType
from labrys.checkers.run.facts.timeline import serves
from labrys.checkers.run.liveness import Liveness
from labrys.checkers.verdict import Finding, Verdict

_LOOKS_EVERY: Final = 0.25
_KEPT: Final = 2
"""How often it looks during a wait, and how far back, as multiples of the promised time."""


class LiveStalls:
    """Gives the liveness checker the requests since the last write that was served.

    It first does so when the promise is exceeded by a margin, so that a repetition of the run with
    other timing still shows the stall.
    """

    def __init__(self, liveness: Liveness, evidence: Callable[[], Evidence]) -> None:
        """`evidence` returns the faults and the standstills so far."""
        assert liveness.progress_within_s, "without a limit, no stall is a violation"
        self._liveness, self._evidence = liveness, evidence
        self._promised_ns = liveness.progress_within_s * 1e9
        self._is_read = liveness.traffic.is_read
        self._waiting: list[Op] = []
        """The events of clients, from the invocation of a write on."""
        self._due_ns = 0.0
        self._has_failed = False

    def see(self, op: Op) -> Finding | None:
        """Take one more event of a client, and return the stall if there is one."""
        is_write, is_invoke = not self._is_read(op), op.type is OpType.INVOKE
        if not self._waiting:
            if is_write and is_invoke:
                self._waiting.append(op)
                self._due_ns = op.time + (1 + _LOOKS_EVERY) * self._promised_ns
        elif is_write and not is_invoke and self._ends_wait(op):
            self._waiting.clear()
        else:
            self._waiting.append(op)
            if op.time >= self._due_ns:
                return self._look(op.time)
        return None

    def _ends_wait(self, end: Op) -> bool:
        """Take the end of a write. A refusal does not end a wait in which a write has failed."""
        self._has_failed = end.type is not OpType.OK and (self._has_failed or not serves(end))
        return not self._has_failed

    def _look(self, now_ns: int) -> Finding | None:
        self._due_ns = now_ns + _LOOKS_EVERY * self._promised_ns
        since_ns = now_ns - _KEPT * self._promised_ns
        self._waiting = [op for op in self._waiting if op.time >= since_ns]
        measure = self._liveness.measure(self._evidence(), Phases(()))
        for operation in _paired(self._waiting):
            measure.see(operation, MAIN)
        result = measure.result()
        if result.verdict is not Verdict.INVALID:
            return None
        # A fault may excuse the first part of the wait, and so use up the margin.
        length_ns = result.data["stall"]["seconds"] * 1e9
        has_margin = length_ns >= (1 + _LOOKS_EVERY / 2) * self._promised_ns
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
