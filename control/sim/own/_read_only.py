"""Makes every mount read-only but the folder of the run, and keeps its mount namespace alive.

    unshare --mount python -I -S _read_only.py FOLDER

The programs of the nodes enter that namespace. So Linux itself refuses each change to a file of
this machine, whichever call makes it and whichever links lead there.
"""

import ctypes
import errno
import os
import sys

_REMOUNT_READ_ONLY = 0x20 | 0x1000 | 0x1  # MS_REMOUNT, MS_BIND: only this mount, and MS_RDONLY
_LOCKED = {b"nosuid": 0x2, b"nodev": 0x4, b"noexec": 0x8}
"""The options that a user namespace may not drop."""
_OUT_OF_REACH = (errno.ENOENT, errno.ENOTDIR, errno.EINVAL, errno.EACCES, errno.ESTALE)
"""Another mount hides it, or this user cannot get there."""


def _main(writable: bytes) -> None:
    mount = ctypes.CDLL(None, use_errno=True).mount
    with open("/proc/self/mountinfo", "rb") as lines:
        # Of several mounts at one place, the last is the visible one.
        mounts = {fields[4]: fields[5].split(b",") for fields in map(bytes.split, lines)}
    for escaped, options in mounts.items():
        place = escaped.decode("unicode_escape").encode("latin-1")
        if place == writable or b"ro" in options or (place + b"/").startswith(b"/proc/"):
            continue
        flags = _REMOUNT_READ_ONLY | sum(_LOCKED.get(option, 0) for option in options)
        failed = mount(None, place, None, ctypes.c_ulong(flags), None)
        if failed and (number := ctypes.get_errno()) not in _OUT_OF_REACH:
            sys.exit(f"{os.fsdecode(place)}: {os.strerror(number)}")
    os.write(1, b"ready\n")
    os.execvp("cat", ["cat"])  # which needs less memory, and ends when labrys does


if __name__ == "__main__":
    _main(os.path.realpath(os.fsencode(sys.argv[1])))
