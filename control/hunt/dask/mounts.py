"""Lets a process see the user's files at their own paths, without changing this machine.

The process gets a new root in memory. The folders that lead to the files are created there, and
everything else in them is mounted from the old root. Linux frees it all when the process ends.
"""

import ctypes
import os
from contextlib import suppress
from itertools import filterfalse
from pathlib import Path
from typing import Final, NamedTuple

from labrys.control.base.temporary import MEMORY

_OLD: Final = "/.labrys-old-root"
_BIND: Final = 0x1000 | 0x4000  # MS_BIND, MS_REC
_DETACH: Final = 2  # MNT_DETACH
_libc = ctypes.CDLL(None, use_errno=True)


class File(NamedTuple):
    """A file of the user."""

    content: bytes
    mode: int
    modified_ns: int


class Tree(NamedTuple):
    """What the process is to see, by absolute path."""

    files: dict[str, File]
    folders: list[str]
    """They have to exist, even if they are empty."""
    names: list[str]
    """Files that are listed but cannot be opened. The system calls of a native program depend on
    the names in a folder that it lists, as Python does for an import."""


def is_here(tree: Tree) -> bool:
    """Whether this machine has the tree already, as on a shared file system."""
    try:
        return all(map(os.path.lexists, (*tree.folders, *tree.names))) and all(
            os.stat(path).st_mode & 0o777 == file.mode and Path(path).read_bytes() == file.content
            for path, file in tree.files.items()
        )
    except OSError:
        return False


def show(tree: Tree) -> None:
    """Add a tree to the files of this process, which has its own mounts. Raises OSError."""
    files, folders, names = tree
    made = {str(each) for path in (*files, *folders, *names) for each in Path(path).parents}
    others = [path for folder in made for path in _entries(folder) if path not in made]
    others = [path for path in others if path not in files]
    links = {path: os.readlink(path) for path in others if os.path.islink(path)}
    mounted = {path: os.path.realpath(path) for path in others if path not in links}

    _call("mount", b"labrys", bytes(MEMORY), b"tmpfs", ctypes.c_ulong(0), None)
    os.mkdir(f"{MEMORY}{_OLD}")
    _call("pivot_root", bytes(MEMORY), f"{MEMORY}{_OLD}".encode())
    os.chdir("/")
    for folder in made:
        os.makedirs(folder, exist_ok=True)
    for path, target in links.items():
        os.symlink(target, path)
    for path, source in mounted.items():
        with suppress(FileNotFoundError, PermissionError):  # it is gone, or is another user's
            _bind(f"{_OLD}{source}", path)
    _call("umount2", _OLD.encode(), _DETACH)
    os.rmdir(_OLD)
    for path in filterfalse(os.path.lexists, folders):
        os.mkdir(path)
    for path in filterfalse(os.path.lexists, names):
        os.symlink(f"{path}.not-sent", path)
    for path, file in files.items():
        Path(path).write_bytes(file.content)
        os.chmod(path, file.mode)
        os.utime(path, ns=(file.modified_ns, file.modified_ns))


def _entries(folder: str) -> list[str]:
    try:
        return [os.path.join(folder, name) for name in os.listdir(folder)]
    except OSError:  # this machine has no such folder, or it is another user's
        return []


def _bind(source: str, path: str) -> None:
    if os.path.isdir(source):
        os.mkdir(path)
    else:
        Path(path).touch()
    _call("mount", os.fsencode(source), os.fsencode(path), None, ctypes.c_ulong(_BIND), None)


def _call(name: str, *arguments: object) -> None:
    if getattr(_libc, name)(*arguments):
        number = ctypes.get_errno()
        raise OSError(number, f"{name}: {os.strerror(number)}")
