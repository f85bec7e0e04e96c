"""Uses up the memory of a node until the kernel kills a process there.

This file is uploaded to the node and run there, so it uses only the standard library.

    python3 hog.py PID_FILE MIB_MAX STATS

It asks the kernel to kill that process first, and waits until the memory limit of its control group
changes: with the limit in place it might not even start. Then it allocates memory, at most MIB_MAX,
and frees it once the process is gone. STATS is the file for the amount.
"""

import json
import mmap
import os
import signal
import sys
import threading
import time
from contextlib import suppress

_MIB = 1 << 20
_LIMITS = ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "/sys/fs/cgroup/memory.max")
_USAGES = ("/sys/fs/cgroup/memory/memory.usage_in_bytes", "/sys/fs/cgroup/memory.current")
_COUNTERS = ("/sys/fs/cgroup/memory/memory.stat", "/sys/fs/cgroup/memory.stat")
"""For cgroup v1 and v2."""
_WAITS_S = 30.0
"""How long it keeps the memory, in case the process reaches the limit later."""
_POLL_S = 0.01


def main(argv: list[str]) -> None:
    """Use up memory until the process is gone, or SIGTERM."""
    pid_file, mib_max, stats = argv
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    with open(pid_file) as file:
        pid = int(file.read().split()[0])
    process = os.open(f"/proc/{pid}", os.O_RDONLY)
    with suppress(OSError), open(f"/proc/{pid}/oom_score_adj", "w") as file:
        file.write("1000")
    limit = before = _read(_LIMITS)
    _write(stats, 0)
    taken: list[mmap.mmap] = []
    taken_mib = 0
    deadline = time.monotonic() + _WAITS_S
    while _lives(process) and not stopping.is_set() and time.monotonic() < deadline:
        if limit == before:
            stopping.wait(_POLL_S)
            limit = _read(_LIMITS)
        elif taken_mib < int(mib_max):
            # One system call takes all that is available. Python cannot run well once its code has
            # been evicted from the cache, so small steps would leave the node thrashing.
            mib = 1 if taken else min(_available_mib(limit) + 1, int(mib_max))
            taken.append(mmap.mmap(-1, mib * _MIB, mmap.MAP_PRIVATE | mmap.MAP_POPULATE))
            taken_mib += mib
        else:
            stopping.wait(_POLL_S)
    with suppress(OSError), open(f"/proc/{pid}/oom_score_adj", "w") as file:
        file.write("0")
    _write(stats, taken_mib)


def _available_mib(limit: str) -> int:
    """Return the free memory below a limit, together with the cache that the kernel can drop."""
    counters = dict(line.split() for line in _read(_COUNTERS).splitlines())
    used = int(_read(_USAGES)) - int(counters["active_file"]) - int(counters["inactive_file"])
    return max(0, round((int(limit) - used) / _MIB)) if limit.strip().isdecimal() else 0


def _read(paths: tuple[str, str]) -> str:
    for path in paths:
        with suppress(OSError), open(path) as file:
            return file.read()
    raise SystemExit(f"cannot read {' or '.join(paths)}")


def _lives(process: int) -> bool:
    """Whether the process of an open /proc/PID exists, and has not been killed.

    One that waits for a faulty disk takes long to end, and the kernel would kill another meanwhile.
    """
    try:
        with open(os.open("status", os.O_RDONLY, dir_fd=process), "rb") as status:
            masks = [line.split()[1] for line in status if line.startswith(b"ShdPnd")]
    except OSError:
        return False
    return not any(int(mask, 16) >> (signal.SIGKILL - 1) & 1 for mask in masks)


def _write(path: str, mib: int) -> None:
    with open(f"{path}.new", "w") as file:
        json.dump({"hog_mib": mib}, file)
    os.rename(f"{path}.new", path)


if __name__ == "__main__":
    main(sys.argv[1:])
