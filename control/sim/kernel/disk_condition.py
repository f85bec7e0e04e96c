"""A disk fault of a simulated program: labrys answers each operation on its data.

The modes are those of `labrys.control.sim.disk_fault`. Unlike there, the files are real ones.
"""

from collections.abc import Callable
from errno import EIO, ENOSPC
from typing import Final

from labrys.control.nemesis.disks import fuse
from labrys.control.nemesis.disks.room import Room
from labrys.control.sim.disk_fault import Condition

FLUSH: Final = "flush"
OPERATIONS: Final = {
    **{"F": FLUSH, "D": FLUSH, "R": "read", "N": "create", "O": "open"},
    **{"W": "append", "A": "append", "Z": "append"},
}
"""By the letter in `guest.c`: the name for `Condition.meet`. `D` flushes like fdatasync(2), `A`
allocates, and `Z` sets a size."""


class DiskCondition(Condition):
    """The fault, and its effects."""

    short = 0
    """How many writes wrote only a part."""
    _capacity_bytes = 0
    _taken_bytes: Callable[[], int] | None = None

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

    def measure_with(self, taken_bytes: Callable[[], int]) -> None:
        """Let a full disk get back the room of files that shrink or are removed from now on."""
        if self.mode == fuse.FULL:
            self._capacity_bytes, self._taken_bytes = taken_bytes() + self.room_bytes, taken_bytes

    def admit_write(self, room: Room, size: int, low: int, high: int) -> int:
        """Like `admit`, for a write to a file of this size; return how many of its bytes fit."""
        self.admit("append", 0)
        if self.mode != fuse.FULL:
            return high - low
        free_bytes = self._free_bytes(room.missing_bytes(size, low, high))
        end = room.fitting_end(size, low, high, free_bytes)
        if end == low:
            self._fail(ENOSPC)
        self.short += end < high
        self.room_bytes -= room.missing_bytes(size, low, end)
        return end - low

    def admit_reservation(self, room: Room, size: int, low: int, high: int) -> int:
        """The same for fallocate(2), which gets all or nothing."""
        self.admit("append", 0)
        if self.mode == fuse.FULL:
            wanted_bytes = room.missing_bytes(size, low, high)
            if wanted_bytes > self._free_bytes(wanted_bytes):
                self._fail(ENOSPC)
            self.room_bytes -= wanted_bytes
        return high - low

    def _free_bytes(self, wanted_bytes: int) -> int:
        if wanted_bytes > self.room_bytes and self._taken_bytes is not None:
            self.room_bytes = max(self._capacity_bytes - self._taken_bytes(), self.room_bytes)
        return self.room_bytes

    def meet_flush_of(self, inode: int) -> None:
        """Let the first flush of a file fail in the mode `lost-flush`; raises OSError."""
        if self.mode == fuse.LOST_FLUSH and inode not in self.flushed:
            self.flushed.add(inode)
            self._fail(EIO)
