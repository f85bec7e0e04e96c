"""The cache of exported images and of snapshots of mounted folders. Each is a tree of files.

A tree is named after its content and never changes. All its files belong to whoever runs labrys;
the owner that a simulated program sees is in an extended attribute, which the kernel's
`permissions.c` reads. When the cache outgrows its limit, the trees go that were not used for the
longest time, except for those that a running labrys holds.
"""

import errno
import fcntl
import os
import shutil
import stat
import struct
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from pathlib import Path, PurePosixPath
from tarfile import DIRTYPE, LNKTYPE, SYMTYPE, TarFile, TarInfo
from typing import IO, Final

from labrys.control.errors import MachineError
from labrys.control.systems.install import packages
from labrys.control.systems.install.cached_folder import COMPLETE_MARK, fill_once

CACHE_GIB_MAX: Final = 10
Owner = tuple[int, int]
ROOT: Final = (0, 0)
ANYONE: Final = (2**32 - 1, 2**32 - 1)
"""The owner of a file that belongs to whichever user asks."""
Entry = tuple[TarInfo, IO[bytes] | None]
"""A file with its content. A folder comes before what is in it."""

_ATTRIBUTE: Final = "user.labrys.owner"
_IDS: Final = struct.Struct("<II")
_SIZE: Final = "size"
_LINKS_MAX: Final = 40
_held: dict[Path, int] = {}
"""The descriptors by which this process keeps trees from being removed."""
borrowed: dict[str, Path] = {}
"""On a worker: the roots of the trees that it has only for one hunt, outside the cache."""


def cache() -> Path:
    """Return the folder of all trees."""
    return packages.cache().with_name("images")


def store(name: str, entries: Callable[[], Iterable[Entry]]) -> None:
    """Put a tree into the cache unless it is there, and hold it. Raises MachineError."""
    folder = cache() / name

    def fill(lock: int) -> None:
        size_bytes = write(entries(), folder / "root")
        (folder / _SIZE).write_text(str(size_bytes))
        _make_room(size_bytes)

    try:
        cache().mkdir(mode=0o700, parents=True, exist_ok=True)  # mounted folders may have secrets
        while not is_stored(name):
            fill_once(folder, cache() / "lock", fill)
    except OSError as error:
        why = (
            "its file system has no extended attributes" if error.errno == errno.ENOTSUP else error
        )
        raise MachineError(
            f"cannot store an image in {cache()}: {why}; set XDG_CACHE_HOME to use another folder"
        ) from error


def is_stored(name: str) -> bool:
    """Whether the cache has a tree. If so, it stays until `release` or the end of this process."""
    folder = cache() / name
    with suppress(FileNotFoundError):
        if folder not in _held:
            _held[folder] = os.open(folder, os.O_RDONLY)
        fcntl.flock(_held[folder], fcntl.LOCK_SH)
        os.utime(folder / COMPLETE_MARK)
        return True
    if folder in _held:
        os.close(_held.pop(folder))
    return False


def release() -> None:
    """Let all trees be removed that this process holds."""
    while _held:
        os.close(_held.popitem()[1])


def root_of(name: str) -> Path:
    """Return the folder with the files of a tree. Raises MachineError if it is not there."""
    if name in borrowed:
        return borrowed[name]
    if not is_stored(name):
        raise MachineError(f"{cache() / name} is missing; start the command again to restore it")
    return cache() / name / "root"


def within(root: Path, path: str) -> str:
    """Return what a path means for a program whose root is this tree, with all links followed."""
    done, left = PurePosixPath("/"), [*reversed(path.split("/"))]
    links = 0
    while left:
        name = left.pop()
        step = done.parent if name == ".." else done / name
        if links < _LINKS_MAX and os.path.islink(f"{root}{step}"):
            links += 1
            target = os.readlink(f"{root}{step}")
            done = PurePosixPath("/") if target.startswith("/") else done
            left += reversed(target.split("/"))
        else:
            done = step
    return str(done)


def set_owner(path: Path, owner: Owner) -> None:
    """Give a file or a folder the owner that simulated programs see. Raises OSError."""
    os.setxattr(path, _ATTRIBUTE, _IDS.pack(*owner))


def owner_of(path: Path) -> Owner:
    """Return the owner that simulated programs see."""
    with suppress(OSError):
        return _IDS.unpack(os.getxattr(path, _ATTRIBUTE, follow_symlinks=False))
    return ROOT


def entries_in(archive: TarFile) -> Iterator[Entry]:
    """Yield what an archive has, which may be a stream."""
    for info in archive:
        yield info, archive.extractfile(info) if info.isreg() else None


def described(root: Path, paths: Iterable[Path]) -> Iterator[Entry]:
    """Yield these files, folders and links below `root` as they are. Raises OSError."""
    for path in paths:
        info, facts = TarInfo(str(path.relative_to(root))), path.lstat()
        info.mode, info.mtime = stat.S_IMODE(facts.st_mode), int(facts.st_mtime)
        info.uid, info.gid = owner_of(path)
        if stat.S_ISREG(facts.st_mode):
            info.size = facts.st_size
            with path.open("rb") as content:
                yield info, content
        elif stat.S_ISDIR(facts.st_mode):
            info.type = DIRTYPE
            yield info, None
        elif stat.S_ISLNK(facts.st_mode):
            info.type, info.linkname = SYMTYPE, os.readlink(path)
            yield info, None


def pack(name: str, into: IO[bytes]) -> None:
    """Write a tree as an archive, from which another machine can `store` it."""
    root = root_of(name)
    with TarFile.open(fileobj=into, mode="w:gz", compresslevel=1) as archive:
        names: dict[int, str] = {}
        """The first name of each file, by its inode."""
        for info, content in described(root, [root, *sorted(root.rglob("*"))]):
            first = names.setdefault((root / info.name).lstat().st_ino, info.name)
            if content is not None and first != info.name:
                info.type, info.linkname, info.size = LNKTYPE, first, 0
            archive.addfile(info, content if info.isreg() else None)


def write(entries: Iterable[Entry], root: Path) -> int:
    """Create the files, without devices and setuid bits; return their size."""
    root.mkdir(parents=True)
    root.chmod(0o755)
    folders, files, size_bytes = {root}, set[Path](), 0
    for info, content in entries:
        path, other = root / info.name, root / info.linkname
        is_inside = path == root or (path.parent in folders and path.name != "..")
        if not is_inside or (info.islnk() and other not in files):
            raise MachineError(
                f"cannot store an image, because its file {info.name} points outside the image"
            )
        if info.issym():
            path.symlink_to(info.linkname)
        elif info.islnk():
            path.hardlink_to(other)
        elif info.isdir():
            if path != root:
                path.mkdir()
            folders.add(path)
            _set_facts(path, info, info.mode | stat.S_IRWXU)
        elif content is not None:
            with path.open("xb") as file:
                shutil.copyfileobj(content, file)
            files.add(path)
            _set_facts(path, info, info.mode & 0o777 | stat.S_IRUSR)
            size_bytes += info.size
    return size_bytes


def _set_facts(path: Path, info: TarInfo, mode: int) -> None:
    if (info.uid, info.gid) != ROOT:
        set_owner(path, (info.uid, info.gid))
    path.chmod(mode)
    os.utime(path, (info.mtime, info.mtime))


def _make_room(size_bytes: int) -> None:
    """Remove old trees until one more of this size is within the limit. Needs the lock."""
    whole = sorted(cache().glob(f"*/{COMPLETE_MARK}"), key=os.path.getmtime)
    sizes = {mark: int(mark.with_name(_SIZE).read_text()) for mark in whole}
    excess = size_bytes + sum(sizes.values()) - CACHE_GIB_MAX * 2**30
    for mark in whole:
        if excess <= 0:
            return
        held = os.open(mark.parent, os.O_RDONLY)
        with suppress(BlockingIOError):  # it is in use
            fcntl.flock(held, fcntl.LOCK_EX | fcntl.LOCK_NB)
            mark.unlink()
            shutil.rmtree(mark.parent)
            excess -= sizes[mark]
        os.close(held)
