"""Waits for the events of a history file that another process writes."""

import os
import signal
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from types import FrameType
from typing import Final

from labrys.control.interruption import Interruption

_POLL_S: Final = 0.2
_UNSEEN_S: Final = 10.0
"""A writer on another host, or of another user, counts as gone after this time without an event."""
_GRACE_S: Final = 1.0
"""How long after a signal the verdict on the events so far may take."""


class _WithGrace(Interruption):
    """A signal ends the wait for more events, and raises KeyboardInterrupt a moment later."""

    @contextmanager
    def installed(self) -> Iterator[Interruption]:
        before = signal.getsignal(signal.SIGALRM)
        try:
            with super().installed():
                yield self
        finally:
            if self.count:
                signal.setitimer(signal.ITIMER_REAL, 0)
                signal.signal(signal.SIGALRM, before)

    def _handle(self, number: int, frame: FrameType | None) -> None:
        if not self.count:
            signal.signal(signal.SIGALRM, signal.default_int_handler)
            signal.setitimer(signal.ITIMER_REAL, _GRACE_S)
        super()._handle(number, frame)


def while_written(path: Path, interruption: Interruption) -> Callable[[], bool]:
    """Return a function that waits a moment and says whether more of a file can come.

    That is until its writer has closed it, or somebody interrupts.
    """
    has_writer = is_over = False

    def more() -> bool:
        nonlocal has_writer, is_over
        if is_over or interruption.asked.wait(_POLL_S):
            return False
        if _is_open_for_writing(path):
            has_writer = True
        else:  # there is one more look at what was written before the end
            is_over = has_writer or time.time() - path.stat().st_mtime > _UNSEEN_S
        return True

    return more


def _is_open_for_writing(path: Path) -> bool:
    """Whether a process that can be seen from here may write to the file."""
    wanted = str(path.resolve())
    for descriptor in _descriptors():
        with suppress(OSError, StopIteration):
            if os.readlink(descriptor) == wanted:
                info = Path(descriptor.replace("/fd/", "/fdinfo/")).read_text()
                flags = next(line for line in info.splitlines() if line.startswith("flags:"))
                if int(flags.split()[1], 8) & os.O_ACCMODE != os.O_RDONLY:
                    return True
    return False


def _descriptors() -> Iterator[str]:
    """Yield the open files of all processes."""
    for process in os.listdir("/proc"):
        if process.isdecimal():
            with suppress(OSError):  # it has ended, or it is somebody else's
                for name in os.listdir(f"/proc/{process}/fd"):
                    yield f"/proc/{process}/fd/{name}"
