"""One memory limit for a whole check: for reading the history and for every checker."""

import os
import resource
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import lru_cache
from pathlib import Path
from typing import Final

from labrys.checkers.formats.text_file import read_head, unpacked_size

MIB: Final = 2**20
_EVENT_BYTES_MIN: Final = 150
"""What an event in memory takes at least, besides its text."""
_FRESH_NS: Final = 10_000_000


_SIZE, _RESIDENT, _DATA = 0, 1, 5
"""Fields of /proc/self/statm."""
_CGROUP_LIMITS: Final = (
    "/sys/fs/cgroup/memory.max",
    "/sys/fs/cgroup/memory/memory.limit_in_bytes",
)


class OutOfMemory(MemoryError):
    """Too little memory, with the reason and a hint."""

    def __init__(self, reason: str, hint: str) -> None:
        super().__init__(reason)
        self.reason = reason
        self.hint = hint


@contextmanager
def limited(memory_mib: int) -> Iterator[None]:
    """Raise `OutOfMemory` when this block needs more memory than that, or more than is free."""
    free_mib = _free_mib()
    allowed_mib = min(memory_mib, free_mib)
    before = resource.getrlimit(resource.RLIMIT_DATA)
    resource.setrlimit(resource.RLIMIT_DATA, (_statm(_DATA) + allowed_mib * MIB, before[1]))
    try:
        yield
    except MemoryError as error:
        resource.setrlimit(resource.RLIMIT_DATA, before)
        hint = f"raise --check-memory, which is {memory_mib:,} MiB"
        if free_mib < memory_mib:
            hint = f"only {free_mib:,} MiB are free here: use a larger machine"
        raise OutOfMemory(str(error) or f"reached {allowed_mib:,} MiB of memory", hint) from None
    finally:
        resource.setrlimit(resource.RLIMIT_DATA, before)


def assert_fits(path: Path) -> None:
    """Raise MemoryError if a history is certainly too large to be read. Raises OSError."""
    size = unpacked_size(path)
    head = read_head(path)
    events = size * head.count("\n") // max(1, len(head))
    least_mib = (size + events * _EVENT_BYTES_MIN) // MIB
    if least_mib > _free_mib():
        raise MemoryError(f"this history needs about {least_mib * 3 // 2:,} MiB of memory")


def resident_mib() -> float:
    """Return the memory that this process uses, or used up to 10 ms ago.

    A check looks at it for each key, and to read it takes as long as to judge a short one.
    """
    return _resident_mib(time.monotonic_ns() // _FRESH_NS)


@lru_cache(maxsize=1)
def _resident_mib(moment: int) -> float:
    return _statm(_RESIDENT) / MIB


def _statm(field: int) -> int:
    """Return a field of /proc/self/statm in bytes."""
    pages = Path("/proc/self/statm").read_text().split()[field]
    return int(pages) * os.sysconf("SC_PAGE_SIZE")


def _free_mib() -> int:
    """Return how much memory is left for this process, on this machine or in this container."""
    lines = Path("/proc/meminfo").read_text().splitlines()
    free = next(int(line.split()[1]) << 10 for line in lines if line.startswith("MemAvailable:"))
    for limit in _CGROUP_LIMITS:
        with suppress(OSError, ValueError):  # there is no such file, or no limit in it
            free = min(free, int(Path(limit).read_text()))
    for kind, field in ((resource.RLIMIT_AS, _SIZE), (resource.RLIMIT_DATA, _DATA)):
        allowed, _ = resource.getrlimit(kind)
        if allowed != resource.RLIM_INFINITY:
            free = min(free, allowed - _statm(field))
    return max(0, free // MIB)
