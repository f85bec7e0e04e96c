"""A program that makes an image the root of a container, and then becomes the native kernel.

`enter.py IMAGE LAYER OVERLAYS WORKDIR MODE [KIND SOURCE TARGET]... KERNEL` runs without labrys on
its path, and imports little, because each start of a container pays for it. What the container
writes outside its volumes goes into the folder OVERLAYS. MODE is `ro` or `rw`. `layer.py` writes
the mounts.
"""

import ctypes
import os
import sys

_NEW_MOUNTS = 0x20000
_READ_ONLY, _REMOUNT, _BIND, _RECURSIVELY, _PRIVATE = 1, 0x20, 0x1000, 0x4000, 0x40000
_LOCKED = os.ST_NOSUID | os.ST_NODEV | os.ST_NOEXEC
"""Flags that a user namespace may not take from a mount. They have the same values in `mount`."""
_DETACH = 2
_PIVOT_ROOT = 155
_OWN = "dev/.labrys"
"""Where the kernel has its own files. It hides them from the program."""
_OWNER = "user.labrys.owner"
_OLD_ROOT = "/dev/.old"
_libc = ctypes.CDLL(None, use_errno=True)


def _main(image: str, layer: str, overlays: str, workdir: str, mode: str, *mounts: str) -> None:
    kernel = os.open(mounts[-1], os.O_RDONLY)
    os.umask(0o022)
    _check(_libc.unshare(_NEW_MOUNTS), "unshare")
    _mount("", "/", "", _RECURSIVELY | _PRIVATE)
    _overlay(image, f"{overlays}/image", f"{layer}/root")
    os.chdir(f"{layer}/root")
    _mount("tmpfs", "dev", "tmpfs", 0, "mode=755")
    for name in ("null", "zero", "random", "urandom"):
        _bind(f"/dev/{name}", f"dev/{name}")
    _bind(f"{layer}/kernel", _OWN)
    _bind(f"{os.path.dirname(layer)}/locks", f"{_OWN}/locks")
    _bind("/proc", f"{_OWN}/proc")
    os.mkdir(f".{_OLD_ROOT}")
    _check(_libc.syscall(_PIVOT_ROOT, b".", os.fsencode(f".{_OLD_ROOT}")), "pivot_root")
    # From here on the links in a target lead to files of the image.
    read_only = ["/dev", *["/"] * (mode == "ro")]
    for number in range(0, len(mounts) - 1, 3):
        kind, source, target = mounts[number : number + 3]
        os.chdir("/")
        if kind.startswith("bind"):
            _bind(f"{_OLD_ROOT}{source}", target)
        elif kind.startswith("overlay"):
            _overlay(f"{_OLD_ROOT}{source}", f"{_OLD_ROOT}{overlays}/{kind.split(':')[1]}", target)
        else:
            _tmpfs(dict(word.split("=", 1) for word in source.split(",") if word), target)
        read_only += [target] * kind.endswith(":ro")
    os.makedirs(workdir, exist_ok=True)
    os.chdir("/")
    _check(_libc.umount2(os.fsencode(_OLD_ROOT), _DETACH), "umount")
    os.rmdir(_OLD_ROOT)
    for target in read_only:
        _mount("", target, "", _BIND | _REMOUNT | _READ_ONLY | os.statvfs(target).f_flag & _LOCKED)
    os.execve(kernel, ["kernel"], {})


def _overlay(lower: str, folder: str, target: str) -> None:
    for path in (f"{folder}/upper", f"{folder}/work", target):
        os.makedirs(path, exist_ok=True)
    # The top of an overlay is that of its upper layer.
    if _OWNER in os.listxattr(lower) and not os.listxattr(f"{folder}/upper"):
        os.setxattr(f"{folder}/upper", _OWNER, os.getxattr(lower, _OWNER))
    os.chdir(lower)  # its path may have commas
    # With xino all files have one device. userxattr makes root's mounts like those of other users.
    places = f"lowerdir=.,upperdir={folder}/upper,workdir={folder}/work"
    _mount("overlay", target, "overlay", 0, f"{places},xino=on,userxattr,index=off")
    os.chmod(f"{folder}/work/work", 0o700)  # or only root could remove it


def _tmpfs(options: dict[str, str], target: str) -> None:
    os.makedirs(target, exist_ok=True)
    owner = (int(options.pop(name, 0)).to_bytes(4, "little") for name in ("uid", "gid"))
    ids = b"".join(owner)
    _mount("tmpfs", target, "tmpfs", 0, ",".join(map("=".join, options.items())))
    os.setxattr(target, _OWNER, ids)


def _bind(source: str, target: str) -> None:
    if os.path.isdir(source):
        os.makedirs(target, exist_ok=True)
    elif not os.path.exists(target):
        os.makedirs(os.path.dirname(target), exist_ok=True)
        os.close(os.open(target, os.O_CREAT, 0o644))
    _mount(source, target, "", _BIND | _RECURSIVELY)


def _mount(source: str, target: str, kind: str, flags: int, options: str = "") -> None:
    words = map(os.fsencode, (source, target, kind))
    _check(_libc.mount(*words, ctypes.c_ulong(flags), os.fsencode(options)), f"mount {target}")


def _check(outcome: int, what: str) -> None:
    if outcome:
        raise OSError(ctypes.get_errno(), f"{what}: {os.strerror(ctypes.get_errno())}")


if __name__ == "__main__":
    try:
        _main(*sys.argv[1:])
    except OSError as error:
        sys.exit(f"cannot enter the image: {error}")
