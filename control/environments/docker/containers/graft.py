"""Places a mount of this node under the data of a database in a container, before it starts.

This file is uploaded to the node and run there, so it uses only the standard library. The container
shares the processes of the node, and its first one is `control/nemesis/gate.c`, which waits.

    python3 graft.py GATE FOLDER

GATE is the name of that program. FOLDER, where both have the data, gets the owner that it has in
the image, and at the first start its content. It uses open_tree(2), setns(2) and
move_mount(2).
"""

import ctypes
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

_OPEN_TREE, _MOVE_MOUNT = 428, 429
"""The numbers of the system calls, the same on every processor."""
_HERE = -100
_CLONE, _CLOSE_ON_EXEC = 1, 0o2000000
_EMPTY_PATH = 4
_WITHIN_S = 10.0
_CONTROL = ".labrys-disk"
"""See `control/nemesis/disks/fuse.py`."""


def main(gate: str, folder: str) -> None:
    """Wait for the gate, place the mount, and let the database start."""
    pid = _waiting(gate)
    seen = Path(f"/proc/{pid}/root{folder}")
    if seen.is_dir():
        _copy_once(seen, folder)
        there = seen.stat()
        os.chown(folder, there.st_uid, there.st_gid)
        os.chmod(folder, there.st_mode & 0o7777)
    tree = _call(_OPEN_TREE, _HERE, folder.encode(), _CLONE | _CLOSE_ON_EXEC)
    with open(f"/proc/{pid}/ns/mnt") as mounts:
        if ctypes.CDLL(None, use_errno=True).setns(mounts.fileno(), 0):
            raise OSError(ctypes.get_errno(), "setns")
    os.makedirs(folder, exist_ok=True)
    _call(_MOVE_MOUNT, tree, b"", _HERE, folder.encode(), _EMPTY_PATH)
    os.kill(pid, signal.SIGCONT)


def _copy_once(source: Path, folder: str) -> None:
    """Put what the image has in its data folder on the disk that will cover it, durably."""
    done = Path(__file__).with_suffix(".copied")
    if not done.exists() and any(source.iterdir()):
        subprocess.run(["cp", "-a", f"{source}/.", folder], check=True)
        Path(folder, _CONTROL).write_text('{"do": "sync"}')
    done.touch()


def _waiting(gate: str) -> int:
    """Return the process id of the gate, once it has stopped."""
    deadline = time.monotonic() + _WITHIN_S
    while time.monotonic() < deadline:
        for process in Path("/proc").glob("[0-9]*"):
            try:
                is_gate = (process / "cmdline").read_bytes().startswith(gate.encode() + b"\0")
                state = (process / "stat").read_text().rpartition(")")[2].split()[0]
            except OSError:  # it has ended
                continue
            if is_gate and state == "T":
                return int(process.name)
        time.sleep(0.005)
    raise SystemExit(f"{gate} did not start within {_WITHIN_S:g} s")


def _call(number: int, *words: object) -> int:
    result: int = ctypes.CDLL(None, use_errno=True).syscall(number, *words)
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


if __name__ == "__main__":
    main(*sys.argv[1:])
