"""A disk fault of a simulated program: labrys answers each operation on its data.

The modes are those of `labrys.control.sim.disk_fault`. Unlike there, the files are real ones.
"""

from errno import EIO
from typing import Final

from labrys.control.disks import fuse
from labrys.control.sim.disk_fault import Condition

FLUSH: Final = "flush"
OPERATIONS: Final = {"F": FLUSH, "W": "append", "R": "read", "N": "create", "O": "open"}
"""By the letter in `guest.c`: the name for `Condition.meet`."""


class DiskCondition(Condition):
    """The fault, and its effects."""

    short = 0
    """How many writes wrote only a part."""

    def admit(self, operation: str, growth: int) -> int:
        """Make an operation wait or fail; return by how much the file may grow. Raises OSError, and
        Crash if the process dies meanwhile."""
        self.meet(operation)
        if self.mode != fuse.FULL or not growth:
            return growth
        room = min(growth, self.room_bytes)
        self.room_bytes -= room
        self.short += 0 < room < growth
        self.failed += not room
        return room

    def meet_flush_of(self, inode: int) -> None:
        """Let the first flush of a file fail in the mode `lost-flush`; raises OSError."""
        if self.mode == fuse.LOST_FLUSH and inode not in self.flushed:
            self.flushed.add(inode)
            self._fail(EIO)
