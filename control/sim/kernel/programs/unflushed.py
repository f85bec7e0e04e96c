"""What a node sends while writes to its data are not flushed.

A correct program may do that, if it flushes in the background or the message promises nothing. So
it is never a verdict: only an event for faults, and a hint if it happens nearly every time.

Writes to a file count as one until a flush or a send follows them.
"""

import re
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Final

from labrys.control.nemesis.disks.places import without_numbers

_COUNT_MIN: Final = 10
_SHARE_MIN: Final = 0.9
_SHARED_MEMORY: Final = re.compile(r".+-shm|.+-lock|lock\.mdb")
"""The files that SQLite and LMDB make anew after a crash, and so never flush."""


@dataclass(slots=True)
class _Write:
    name: str
    number: int
    """Of the last one among the writes of the node."""
    followed_by: set[bool] = field(default_factory=set)
    """For each send after it: whether it went to a client."""


class Unflushed:
    """The writes of one node."""

    def __init__(self, exists: Callable[[int], bool]) -> None:
        """`exists` says whether an inode still has a name."""
        self.number = 0
        """Of the last write."""
        self.writes: dict[int, _Write] = {}
        """By inode: those that no flush has covered."""
        self._exists = exists
        self._counts: Counter[str] = Counter()
        self._early: Counter[tuple[bool, str]] = Counter()
        """By whether it went to a client, and name: how often a send came before the flush."""

    def wrote(self, inode: int, name: str) -> None:
        """Note a write."""
        if _SHARED_MEMORY.fullmatch(name):
            return
        self.number += 1
        write = self.writes.get(inode)
        if write is None or write.followed_by:
            write = self.writes[inode] = _Write(without_numbers(name), 0)
            self._counts[write.name] += 1
        write.number = self.number

    def flushed(self, inode: int, number: int) -> None:
        """Note the end of a flush that began after the write with this number."""
        if inode in self.writes and self.writes[inode].number <= number:
            del self.writes[inode]

    def sent(self, *, to_client: bool) -> list[str]:
        """Note a send; return the files for whose unflushed writes it is the first of its kind."""
        names = []
        for inode, write in list(self.writes.items()):
            if to_client in write.followed_by:
                continue
            write.followed_by.add(to_client)
            if self._exists(inode):
                self._early[to_client, write.name] += 1
                names.append(write.name)
            else:
                del self.writes[inode]
        return names

    def habits(self) -> Iterator[str]:
        """Yield what nearly always came before the flush, in words; answers to clients first."""
        for (to_client, name), count in sorted(self._early.items(), reverse=True):
            if count >= max(_COUNT_MIN, _SHARE_MIN * self._counts[name]):
                what = "answered clients" if to_client else "sent to other nodes"
                yield f"{what} while writes to {name} were unflushed"
