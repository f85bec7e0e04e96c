"""Saves the files of a simulation, and puts them back into the same inodes.

The saved processes have these files open, and both labrys and the native kernel know them by their
inodes. Whatever cannot be put back exactly raises `SnapshotError`, and the next run sets the system
up again.
"""

import errno
import os
import stat
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Final, NamedTuple

_BYTES_MAX: Final = 1 << 30
"""The most data that one folder may have, since its copy stays in memory."""
_OWN_ATTRIBUTES: Final = "user.labrys."
_OPAQUE: Final = "user.overlay.opaque"
"""Marks a folder of an overlay that hides the folder below it."""


class SnapshotError(Exception):
    """A snapshot cannot be taken, or can no longer be returned to."""


class Content(NamedTuple):
    """The data of a file, without its holes."""

    size: int
    extents: tuple[tuple[int, bytes], ...]

    @classmethod
    def of(cls, path: str) -> "Content":
        """Read a file. Raises OSError and SnapshotError."""
        with open(path, "rb", buffering=0) as file:
            facts = os.fstat(file.fileno())
            if facts.st_blocks * 512 > _BYTES_MAX:
                raise SnapshotError(f"{path} is too large")
            return cls(facts.st_size, tuple(_extents(file.fileno())))

    def write(self, path: str) -> None:
        """Replace the data of a file. Raises OSError."""
        with open(path, "r+b", buffering=0) as file:
            file.truncate(0)
            file.truncate(self.size)
            for at, data in self.extents:
                os.pwrite(file.fileno(), data, at)


class _Entry(NamedTuple):
    inode: int
    mode: int
    attributes: dict[str, bytes]
    modified_ns: int
    content: Content | None
    """Only regular files have one."""


class SavedFolder:
    """All that is below one folder."""

    def __init__(
        self, folder: Path, links: Path | None = None, skipped: Collection[Path] = ()
    ) -> None:
        """Save it. Raises OSError and SnapshotError.

        `links` is a new folder on the same mount. It keeps a link to each file, without which a
        removed file cannot come back.
        """
        self._top = str(folder)
        self._links = links
        self._skipped = {*map(str, skipped), str(links)}
        self._entries: dict[str, _Entry] = {}
        """By path. A folder comes before its entries."""
        self._names: dict[str, list[str]] = {}
        """The entries of each folder, in the order in which a program would list them."""
        self._bytes = 0
        if links is not None:
            (links / "moved").mkdir(parents=True)
        self._save(self._top)
        self._inodes = {entry.inode for entry in self._entries.values()}

    def restore(self) -> None:
        """Undo all changes. Raises OSError and SnapshotError."""
        self._clear(self._top)
        for path, entry in self._entries.items():
            if not os.path.lexists(path):
                self._bring_back(path, entry)
            self._restore_entry(path, entry)
        if self._links is not None:
            for left in (self._links / "moved").iterdir():  # a second name of a saved file
                left.unlink()
            for folder, names in self._names.items():
                if folder != self._top:
                    self._restore_order(folder, names)

    def _list(self, folder: str) -> list[os.DirEntry[str]]:
        return [entry for entry in os.scandir(folder) if entry.path not in self._skipped]

    def _save(self, folder: str) -> None:
        entries = self._list(folder)
        self._names[folder] = [entry.name for entry in entries]
        for entry in entries:
            self._entries[entry.path] = saved = _entry_at(entry.path)
            self._bytes += sum(len(data) for _, data in (saved.content or Content(0, ())).extents)
            if self._bytes > _BYTES_MAX:
                raise SnapshotError(f"{self._top} is too large")
            if stat.S_ISDIR(saved.mode):
                self._save(entry.path)
            elif self._links and not os.path.lexists(link := self._links / str(saved.inode)):
                os.link(entry.path, link, follow_symlinks=False)

    def _clear(self, folder: str) -> None:
        """Take away every entry that is not where it was."""
        for entry in self._list(folder):
            if entry.is_dir(follow_symlinks=False):
                self._clear(entry.path)
            saved = self._entries.get(entry.path)
            if saved is None or saved.inode != entry.inode():
                self._take_away(entry)

    def _take_away(self, entry: os.DirEntry[str]) -> None:
        is_saved = self._links is not None and entry.inode() in self._inodes
        if is_saved and not os.path.lexists(aside := self._aside(entry.inode())):
            os.rename(entry.path, aside)  # so that a process that has it open sees its name again
        elif entry.is_dir(follow_symlinks=False):
            os.rmdir(self._writable(entry.path))
        else:
            os.unlink(self._writable(entry.path))

    def _bring_back(self, path: str, entry: _Entry) -> None:
        if self._links is not None and os.path.lexists(self._aside(entry.inode)):
            os.rename(self._aside(entry.inode), path)
        elif self._links is not None and not stat.S_ISDIR(entry.mode):
            os.link(self._links / str(entry.inode), path, follow_symlinks=False)
        else:
            raise SnapshotError(f"{path} was removed")

    def _restore_entry(self, path: str, saved: _Entry) -> None:
        now, writable = _entry_at(path), self._writable(path)
        has_other_data = now.content != saved.content
        if saved.content is not None and has_other_data:
            os.chmod(writable, stat.S_IRUSR | stat.S_IWUSR)
            saved.content.write(writable)
        if now.attributes != saved.attributes:
            for name in now.attributes.keys() - saved.attributes.keys():
                os.removexattr(writable, name)
            for name, value in saved.attributes.items():
                os.setxattr(writable, name, value)
        if has_other_data or now.mode != saved.mode:
            os.chmod(writable, stat.S_IMODE(saved.mode))
        if saved.content is not None and (has_other_data or now.modified_ns != saved.modified_ns):
            os.utime(writable, ns=(saved.modified_ns, saved.modified_ns))

    def _restore_order(self, folder: str, names: list[str]) -> None:
        """Restore the order of a listing, which follows from when each entry was added."""
        for order in (names[::-1], names):  # It depends on the version of Linux.
            if [entry.name for entry in self._list(folder)] == names:
                return
            for name in order:
                aside = self._aside(self._entries[path := f"{folder}/{name}"].inode)
                os.rename(path, aside)
                os.rename(aside, path)
        if [entry.name for entry in self._list(folder)] != names:
            raise SnapshotError(f"{folder} lists its entries in another order")

    def _aside(self, inode: int) -> str:
        return f"{self._links}/moved/{inode}"

    def _writable(self, path: str) -> str:
        """Return the path through which an entry is changed."""
        return path


class SavedOverlay(SavedFolder):
    """What a container has written over a folder of its image.

    Linux does not allow changes behind the back of an overlay. So the changes are found in its
    upper folder, and undone through the mount.
    """

    def __init__(self, upper: Path, lower: Path, mounted: Path) -> None:
        self._lower = lower
        self._mounted = mounted
        super().__init__(upper)

    def _take_away(self, entry: os.DirEntry[str]) -> None:
        below = f"{self._lower}{entry.path.removeprefix(self._top)}"
        if not os.path.lexists(below):
            super()._take_away(entry)
        elif not _is_plain_copy(entry.path, below):
            raise SnapshotError(f"{entry.path} hides a file of the image")

    def _writable(self, path: str) -> str:
        return f"{self._mounted}{path.removeprefix(self._top)}"


def _is_plain_copy(path: str, below: str) -> bool:
    """Whether an overlay has copied a folder only in order to add entries to it."""
    if os.path.islink(path) or not os.path.isdir(path) or _OPAQUE in os.listxattr(path):
        return False
    one, other = _entry_at(path), _entry_at(below)
    return (one.mode, one.attributes) == (other.mode, other.attributes)


def _entry_at(path: str) -> _Entry:
    facts = os.lstat(path)
    is_file = stat.S_ISREG(facts.st_mode)
    names = os.listxattr(path) if is_file or stat.S_ISDIR(facts.st_mode) else ()
    return _Entry(
        facts.st_ino,
        facts.st_mode,
        {name: os.getxattr(path, name) for name in names if name.startswith(_OWN_ATTRIBUTES)},
        facts.st_mtime_ns,
        Content.of(path) if is_file else None,
    )


def _extents(file: int) -> Iterator[tuple[int, bytes]]:
    end = 0
    while True:
        try:
            start = os.lseek(file, end, os.SEEK_DATA)
        except OSError as error:
            if error.errno == errno.ENXIO:  # There is no more data.
                return
            raise
        end = os.lseek(file, start, os.SEEK_HOLE)
        yield start, os.pread(file, end - start, start)
