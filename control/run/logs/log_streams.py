"""Recognizes a log file by its contents, because names and inodes are reused.

Its text is run on a node, so it uses only the standard library and `log_names`.
"""

import os
import stat
from collections.abc import Iterator
from contextlib import suppress
from typing import IO

from labrys.control.run.logs.log_names import is_similar

HEAD_BYTES, _LAST_BYTES, PIECE_BYTES = 4096, 256, 1 << 18


class Stream:
    """What has been read of one file."""

    def __init__(self, path: str) -> None:
        self.origin = path
        """The path under which it was first seen, which names its copy."""
        self.path: str | None = path
        self.file: IO[bytes] | None = None
        self.inode = self.offset = 0
        self.head = self.last = self.unfinished_line = b""
        self.is_old = True
        """Whether everything that it had so far was already known."""
        self.modified_ns = 0
        """When a file from before the run was last changed; 0 for any other file."""
        self.busy_looks = self.quiet_looks = 0
        self.is_continued = False

    def is_start_of(self, file: IO[bytes]) -> bool:
        """Whether a file begins with all that was read."""
        last = read_at(file, self.offset - len(self.last), len(self.last))
        return last == self.last and read_at(file, 0, len(self.head)) == self.head

    def move_to(self, file: IO[bytes], offset: int) -> None:
        """Regard a file as read up to an offset."""
        self.inode, self.offset = os.fstat(file.fileno()).st_ino, offset
        self.head = read_at(file, 0, min(offset, HEAD_BYTES))
        self.last = read_at(file, max(0, offset - _LAST_BYTES), min(offset, _LAST_BYTES))

    def new_text(self, file: IO[bytes]) -> Iterator[bytes]:
        """Read on, and yield the text in pieces. Zeros are holes, or room for later lines."""
        status = os.fstat(file.fileno())
        at, size, self.inode = self.offset, status.st_size, status.st_ino
        while piece := read_at(file, at, min(PIECE_BYTES, size - at)):
            if written := piece.rstrip(b"\0"):
                added = bytes(min(at - self.offset, HEAD_BYTES)) + written
                self.head = (self.head + added[:HEAD_BYTES])[:HEAD_BYTES]
                self.last = (self.last + added[-_LAST_BYTES:])[-_LAST_BYTES:]
                self.offset = at + len(written)
                yield written.replace(b"\0", b"")
            at += len(piece)

    def close(self) -> None:
        """Close its file."""
        if self.file is not None:
            with suppress(OSError):  # Its disk may be gone.
                self.file.close()
        self.file = None


def may_be_copy(path: str, stream: Stream) -> bool:
    """Whether the name of a file allows that. Otherwise a program has only repeated itself."""
    name, original = os.path.basename(path), os.path.basename(stream.origin)
    if path == stream.origin or not is_similar(path, stream.origin):
        return False
    is_renumbered = len(name) == len(original) and stream.path is None
    return is_renumbered or len(name) > len(original) or name == original


def is_part_of(file: IO[bytes], size: int, stream: Stream) -> bool:
    """Whether a file is a copy of the beginning of a stream."""
    head = read_at(file, 0, HEAD_BYTES)
    if size <= HEAD_BYTES or head != stream.head or stream.path is None:
        return size <= HEAD_BYTES and stream.head.startswith(head)
    with suppress(OSError), open_regular(stream.path) as original:
        at = size - _LAST_BYTES
        return read_at(original, at, _LAST_BYTES) == read_at(file, at, _LAST_BYTES)
    return False


def open_regular(path: str) -> IO[bytes]:
    """Open a regular file, which may have just been replaced by a link or a pipe."""
    file = open(os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK), "rb", 0)  # noqa: SIM115
    if not stat.S_ISREG(os.fstat(file.fileno()).st_mode):
        file.close()
        raise FileNotFoundError(path)
    return file


def is_same_file(one: IO[bytes], other: IO[bytes]) -> bool:
    """Whether two open files are the same."""
    with suppress(OSError):  # A power failure has replaced all files of a faulty disk.
        return os.path.sameopenfile(one.fileno(), other.fileno())
    return False


def read_at(file: IO[bytes], at: int, count: int) -> bytes:
    """Read a part of a file."""
    return os.pread(file.fileno(), count, at) if count > 0 else b""


def stamp_of(status: os.stat_result) -> tuple[int, int, int]:
    """Return what changes whenever a file does."""
    return status.st_ino, status.st_size, status.st_mtime_ns


def signature_of(file: IO[bytes]) -> tuple[int, bytes, bytes]:
    """Return what identifies a compressed file under any name."""
    size = os.fstat(file.fileno()).st_size
    return (
        size,
        read_at(file, 0, _LAST_BYTES),
        read_at(file, max(0, size - _LAST_BYTES), _LAST_BYTES),
    )
