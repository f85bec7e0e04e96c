"""Handles Ctrl-C: the first one ends the run in order, the second one only cleans up."""

import signal
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType


class Interrupted(BaseException):
    """Raised in the main thread by a signal while nothing is recorded yet.

    It is not a subclass of Exception, like KeyboardInterrupt, so that no general handler catches
    it.
    """


class _ReentrantEvent(threading.Event):
    """An event that a signal handler can set, even if the code that it interrupts is using it."""

    def __init__(self) -> None:
        super().__init__()
        self._cond = threading.Condition(threading.RLock())


class Interruption:
    """Counts the requests to stop.

    A signal only sets `asked`, which the run checks, so that the history is recorded to its end;
    see also `raised`.
    """

    def __init__(self) -> None:
        self.asked: threading.Event = _ReentrantEvent()
        self.count = 0
        self._eager = False

    @property
    def impatient(self) -> bool:
        """Whether to undo and remove, and skip everything else: there was more than one signal."""
        return self.count > 1

    @contextmanager
    def raised(self) -> Iterator[None]:
        """Have the first signal in this block raise `Interrupted` in the main thread.

        For the set-up, when there is no history to keep yet.
        """
        try:
            self._eager = True
            yield
        finally:
            self._eager = False

    @contextmanager
    def installed(self) -> Iterator["Interruption"]:
        """Handle SIGINT, SIGTERM and SIGHUP in this block. Only the main thread may do so."""
        numbers = [signal.SIGINT, signal.SIGTERM]
        if signal.getsignal(signal.SIGHUP) is not signal.SIG_IGN:  # as under nohup
            numbers.append(signal.SIGHUP)
        before = {number: signal.signal(number, self._handle) for number in numbers}
        try:
            yield self
        finally:
            for number, handler in before.items():
                signal.signal(number, handler)

    def _handle(self, number: int, frame: FrameType | None) -> None:
        self.count += 1
        self.asked.set()
        if self._eager:
            self._eager = False
            raise Interrupted


@contextmanager
def sigterm_as_ctrl_c() -> Iterator[None]:
    """Have SIGTERM raise KeyboardInterrupt, so that a command cleans up wherever it is."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    before = signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        yield
    finally:
        signal.signal(signal.SIGTERM, before)


@contextmanager
def unless_interrupted(interruption: Interruption) -> Iterator[None]:
    """Like `Interruption.raised`, but also for a signal that came before the block."""
    with interruption.raised():
        if interruption.count:
            raise Interrupted
        yield


class Deadline(threading.Event):
    """The request to stop, which a signal or a time on the monotonic clock makes."""

    def __init__(self, asked: threading.Event, until_s: float) -> None:
        super().__init__()
        self._asked, self._until_s = asked, until_s

    def is_set(self) -> bool:
        return self._asked.is_set() or time.monotonic() >= self._until_s
