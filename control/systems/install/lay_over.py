"""A program that lays the folder `sys.argv[1]` over `/usr` and under `/etc`, read-only.

It runs in a mount namespace of its own, without labrys on its path.

An overlay does not show what is mounted below its folder, as `/usr/lib/wsl/lib` in WSL or
`/etc/hosts` in a container. So in a user namespace, where that would reveal what these mounts hide,
Linux refuses it. Such a folder is put together entry by entry instead, and only those below it
that have no mounts get an overlay.
"""

import ctypes
import os
import sys

_READ_ONLY = 1
_BIND_RECURSIVELY = 0x5000
_MOUNT_SETATTR = 442  # the same system call on all processors
_AT_FDCWD = -100
_AT_RECURSIVE = 0x8000
_libc = ctypes.CDLL(None, use_errno=True)


def main(folder: str) -> None:
    """Make the mounts. Raises OSError."""
    with open("/proc/self/mountinfo", errors="surrogateescape") as lines:
        mounts = [line.split()[4] for line in lines]
    for place, is_over in (("/etc", False), ("/usr", True)):
        if os.path.isdir(folder + place):
            _join(folder, place, mounts, is_over)
            _make_read_only(place)


def _join(folder: str, place: str, mounts: list[str], is_over: bool) -> None:
    """Let `place` show its own entries and those of the same place in `folder`."""
    os.chdir(place)  # so `.` is what was there, also after a mount hides it
    layers = [folder + place, "."] if is_over else [".", folder + place]
    if not any(mount.startswith(f"{place}/") for mount in mounts):
        _mount("overlay", place, "overlay", 0, f"lowerdir={':'.join(map(_escaped, layers))}")
        return
    _mount("tmpfs", place, "tmpfs", 0, "mode=755")
    in_both = []
    for name in sorted({name for layer in layers for name in os.listdir(layer)}):
        found = [path for layer in layers if os.path.lexists(path := f"{layer}/{name}")]
        if len(found) == len(layers) and all(map(_is_folder, found)):
            in_both.append(f"{place}/{name}")
            _show(name, f"{place}/{name}")
        else:
            _show(found[0], f"{place}/{name}")
    for below in in_both:
        if os.access(below, os.R_OK | os.X_OK):
            _join(folder, below, mounts, is_over)


def _show(source: str, place: str) -> None:
    """Create `place`, as which a link, file or folder appears with all mounts below it."""
    if os.path.islink(source):
        os.symlink(os.readlink(source), place)
        return
    if os.path.isdir(source):
        os.mkdir(place)
    else:
        open(place, "x").close()
    _mount(source, place, "", _BIND_RECURSIVELY, "")


def _is_folder(path: str) -> bool:
    return os.path.isdir(path) and not os.path.islink(path)


def _escaped(path: str) -> str:
    return "".join(f"\\{char}" if char in "\\,:" else char for char in path)


def _mount(source: str, place: str, kind: str, flags: int, options: str) -> None:
    words = map(os.fsencode, (source, place, kind))
    if _libc.mount(*words, ctypes.c_ulong(flags), os.fsencode(options)):
        number = ctypes.get_errno()
        raise OSError(number, f"cannot mount {source}: {os.strerror(number)}", place)


def _make_read_only(place: str) -> None:
    """Linux before 5.12 cannot. Then the entries that are no overlay stay as writable as before."""
    change = (ctypes.c_uint64 * 4)(_READ_ONLY)
    size = ctypes.c_size_t(ctypes.sizeof(change))
    _libc.syscall(_MOUNT_SETATTR, _AT_FDCWD, os.fsencode(place), _AT_RECURSIVE, change, size)


if __name__ == "__main__":
    try:
        main(os.path.abspath(sys.argv[1]))
    except OSError as error:
        sys.exit(
            f"labrys cannot overlay the packages on /usr and /etc: {error}; this needs overlayfs, "
            "and either root or Linux 5.11 or later"
        )
