"""Locks a host for one run, for as long as that run is connected.

This file is sent to the host and run there, so it uses only the standard library. It is the
beginning of the process that then runs scripts (see `shell`). That process holds a lock on a file,
which the kernel releases however the process ends. The file names the owner of the lock, and stays.
So there are three cases: no owner; a connected owner; an owner that is not connected, because it
died or just lost its connection. Only the owner's own machine can tell which.

Standard input has a line with the request. If the answer names another owner, a second line says
`take` if that one has ended. Nothing on the host is changed before that.
"""

import contextlib
import fcntl
import json
import os
import signal
import sys
import time
from typing import Any

_POLL_S = 0.02
_KILLED_WITHIN_S = 10.0


def main() -> None:
    """Take the lock for the owner in the request, then run the program in the request."""
    wish = json.loads(sys.stdin.readline())
    record, path = wish["record"], wish["path"]
    lock = _try_lock(path)
    there = _read(path)
    if lock is None and there is None:  # another process is about to write it
        time.sleep(0.5)
        there = _read(path)
    if there is None and lock is not None and os.fstat(lock).st_size:
        sys.exit(f"{path} was not written by labrys, which needs that name; move the file away")
    if there is None and wish["only_if_there"]:
        if lock is not None:
            os.unlink(path)
        _answer(absent=True)
        return
    if there is not None and not _is_same(there, record):
        _answer(tenant=there, is_connected=lock is None)
        if sys.stdin.readline().strip() != "take":
            return
    deadline = time.monotonic() + wish["patience_s"]
    while lock is None:
        # Our own earlier connection, whose script is still running, or that of a dead run. It ends
        # by itself when it reads the end of its input, unless this host did not notice the lost
        # connection.
        if time.monotonic() > deadline and there is not None:
            _end(there)
        if time.monotonic() > deadline + _KILLED_WITHIN_S:
            sys.exit(f"{path} is locked by a process that cannot be killed: {there}")
        time.sleep(_POLL_S)
        lock = _try_lock(path)
    holder = {"pid": os.getpid(), "born": _born(os.getpid())}
    os.ftruncate(lock, 0)
    os.pwrite(lock, json.dumps({**record, "holder": holder}).encode(), 0)
    _answer(taken=True)
    exec(wish["program"], {"__name__": "__main__"})


def _answer(**facts: Any) -> None:
    print(json.dumps(facts), flush=True)


def _is_same(there: dict[str, Any], record: dict[str, Any]) -> bool:
    return all(there.get(key) == record[key] for key in ("token", "node"))


def _try_lock(path: str) -> "int | None":
    """Return the open and locked file, or None if another process holds the lock."""
    while True:
        file = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o644)
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            os.close(file)
            return None
        with contextlib.suppress(FileNotFoundError):
            if os.stat(path).st_ino == os.fstat(file).st_ino:
                return file
        os.close(file)  # it was removed between the two calls


def _read(path: str) -> "dict[str, Any] | None":
    try:
        with open(path) as file:
            found: dict[str, Any] = json.load(file)
    except (OSError, ValueError):
        return None
    return found if isinstance(found, dict) else None


def _end(there: dict[str, Any]) -> None:
    """Kill the process that holds the lock for `there`, with the script that it runs."""
    holder = there.get("holder", {})
    pid = holder.get("pid")
    if not isinstance(pid, int) or _born(pid) != holder.get("born"):
        return
    children = [entry for entry in os.listdir("/proc") if entry.isdecimal()]
    for child in map(int, children):
        if _fields(child)[1:2] == [str(pid)]:
            _kill(-child)  # scripts lead their own process groups
    _kill(pid)


def _kill(pid: int) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.kill(pid, signal.SIGKILL)


def _born(pid: int) -> "str | None":
    fields = _fields(pid)
    return fields[19] if fields else None


def _fields(pid: int) -> list[str]:
    """Return the fields of /proc/PID/stat after the name; empty if there is no such process."""
    try:
        with open(f"/proc/{pid}/stat") as file:
            return file.read().rpartition(")")[2].split()
    except OSError:
        return []


if __name__ == "__main__":
    main()
