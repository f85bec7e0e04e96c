"""Marks that tell which labrys process owns something, even after that process has died.

The marks are its process id, its start time and its process table. A process id alone would not be
enough: after the owner's death another process may get it.
"""

import os
import re
import sys
from collections.abc import Mapping
from pathlib import Path

from labrys.control.base.host import relaunched

_MOUNTED_HOSTNAME = re.compile(r"containers/([0-9a-f]{64})(?:/userdata)?/hostname /etc/hostname ")
OWNER = "labrys.owner"
PROCESS_TABLE = "labrys.process-table"


def marks() -> dict[str, str]:
    """Return the marks of this process."""
    return {OWNER: f"{os.getpid()}:{start_ticks(os.getpid())}", PROCESS_TABLE: _process_table()}


def lives(found: Mapping[str, str]) -> bool | None:
    """Whether the owner of these marks is alive; None if that cannot be checked from here.

    That is so when it ran in another container, on another machine, or before a reboot, or when
    /proc hides the process.
    """
    if found.get(PROCESS_TABLE) != _process_table() or sys.platform != "linux":
        return None
    pid, _, started = found.get(OWNER, "").partition(":")
    if not pid.isdecimal() or not started:
        return False
    ticks = start_ticks(int(pid))
    if ticks is None and _is_hidden(int(pid)):
        return None
    return ticks == started


def start_ticks(pid: int) -> str | None:
    """Return when a process started, in clock ticks since boot; None if it does not exist or is a
    zombie.

    A killed process stays a zombie until its parent reaps it, which may be never.
    """
    try:
        # proc(5): field 2 is the name and may contain spaces and brackets; the state is field 3,
        # the start time field 22.
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return None
    return fields[19] if fields[0] not in ("Z", "X") else None


def _is_hidden(pid: int) -> bool:
    """Whether the process exists, even if it belongs to another user (proc(5), hidepid)."""
    try:
        os.kill(pid, 0)
    except PermissionError:
        return True
    except (ProcessLookupError, OverflowError):
        pass
    return False


def _process_table() -> str:
    """Return the process table in which our process ids are valid: boot and PID namespace."""
    if sys.platform != "linux":
        return sys.platform
    boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    return f"{boot}/{os.readlink('/proc/self/ns/pid')}"


def own_container() -> str | None:
    """Return the name or id of the container that this process runs in, of whatever engine."""
    try:
        found = _MOUNTED_HOSTNAME.search(Path("/proc/self/mountinfo").read_text())
    except OSError:
        return None
    return os.environ.get(relaunched.NAME) or (found[1] if found else None)
