"""One memory limit for a whole check: for reading the history and for every checker.

A timer looks at the size of the process and raises `OutOfMemory` at the limit. The kernel's limit
lies a little higher, and only stops what takes much at once. If it refused a small object, Python
could not even handle the error: it tries for ever, and no signal reaches it.

Without /proc, as on macOS, the timer looks at the peak size, and there is no kernel limit.
"""

import os
import resource
import signal
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import lru_cache
from pathlib import Path
from types import FrameType
from typing import Any, Final

from labrys.checkers.formats.text_file import read_head, unpacked_size

MIB: Final = 2**20
_EVENT_BYTES_MIN: Final = 150
"""What an event in memory takes at least, besides its text."""
_OF_OTHER_RECORDS: Final = 5
"""Records that are not events like ours take this many times as much while they are read."""
_FRESH_NS: Final = 10_000_000
_LOOK_EVERY_S: Final = 0.01
"""Of CPU time."""
_RESERVE_MIB: Final = 32
"""More than small objects can take between two looks."""


_STATM: Final = Path("/proc/self/statm")
_SIZE, _RESIDENT, _DATA = 0, 1, 5
"""Fields of that file."""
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

    def __reduce__(self) -> tuple[Any, ...]:
        return OutOfMemory, (self.reason, self.hint)


@contextmanager
def limited(memory_mib: int) -> Iterator[None]:
    """Raise `OutOfMemory` when this block needs more memory than that, or more than is free."""
    free_mib = memory_left_mib()
    reserve_mib = min(_RESERVE_MIB, free_mib // 2)
    allowed_mib = min(memory_mib, free_mib - reserve_mib)
    reason = f"reached {allowed_mib:,} MiB of memory"
    hint = f"raise --check-memory, which is {memory_mib:,} MiB"
    if allowed_mib < memory_mib:
        hint = f"only {free_mib:,} MiB of memory are free; use a larger machine"
    ceiling = _statm(_DATA) + allowed_mib * MIB
    before = resource.getrlimit(resource.RLIMIT_DATA)
    try:
        if _STATM.exists():
            resource.setrlimit(resource.RLIMIT_DATA, (ceiling + reserve_mib * MIB, before[1]))
        with _Watch(ceiling, reason, hint).installed():
            yield
    except MemoryError as error:
        resource.setrlimit(resource.RLIMIT_DATA, before)
        raise OutOfMemory(str(error) or reason, hint) from None
    finally:
        resource.setrlimit(resource.RLIMIT_DATA, before)


class _Watch:
    """Raises `OutOfMemory` in the main thread when the process has grown beyond a ceiling."""

    def __init__(self, ceiling_bytes: int, reason: str, hint: str) -> None:
        self._ceiling_bytes = ceiling_bytes
        self._reason = reason
        self._hint = hint

    @contextmanager
    def installed(self) -> Iterator[None]:
        if threading.current_thread() is not threading.main_thread():
            yield
            return
        before = signal.signal(signal.SIGPROF, self)
        timer = signal.setitimer(signal.ITIMER_PROF, _LOOK_EVERY_S, _LOOK_EVERY_S)
        try:
            yield
        finally:
            signal.setitimer(signal.ITIMER_PROF, *timer)
            signal.signal(signal.SIGPROF, before)

    def __call__(self, number: int, frame: FrameType | None) -> None:
        if isinstance(sys.exception(), GeneratorExit):
            return  # Python would only print an error in the clean-up of a generator.
        size_bytes = _statm(_DATA)
        if size_bytes > self._ceiling_bytes:
            self._ceiling_bytes = size_bytes + 2 * MIB  # so that cleaning up is left alone
            raise OutOfMemory(self._reason, self._hint)


def _watch_in_child() -> None:
    """A forked process has the limit of its parent, but not its timer."""
    if isinstance(signal.getsignal(signal.SIGPROF), _Watch):
        signal.setitimer(signal.ITIMER_PROF, _LOOK_EVERY_S, _LOOK_EVERY_S)


os.register_at_fork(after_in_child=_watch_in_child)


def assert_fits(path: Path, *joined: Path) -> None:
    """Raise MemoryError if a history is certainly too large to be read. Raises OSError."""
    least_mib = sum(map(history_least_mib, (path, *joined)))
    if least_mib > memory_left_mib():
        raise MemoryError(f"this history needs about {least_mib * 3 // 2:,} MiB of memory")


def history_least_mib(path: Path) -> int:
    """Return what a history takes in memory at least, by how its file begins. Raises OSError."""
    size = unpacked_size(path)
    head = read_head(path)
    events = size * head.count("\n") // max(1, len(head))
    return (size + events * _EVENT_BYTES_MIN) // MIB


def loaded_mib(path: Path) -> int:
    """Return about what it takes to load a history. Raises OSError."""
    return history_least_mib(path) * (1 if "invoke" in read_head(path) else _OF_OTHER_RECORDS)


def resident_mib() -> float:
    """Return the memory that this process uses, or used up to 10 ms ago.

    A check looks at it for each key, and to read it takes as long as to judge a short one.
    """
    return _resident_mib(time.monotonic_ns() // _FRESH_NS)


@lru_cache(maxsize=1)
def _resident_mib(moment: int) -> float:
    return _statm(_RESIDENT) / MIB


def _statm(field: int) -> int:
    """Return a field of /proc/self/statm in bytes, or else the peak resident size."""
    try:
        pages = _STATM.read_text().split()[field]
    except OSError:
        unit_bytes = 1 if sys.platform == "darwin" else 1024
        return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * unit_bytes
    return int(pages) * os.sysconf("SC_PAGE_SIZE")


def memory_left_mib() -> int:
    """Return how much memory is left for this process, on this machine or in this container."""
    try:
        lines = Path("/proc/meminfo").read_text().splitlines()
        free = next(int(one.split()[1]) << 10 for one in lines if one.startswith("MemAvailable:"))
    except OSError:
        free = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    for limit in _CGROUP_LIMITS:
        with suppress(OSError, ValueError):  # there is no such file, or no limit in it
            free = min(free, int(Path(limit).read_text()))
    for kind, field in ((resource.RLIMIT_AS, _SIZE), (resource.RLIMIT_DATA, _DATA)):
        allowed, _ = resource.getrlimit(kind)
        if allowed != resource.RLIM_INFINITY:
            free = min(free, allowed - _statm(field))
    return max(0, free // MIB)
