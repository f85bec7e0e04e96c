"""Waits for the events of a history file that another process writes."""

import os
import signal
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from types import FrameType
from typing import Final, NamedTuple

from labrys.checkers.formats.packed import open_lines, stored_path
from labrys.checkers.long.register import Unfit
from labrys.control.base.interruption import Interruption

_POLL_S: Final = 0.2
_UNSEEN_S: Final = 10.0
"""A file has ended after this time without a change and without a writer: one may open it for each
event, or be on another host."""
_HEAD_BYTES: Final = 4096
_GRACE_S: Final = 1.0
"""How long after a signal the verdict on the events so far may take."""


class WithGrace(Interruption):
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

    That is until nobody has had it open for writing for a while, or somebody interrupts. It raises
    Unfit once if what was there is gone: the file was cut, or replaced by another one.
    """
    seen = _Seen.of(path)
    age_s = 0.0 if seen is None else time.time() - seen.changed_ns / 1e9
    written_at = time.monotonic() - max(0.0, age_s)
    is_over = was_replaced = False

    def more() -> bool:
        nonlocal seen, written_at, is_over, was_replaced
        if is_over or interruption.asked.wait(_POLL_S):
            return False
        before, seen = seen, _Seen.of(path)
        if seen != before or _is_open_for_writing(path):
            written_at = time.monotonic()
        else:  # there is one more look at what was written before the end
            is_over = time.monotonic() - written_at > _UNSEEN_S
        if not was_replaced and not (before and seen and seen.continues(before)):
            was_replaced = True
            raise Unfit("the file was truncated or replaced while labrys was reading it")
        return True

    return more


class _Seen(NamedTuple):
    """How a file looked."""

    inode: int | None
    """None once its run has compressed it."""
    size_bytes: int
    changed_ns: int
    head: bytes

    @classmethod
    def of(cls, path: Path) -> "_Seen | None":
        """None: it is not there."""
        with suppress(OSError), open_lines(path) as file:
            facts = (stored := stored_path(path)).stat()
            head, inode = file.read(_HEAD_BYTES), facts.st_ino if stored == path else None
            return cls(inode, file.seek(0, os.SEEK_END), facts.st_mtime_ns, head)
        return None

    def continues(self, before: "_Seen") -> bool:
        has_grown = self.size_bytes >= before.size_bytes and self.head.startswith(before.head)
        return self.inode in (before.inode, None) and has_grown


def _is_open_for_writing(path: Path) -> bool:
    """Whether a process that can be seen from here may write to the file."""
    wanted = str(stored_path(path).resolve())
    for descriptor in _descriptors():
        with suppress(OSError, StopIteration):
            if os.readlink(descriptor) == wanted:
                info = Path(descriptor.replace("/fd/", "/fdinfo/")).read_text()
                flags = next(line for line in info.splitlines() if line.startswith("flags:"))
                if int(flags.split()[1], 8) & os.O_ACCMODE != os.O_RDONLY:
                    return True
    return False


def _descriptors() -> Iterator[str]:
    """Yield the open files of all processes; nothing on a system without /proc."""
    for process in os.listdir("/proc") if os.path.isdir("/proc") else ():
        if process.isdecimal():
            with suppress(OSError):  # it has ended, or it is somebody else's
                for name in os.listdir(f"/proc/{process}/fd"):
                    yield f"/proc/{process}/fd/{name}"
