"""Decides whether a flush commits the journal, and so makes all earlier names and sizes durable.

This file runs on the nodes, so it uses only the standard library.

ext4 and XFS collect all changes of metadata in one running transaction. A flush commits that
transaction only if it holds a change that the flushed file needs:

- `fdatasync`, `O_DSYNC` and `msync` need the file's creation, its size and its blocks. Overwriting
  blocks that were written before changes none of these.
- `fsync` and `O_SYNC` also need its times, which change with every write, link and rename.
- A directory needs its own entries.

Blocks are allocated when data is written out, so an append joins the transaction of its flush.
Space from fallocate(2) is marked as unwritten, and its first write changes metadata too.
"""

from labrys.control.nemesis.disks.room import END, Ranges, page_down, page_up


class Metadata:
    """What the journal holds of one file or directory. Transactions are numbered from 0."""

    def __init__(self) -> None:
        self._touched_in = -1
        self._reshaped_in = -1
        self._unwritten = Ranges()
        """The pages below the size that were never written."""
        self._unallocated = Ranges()
        """The dirty bytes that will change the size or the blocks once they are written out."""

    def touch(self, transaction: int) -> None:
        """Note a change that only `fsync` waits for."""
        self._touched_in = transaction

    def reshape(self, transaction: int) -> None:
        """Note a change that every flush waits for."""
        self._touched_in = self._reshaped_in = transaction

    def write(self, transaction: int, size: int, low: int, high: int) -> None:
        """Note a write to a file that had this size."""
        self.touch(transaction)
        self._unwritten.add(page_up(size), page_down(low))
        self._unallocated.add(max(low, size), high)
        for start, end in self._unwritten.within(page_down(low), page_up(high)):
            self._unallocated.add(start, end)
            self._unwritten.remove(start, end)

    def resize(self, transaction: int, size: int, new_size: int) -> None:
        """Note a truncation, or an extension by a hole."""
        self.reshape(transaction)
        self._unwritten.add(page_up(size), page_up(new_size))
        self._unwritten.remove(page_up(new_size), END)
        self._unallocated.remove(new_size, END)

    def write_out(self, transaction: int, part: tuple[int, int] | None = None) -> None:
        """Note that the dirty data is on its way to the disk, or only the pages of a part."""
        low, high = (page_down(part[0]), page_up(part[1])) if part else (0, END)
        if self._unallocated.within(low, high):
            self._unallocated.remove(low, high)
            self.reshape(transaction)

    def waits_for(self, transaction: int, *, is_data_only: bool) -> bool:
        """Whether a flush has to commit this transaction, after `write_out`."""
        return transaction == (self._reshaped_in if is_data_only else self._touched_in)
