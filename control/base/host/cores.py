"""The processor cores of this machine."""

import os
from pathlib import Path
from typing import Final

_PROCESSOR_FIELD: Final = 36
"""Its place among the fields that follow the name of the program; see proc_pid_stat(5)."""


def usable_cores() -> int:
    """Return how many cores this process may use."""
    if hasattr(os, "sched_getaffinity"):
        return len(os.sched_getaffinity(0))
    return os.cpu_count() or 1


def current_core() -> int:
    """Return the core on which Linux has last run this thread."""
    after_name = Path("/proc/thread-self/stat").read_bytes().rpartition(b")")[2]
    return int(after_name.split()[_PROCESSOR_FIELD])
