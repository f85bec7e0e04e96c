"""Changes the clocks of processes that do not call the C library: Go programs, static binaries.

They call the vDSO, a small library that the kernel maps into every process. The code of
`clock_vdso.c` is written to its unused end, and its clock functions jump there. The kernel gives
the process its own copy on the first write, so other processes are not affected.

The settings are part of that code, so a process that starts later has the right time until the next
change. Like `clock_page` this runs on the node, and uses only the standard library.
"""

import contextlib
import ctypes
import errno
import os
import struct
import time
from collections.abc import Callable, Iterator
from typing import Final

MAGIC: Final = b"labrys 1"
HEAD: Final = struct.Struct("=8sQ")
_SLOT_BYTES: Final = 64
# The same as in clock_vdso.c.
_FUNCTIONS: Final = (b"__vdso_clock_gettime", b"__vdso_gettimeofday", b"__vdso_time")

_AHEAD_NS: Final = 50_000_000
"""Settings are written this long before they apply, so that they are complete in time."""
_STOPS_WITHIN_S: Final = 2.0

_JUMP: Final = struct.Struct("=Bi")
_SYMBOL: Final = struct.Struct("=IBBHQQ")
_SEIZE, _INTERRUPT, _DETACH, _PEEK_USER = 0x4206, 0x4207, 17, 3
_RIP: Final = 16 * 8
_ANY_THREAD: Final = 0x40000000
"""__WALL: waitpid also accepts threads that are not children."""


class Unreachable(Exception):
    """Why the clocks of a process cannot be changed."""


def change(
    pids: list[int], code: bytes, settle: Callable[[bytes, int], bytes], now_ns: Callable[[], int]
) -> tuple[int, str | None]:
    """Change the clocks of processes; return how many were changed, and why another one was not.

    `settle` returns new settings for the old ones and the time from which they apply. `now_ns` is
    the kernel's monotonic clock. Returns when the settings apply.
    """
    reached, reason = 0, None
    holds_at_ns = 0
    for pid in pids:
        try:
            with open(f"/proc/{pid}/mem", "r+b", buffering=0) as memory:
                page = _find_page(pid, memory.fileno(), code)
                magic_and_generation = os.pread(memory.fileno(), HEAD.size, page)
                _, generation = HEAD.unpack(magic_and_generation)
                old = os.pread(memory.fileno(), _SLOT_BYTES, page + place_of_slot(generation))
                with _writable(pid, memory.fileno(), page):
                    holds_at_ns = now_ns() + _AHEAD_NS
                    new = settle(old, holds_at_ns)
                    os.pwrite(memory.fileno(), new, page + place_of_slot(generation + 1))
                    os.pwrite(memory.fileno(), HEAD.pack(MAGIC, generation + 1), page)
            reached += 1
        except (FileNotFoundError, ProcessLookupError):
            continue  # it has ended
        except (OSError, Unreachable) as error:
            reason = f"process {pid}: {error}"
    while now_ns() < holds_at_ns:
        time.sleep(0.001)
    return reached, reason


def _writable(pid: int, memory: int, page: int) -> contextlib.AbstractContextManager[object]:
    """Return a block in which the settings can be written.

    Some kernels let only the tracer of a process write to its read-only memory.
    """
    try:
        os.pwrite(memory, MAGIC, page)
    except OSError as error:
        if error.errno != errno.EIO:
            raise
        return _stopped(pid)
    return contextlib.nullcontext()


def place_of_slot(generation: int) -> int:
    """Return where the settings of a generation are, from the magic on."""
    return HEAD.size + (generation & 1) * _SLOT_BYTES


def _find_page(pid: int, memory: int, code: bytes) -> int:
    """Return the address of the settings; writes the code there first if it is missing."""
    begin, end = _vdso(pid)
    image = os.pread(memory, end - begin, begin)
    place = image.find(MAGIC)
    if place < 0:
        place = _install(pid, memory, code, begin, image) + code.index(MAGIC)
    return begin + place


def _vdso(pid: int) -> tuple[int, int]:
    with open(f"/proc/{pid}/maps") as maps:
        for line in maps:
            if line.endswith("[vdso]\n"):
                begin, end = line.split()[0].split("-")
                return int(begin, 16), int(end, 16)
    raise Unreachable("the process has no vDSO for labrys to patch")


def _install(pid: int, memory: int, code: bytes, begin: int, image: bytes) -> int:
    if os.uname().machine != "x86_64" or image[4:5] != b"\x02":
        raise Unreachable(
            "the process reads the time without the C library, and labrys can intercept such reads "
            "only on x86-64"
        )
    place = -(-len(image.rstrip(b"\0")) // 64) * 64
    if place + len(code) > len(image):
        raise Unreachable(
            "the process reads the time without the C library, and its vDSO has no room for the "
            "patch that shifts the time"
        )
    functions = _functions(image)
    entries = struct.unpack_from(
        "=3Q", code, code.index(MAGIC) + place_of_slot(0) + 2 * _SLOT_BYTES
    )
    with _stopped(pid) as counters:
        if any(0 < counter - begin - at < _JUMP.size for counter in counters for at in functions):
            raise Unreachable(
                "cannot patch the clock functions while a thread is executing them; the next clock "
                "fault will try again"
            )
        os.pwrite(memory, code, begin + place)
        for at, entry in zip(functions, entries, strict=True):
            os.pwrite(memory, _JUMP.pack(0xE9, place + entry - at - _JUMP.size), begin + at)
    return place


def _functions(image: bytes) -> list[int]:
    """Return the addresses of the vDSO's clock functions."""
    headers, size, count = struct.unpack_from("=Q14xHH", image, 32)
    dynamic = next(
        struct.unpack_from("=Q", image, headers + number * size + 16)[0]
        for number in range(count)
        if struct.unpack_from("=I", image, headers + number * size)[0] == 2
    )
    entries = dict(struct.iter_unpack("=QQ", image[dynamic : dynamic + 16 * 32]))
    names, symbols = entries[5], entries[6]  # the names follow the symbols
    found = {}
    for name, _, _, _, value, _ in _SYMBOL.iter_unpack(
        image[symbols : symbols + (names - symbols) // _SYMBOL.size * _SYMBOL.size]
    ):
        found[image[names + name : image.index(b"\0", names + name)]] = value
    return [found[name] for name in _FUNCTIONS]


@contextlib.contextmanager
def _stopped(pid: int) -> Iterator[list[int]]:
    """Stop all threads of a process without a signal; yields the current address of each."""
    ptrace = ctypes.CDLL(None, use_errno=True).ptrace
    ptrace.argtypes = (ctypes.c_long, ctypes.c_long, ctypes.c_void_p, ctypes.c_void_p)
    ptrace.restype = ctypes.c_long
    stopped: set[int] = set()
    try:
        while new := {int(name) for name in os.listdir(f"/proc/{pid}/task")} - stopped:
            for thread in new:
                if ptrace(_SEIZE, thread, None, None) or ptrace(_INTERRUPT, thread, None, None):
                    raise Unreachable(f"ptrace: {os.strerror(ctypes.get_errno())}")
                _wait_for(thread)
                stopped.add(thread)
        yield [ptrace(_PEEK_USER, thread, _RIP, None) for thread in stopped]
    finally:
        for thread in stopped:
            ptrace(_DETACH, thread, None, None)


def _wait_for(thread: int) -> None:
    deadline = time.monotonic() + _STOPS_WITHIN_S
    while os.waitpid(thread, os.WNOHANG | _ANY_THREAD)[0] == 0:
        if time.monotonic() > deadline:
            raise Unreachable(f"its thread {thread} could not be stopped")
        time.sleep(0.0005)
