"""The settings page of a node's clocks: creates and changes it, and measures the effect.

    python3 -m labrys.control.nemesis.clocks.clock_page make PAGE    create it, unless it exists
    python3 -m ... set PAGE CODE '{"wall_ns": -1000000000}'

Clock faults upload this file and `clock_vdso` to each node and run them there, so they use only the
standard library. `set` runs with the shim (see clock_shim.c), so it reads the same clocks as the
database. CODE is a file with the machine code of clock_vdso.c. It prints the difference of these
clocks to the kernel's, before and after, how many processes use them, and why others do not:

    {"before": {...}, "after": {...}, "wall_rate": 1.0, "monotonic_rate": 1.0, "strobe_ns": 0,
     "processes": 1, "unreachable": null}

Settings that are not given are reset: the wall clock is right again. The monotonic clock, which may
never step back, keeps its offset and runs at the kernel's rate.
"""

import contextlib
import ctypes
import fcntl
import json
import mmap
import os
import struct
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

from labrys.control.nemesis.clocks import clock_vdso
from labrys.control.nemesis.clocks.clock_vdso import HEAD, MAGIC, place_of_slot

# As in clock_settings.h. Two slots follow the magic and the generation.
_SLOT = struct.Struct("=qqdqqqdq")
_BYTES = HEAD.size + 2 * _SLOT.size

_WATCH_NS = 50_000_000
"""How long to measure rates."""
_STROBES = 3
_STROBE_LEAST_NS = 500_000_000
"""How many periods, and how long at least, to watch for both ends of a strobe: on a busy machine
this process runs only now and then."""
_NEAR_NS = 20_000
"""Two readings of the kernel's clock this close together are precise enough for the one between."""
_CLOCKS = {"wall_ns": time.CLOCK_REALTIME, "monotonic_ns": time.CLOCK_MONOTONIC}


class _Reading(NamedTuple):
    at_ns: int
    """The kernel's time at the reading."""
    ahead_ns: int


def make(path: str) -> None:
    """Create a page without any clock change, unless it exists.

    A process of an earlier run may still have the old page mapped. A new file would not reach it,
    and truncating the old one would kill it with SIGBUS.
    """
    with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
        if len(page := file.read()) == _BYTES and page.startswith(MAGIC):
            return
    with open(f"{path}.new", "wb") as file:
        file.write(HEAD.pack(MAGIC, 0) + bytes(2 * _SLOT.size))
    os.replace(f"{path}.new", path)


def change(path: str, wanted: dict[str, float], mono_ns: int) -> None:
    """Publish new settings; `mono_ns` is the kernel's monotonic clock now.

    `wall_ns`, `wall_drift`, `strobe_ns`, `strobe_half_ns` and `mono_drift` hold from now on;
    `skip_ns` is added to what the monotonic clock has gained already.
    """
    with open(path, "r+b") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        page = mmap.mmap(file.fileno(), _BYTES)
        magic, generation = HEAD.unpack_from(page)
        assert magic == MAGIC, f"{path} is not a clock page"
        old, new = place_of_slot(generation), place_of_slot(generation + 1)
        page[new : new + _SLOT.size] = settle(page[old : old + _SLOT.size], wanted, mono_ns)
        # One aligned, atomic store; pack_into writes byte by byte.
        ctypes.c_uint64.from_buffer(page, 8).value = generation + 1


def settle(old: bytes, wanted: dict[str, float], mono_ns: int) -> bytes:
    """Return the settings that follow the old ones at the time `mono_ns`."""
    base_ns, _, _, _, _, gained_ns, drift, _ = _SLOT.unpack(old)
    gained_ns += int((mono_ns - base_ns) * drift) + int(wanted.get("skip_ns", 0))
    return _SLOT.pack(
        mono_ns,
        int(wanted.get("wall_ns", 0)),
        wanted.get("wall_drift", 0.0),
        int(wanted.get("strobe_ns", 0)),
        int(wanted.get("strobe_half_ns", 0)),
        gained_ns,
        wanted.get("mono_drift", 0.0),
        0,
    )


def _change_and_watch(path: str, code: str, wanted: dict[str, float]) -> dict[str, object]:
    true_ns = ctypes.CDLL(None).labrys_true_ns
    true_ns.restype = ctypes.c_int64
    before = _offsets(true_ns)
    change(path, wanted, true_ns(time.CLOCK_MONOTONIC))
    users, others, hidden = _processes(path)
    reached, reason = clock_vdso.change(
        others,
        Path(code).read_bytes(),
        lambda old, at_ns: settle(old, wanted, at_ns),
        lambda: true_ns(time.CLOCK_MONOTONIC),
    )
    after = _offsets(true_ns)
    least_ns = most_ns = after["wall_ns"]
    if wanted.get("strobe_ns"):
        limit_ns = max(_STROBE_LEAST_NS, int(2 * _STROBES * wanted["strobe_half_ns"]))
        for _ in _until(true_ns, limit_ns):
            wall_ns = _offsets(true_ns)["wall_ns"]
            least_ns, most_ns = min(least_ns, wall_ns), max(most_ns, wall_ns)
            if most_ns - least_ns >= 0.9 * abs(wanted["strobe_ns"]):
                break
    rates = dict.fromkeys(_CLOCKS, 1.0)
    if wanted.get("wall_drift") or wanted.get("mono_drift"):
        rates = _rates(true_ns)
    return {
        "before": before,
        "after": after,
        "wall_rate": round(rates["wall_ns"], 5),
        "monotonic_rate": round(rates["monotonic_ns"], 5),
        "strobe_ns": most_ns - least_ns,
        "processes": users + reached,
        "unreachable": reason or (None if users + reached else hidden),
    }


def _offsets(true_ns: Callable[[int], int]) -> dict[str, int]:
    """Return how far the clocks are ahead of the kernel's."""
    return {name: _read(true_ns, clock).ahead_ns for name, clock in _CLOCKS.items()}


def _rates(true_ns: Callable[[int], int]) -> dict[str, float]:
    """Measure how fast the clocks run, relative to the kernel's."""
    firsts = {name: _read(true_ns, clock) for name, clock in _CLOCKS.items()}
    for _ in _until(true_ns, _WATCH_NS):
        pass
    rates = {}
    for name, first in firsts.items():
        last = _read(true_ns, _CLOCKS[name])
        rates[name] = 1 + (last.ahead_ns - first.ahead_ns) / (last.at_ns - first.at_ns)
    return rates


def _read(true_ns: Callable[[int], int], clock: int) -> _Reading:
    """Return the best of several tries: this process may be preempted between two readings."""
    best_ns, best = 1 << 62, _Reading(0, 0)
    for _ in range(20):
        begun_ns = true_ns(clock)
        read_ns = time.clock_gettime_ns(clock)
        ended_ns = true_ns(clock)
        if ended_ns - begun_ns < best_ns:
            best_ns, at_ns = ended_ns - begun_ns, (begun_ns + ended_ns) // 2
            best = _Reading(at_ns, read_ns - at_ns)
        if best_ns < _NEAR_NS:
            break
    return best


def _until(true_ns: Callable[[int], int], limit_ns: int) -> Iterator[None]:
    """Yield every millisecond until the limit, by the kernel's clock."""
    ends_ns = true_ns(time.CLOCK_MONOTONIC) + limit_ns
    while true_ns(time.CLOCK_MONOTONIC) < ends_ns:
        yield
        time.sleep(0.001)


def _processes(path: str) -> tuple[int, list[int], str | None]:
    """Count the other processes that have mapped this page; return those that should have, and why
    some cannot be looked at."""
    path = os.path.realpath(path)
    users, others, hidden = 0, [], None
    for entry in os.listdir("/proc"):
        if not entry.isdecimal() or int(entry) == os.getpid():
            continue
        try:
            with open(f"/proc/{entry}/maps") as maps:
                has_mapped_it = any(line.rstrip("\n").endswith(f" {path}") for line in maps)
            users += has_mapped_it
            if not has_mapped_it and _was_started_with(entry, path):
                others.append(int(entry))
        except PermissionError:
            if _is_own(entry):
                continue  # protected by other means: it belongs to the machine
            hidden = (
                "root is not allowed to inspect other users' processes; grant it CAP_SYS_PTRACE"
            )
        except OSError:
            continue  # it has ended
    return users, others, hidden


def _is_own(pid: str) -> bool:
    with contextlib.suppress(OSError):
        return os.stat(f"/proc/{pid}").st_uid == os.geteuid()
    return True


def _was_started_with(pid: str, path: str) -> bool:
    with open(f"/proc/{pid}/environ", "rb") as environ:
        for variable in environ.read().split(b"\0"):
            name, _, value = variable.partition(b"=")
            if name == b"LABRYS_CLOCK_PAGE":
                return os.path.realpath(os.fsdecode(value)) == path
    return False


if __name__ == "__main__":
    if sys.argv[1] == "make":
        make(sys.argv[2])
    else:
        print(json.dumps(_change_and_watch(sys.argv[2], sys.argv[3], json.loads(sys.argv[4]))))
