"""Writes a file of lines that is compressed once it is long; see `checkers/formats/packed.py`.

Every line first goes to a plain file, and is removed there only after its block has been written.
So the process may be killed, or the disk be full, between any two steps.
"""

import errno
import fcntl
import os
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

from labrys.checkers.formats.packed import BLOCK_BYTES, OPENING, block_of, packed_path, tail_path
from labrys.control.store.files.line_file import LineFile

_OVERLAP_BYTES: Final = 1 << 19
"""The tail is replaced when this much of it is in blocks too."""


class PackingFile:
    """A new file, which is locked until it is closed. Its methods raise OSError."""

    def __init__(self, path: Path) -> None:
        self._packed_path = packed_path(path)
        self._blocks: LineFile | None = None
        self._packed_bytes = 0
        self._tail_start = 0
        self._newest_bytes = 0
        self._plain = _locked(path)
        self.plain_path = path
        """The file that gets new lines: the original one, and later the tail."""
        self.size_bytes = 0
        """The size of the text."""

    def append(self, lines: list[bytes]) -> None:
        """Write the lines and empty the list, or else leave both as they were."""
        self._newest_bytes = self._plain.append(lines)
        self.size_bytes += self._newest_bytes

    def pack(self) -> None:
        """Compress a little more than was last appended, so a backlog causes no long pause."""
        if not (due := (self.size_bytes - self._packed_bytes) // BLOCK_BYTES):
            return
        for _ in range(min(due, 1 + 2 * self._newest_bytes // BLOCK_BYTES)):
            self._add_block()
        has_caught_up = self.size_bytes - self._packed_bytes < BLOCK_BYTES
        if has_caught_up and self._packed_bytes - self._tail_start >= _OVERLAP_BYTES:
            self._begin_tail()

    def take_over(self, other: "PackingFile") -> None:
        """Fill this empty file with the text of another one, without compressing it again."""
        left = other.size_bytes
        if other._tail_start:
            _copy(other._blocks_file(), len(OPENING), self._blocks_file())
            self.size_bytes = self._packed_bytes = other._packed_bytes
            self._begin_tail()
            left -= self.size_bytes
        _copy(other._plain, other._plain.size_bytes - left, self._plain)
        self.size_bytes = other.size_bytes

    def finish(self) -> None:
        """Compress the rest, and remove the plain file."""
        while self._packed_bytes < self.size_bytes:
            self._add_block()
        blocks = self._blocks_file()
        blocks.append([block_of(b"")])
        os.fsync(blocks.fd)
        self.plain_path.unlink()

    def close(self) -> None:
        """Close the files, and remove blocks that have not replaced the original file."""
        self._plain.close()
        if self._blocks is not None:
            self._blocks.close()
            if not self._tail_start and self.plain_path.exists():
                self._packed_path.unlink(missing_ok=True)

    def _blocks_file(self) -> LineFile:
        self._blocks = self._blocks or _locked(self._packed_path)
        if not self._blocks.size_bytes:
            self._blocks.append([OPENING])
        return self._blocks

    def _add_block(self) -> None:
        text = self._next_text()
        if not text:
            raise OSError(errno.EIO, "another program has truncated the file")
        self._blocks_file().append([block_of(text), OPENING])
        self._packed_bytes += len(text)

    def _next_text(self) -> bytes:
        left = self.size_bytes - self._packed_bytes
        return os.pread(self._plain.fd, min(left, BLOCK_BYTES), self._plain.size_bytes - left)

    def _begin_tail(self) -> None:
        path = tail_path(self._packed_path)
        fresh = path.with_name(f".{path.name}")
        tail = LineFile(fresh)
        try:
            tail.append([b"%d\n" % self._packed_bytes, self._next_text()])
            fresh.replace(path)
            if not self._tail_start:
                self.plain_path.unlink()
        except OSError:
            os.close(tail.fd)
            fresh.unlink(missing_ok=True)
            raise
        if not self._tail_start:
            with suppress(OSError):  # Only a program that still has the file open sees this.
                self._plain.append([f"labrys: continued in {self._packed_path.name}\n".encode()])
        os.close(self._plain.fd)
        self._plain, self.plain_path, self._tail_start = tail, path, self._packed_bytes


def packed(pieces: Iterable[bytes]) -> Iterable[bytes]:
    """Yield the content of a finished compressed file with this text."""
    for piece in pieces:
        for start in range(0, len(piece), BLOCK_BYTES):
            yield OPENING + block_of(piece[start : start + BLOCK_BYTES])
    yield OPENING + block_of(b"")


def remove(path: Path) -> None:
    """Remove a file of lines in all its forms. Raises OSError."""
    for each in (path, packed_path(path), tail_path(packed_path(path))):
        each.unlink(missing_ok=True)


def _copy(source: LineFile, start: int, target: LineFile) -> None:
    for position in range(start, source.size_bytes, BLOCK_BYTES):
        target.append([os.pread(source.fd, BLOCK_BYTES, position)])


def _locked(path: Path) -> LineFile:
    file = LineFile(path)
    fcntl.flock(file.fd, fcntl.LOCK_EX)
    return file
