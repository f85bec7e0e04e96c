"""Which progress lines of a run are printed. The run's log keeps all of them."""

import time
from collections.abc import Callable
from typing import Final

from labrys.checkers.history import PHASE
from labrys.checkers.op import Op, OpType
from labrys.checkers.text import counted

HEARTBEAT_S: Final = 30.0
"""How often a run without a progress bar reports that it is alive."""


class Routine(str):
    """A line that is only logged: an ordinary step, or something that the verdict will report."""

    __slots__ = ()


def without_routine(say: Callable[[str], None]) -> Callable[[str], None]:
    """Return a function that passes every line except the routine ones to `say`."""
    return lambda line: None if isinstance(line, Routine) else say(line)


class Heartbeat:
    """Watches the operations of a long run, and prints a line at regular intervals."""

    def __init__(
        self, say: Callable[[str], None], clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._say = say
        self._clock = clock
        self._began_s = self._said_s = clock()
        self._phase = "set-up"
        self._succeeded = 0

    def __call__(self, op: Op) -> None:
        if op.type is OpType.INVOKE:
            return
        if op.is_client:
            self._succeeded += op.type is OpType.OK
        elif op.f == PHASE:
            self._phase = str(op.value)
        if (now_s := self._clock()) - self._said_s >= HEARTBEAT_S:
            self._said_s = now_s
            self._say(
                f"running    {now_s - self._began_s:.0f} s, {self._phase} phase, "
                f"{counted(self._succeeded, 'operation')} succeeded"
            )
