"""Faults of a simulated disk: operations fail, or wait.

The modes and the operations they affect are those of the real faulty disk
(`labrys.control.nemesis.disks.fuse`). An operation that waits blocks the greenlet that called it.
"""

import errno
import os
from collections.abc import Mapping
from typing import Any, Final, Protocol

from labrys.control.nemesis.disks import fuse
from labrys.control.sim.simulator import SECOND_NS, Signal, World

_KINDS: Final[Mapping[str, frozenset[str]]] = {
    "append": frozenset({fuse.WRITE}),
    "rewrite": frozenset({fuse.WRITE}),
    "cut": frozenset({fuse.WRITE, fuse.FSYNC}),
    "flush": frozenset({fuse.FSYNC}),
    "flush_directory": frozenset({fuse.FSYNC}),
    "create": frozenset({fuse.NAME}),
    "rename": frozenset({fuse.NAME}),
    "remove": frozenset({fuse.NAME}),
    "read": frozenset({fuse.READ}),
    "open": frozenset(),
}
"""The file system operation for each one of a simulated disk. Opening a file for writing fails
only on a read-only disk."""


class Crash(Exception):
    """The machine lost its power."""


class _File(Protocol):
    @property
    def is_dirty(self) -> bool: ...


class _Wait(Signal):
    """An operation that waits."""

    __slots__ = ("is_crash",)

    def __init__(self) -> None:
        super().__init__()
        self.is_crash = False


class Condition(fuse.Condition):
    """A disk fault and its effects."""

    def __init__(self, world: World, wish: Mapping[str, Any]) -> None:
        """`wish` is the command for a real disk."""
        super().__init__(dict(wish), 0)
        self._world = world
        self._fails_once = bool(wish.get("once"))
        self._waits: dict[_Wait, None] = {}
        self._flushed: set[_File] = set()
        """The files that were flushed already, in the mode `lost-flush`."""

    @property
    def makes_wait(self) -> bool:
        """Whether operations may wait, and so must be called in a greenlet."""
        return self.mode in (fuse.SLOW, fuse.HANG)

    @property
    def waiting(self) -> int:
        """Return how many operations wait now."""
        return len(self._waits)

    def meet(self, what: str) -> None:
        """Make an operation wait or fail, if the fault says so; raises OSError, or Crash."""
        if self.mode == fuse.READONLY:
            if what != "read":
                self._fail(errno.EROFS)
        elif self.operations & _KINDS[what]:
            if self.mode == fuse.ERROR and not (self._fails_once and self.failed):
                self._fail(errno.EIO)
            if self.mode == fuse.HANG:
                self._wait(float("inf"))
            if self.mode == fuse.SLOW:
                self._wait(self.delay_s * SECOND_NS)

    def meet_flush(self, inode: _File) -> None:
        """Let the first flush of a file fail in the mode `lost-flush`; raises OSError."""
        if self.mode == fuse.LOST_FLUSH and inode not in self._flushed:
            self._flushed.add(inode)
            if inode.is_dirty:
                self._fail(errno.EIO)

    def let_go(self) -> None:
        """Release the waiting operations."""
        for wait in self._waits:
            self._world.set(wait)

    def crash(self) -> None:
        """Drop the waiting operations: their process is gone."""
        for wait in self._waits:
            wait.is_crash = True
            self._world.set(wait)

    def _fail(self, number: int) -> None:
        self.failed += 1
        raise OSError(number, os.strerror(number))

    def _wait(self, timeout_ns: float) -> None:
        wait = _Wait()
        self.held += 1
        self._waits[wait] = None
        try:
            self._world.wait(wait, timeout_ns)
        finally:
            del self._waits[wait]
        if wait.is_crash:
            raise Crash
