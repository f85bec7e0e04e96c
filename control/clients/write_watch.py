"""Follows the writes of a run with a limit on stalls. Whatever reacts to a stall asks here."""

from collections.abc import Callable, Sequence
from typing import Final

from labrys.checkers.history import FAIL, INVOKE, OK
from labrys.checkers.op import NEMESIS, Op
from labrys.checkers.run.facts.timeline import serves
from labrys.workloads.generator import NEVER

_LOOKS_EVERY: Final = 0.25
_KEPT: Final = 2
"""How often a long wait is reported, and how far back, as multiples of the limit."""


class WriteWatch:
    """Since when the clients have been waiting for a write, or NEVER."""

    def __init__(self, limit_s: float) -> None:
        self.limit_ns = round(limit_s * 1e9)
        self.waiting_ns = NEVER
        """When the first write began since the last one that was served."""
        self.silent_ns = NEVER
        """When the first write began since the last one with a known outcome."""
        self.failing_ns = NEVER
        """When the first write failed since the last one that was acknowledged."""
        self.sent_ns = self.nemesis_ns = 0
        """When the last operation began, and when the nemesis last acted."""
        self.on_long_wait: Callable[[Sequence[Op]], None] = lambda events: None
        """Gets the clients' events of a wait again and again, once it is well past the limit."""
        self._events: list[Op] = []
        self._due_ns = NEVER

    def see(self, event: Op, *, is_write: bool) -> None:
        """Take the next event."""
        if event.process == NEMESIS:
            self.nemesis_ns = event.time
            return
        if event.type is INVOKE:
            self.sent_ns = event.time
            if is_write and self.silent_ns == NEVER:
                self.silent_ns = event.time
                if self.waiting_ns == NEVER:
                    self.waiting_ns, self._events = event.time, []
                    self._due_ns = event.time + round((1 + _LOOKS_EVERY) * self.limit_ns)
        elif is_write and event.type is OK:
            self.waiting_ns = self.silent_ns = self.failing_ns = NEVER
        elif is_write:
            if not serves(event):
                self.failing_ns = min(self.failing_ns, event.time)
            if self.failing_ns == NEVER:  # A refusal does not end a wait with a failed write.
                self.waiting_ns = self.silent_ns = NEVER
            elif event.type is FAIL:
                self.silent_ns = NEVER
        if self.waiting_ns != NEVER:
            self._events.append(event)
            if event.time >= self._due_ns:
                self._report(event.time)

    def _report(self, now_ns: int) -> None:
        self._due_ns = now_ns + round(_LOOKS_EVERY * self.limit_ns)
        self._events = [op for op in self._events if op.time >= now_ns - _KEPT * self.limit_ns]
        self.on_long_wait(self._events)
