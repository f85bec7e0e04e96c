"""Ends runs in order, also those that forked workers and their branches are playing."""

import mmap
import threading

from labrys.control.base.interruption import Interruption


class SharedEvent(threading.Event):
    """An event in memory that forks share. It can be polled, but not waited for."""

    def __init__(self) -> None:
        super().__init__()
        self._memory = mmap.mmap(-1, 1)

    def is_set(self) -> bool:
        return bool(self._memory[0])

    def set(self) -> None:
        self._memory[0] = 1

    def clear(self) -> None:
        self._memory[0] = 0


class SharedStop(Interruption):
    """Setting `asked` acts like the first Ctrl-C, here and in every process that was forked since.

    A signal could not do that: a terminal sends its own to all workers, and two skip the checks.
    """

    def __init__(self) -> None:
        self.asked = SharedEvent()
        self._eager = False

    @property
    def count(self) -> int:  # type: ignore[override]  # No signal handler is installed for it.
        """1 after the request, and 0 before it."""
        return int(self.asked.is_set())
