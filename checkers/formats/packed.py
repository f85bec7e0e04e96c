"""Reads a file of lines that a long run compresses while it writes them.

`NAME.gz` is a series of gzip members, called blocks here. The header of each block has the version
of this format and its sizes, so a reader can skip it. An empty block ends the file.

Until then the newest lines are in `NAME.tail`, whose first line says at which byte of the text it
begins. Blocks and tail may overlap. An unfinished `NAME.gz` ends in the middle of a header, so that
no other program takes it for the whole text. As long as `NAME` exists, it has the whole text.
"""

import errno
import gzip
import io
import os
import struct
import sys
import zlib
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, Any, Final, Generic, TypeVar

_File = TypeVar("_File", bound=io.IOBase)

VERSION: Final = 1
BLOCK_BYTES: Final = 1 << 16
"""The most text in one block. Clients wait while it is compressed."""
_MAGIC: Final = b"\x1f\x8b\x08\x04\0\0\0\0\0\xff\x0d\0Lb\x09\0"
"""A gzip header up to the content of its extra field `Lb`."""
OPENING: Final = _MAGIC + bytes([VERSION])
"""The beginning of every block."""
_TWO_NUMBERS: Final = struct.Struct("<II")
_HEADER_BYTES: Final = len(OPENING) + _TWO_NUMBERS.size
_LEVEL: Final = 4
_OFFSET_BYTES_MAX: Final = 20


def block_of(text: bytes) -> bytes:
    """Return a block without its `OPENING`."""
    body = zlib.compress(text, _LEVEL, -zlib.MAX_WBITS)
    body += _TWO_NUMBERS.pack(zlib.crc32(text), len(text))
    return _TWO_NUMBERS.pack(_HEADER_BYTES + len(body), len(text)) + body


def packed_path(plain: Path) -> Path:
    """Return the path of the blocks."""
    return plain.with_name(f"{plain.name}.gz")


def tail_path(packed: Path) -> Path:
    """Return the path of the newest lines."""
    return packed.with_suffix(".tail")


def stored_path(path: Path) -> Path:
    """Return the path itself, or the compressed file that has replaced it."""
    if path.suffix != ".jsonl" or os.path.exists(path):
        return path
    return packed_path(path) if os.path.isfile(packed_path(path)) else path


def open_lines(path: Path) -> IO[bytes]:
    """Open the text of a file in either form. Opening and reading raise OSError."""
    if path.suffix == ".jsonl" and path.is_file() and not is_packed(path):
        with suppress(FileNotFoundError):  # It has just been replaced.
            return io.BufferedReader(_Text(path, is_packed=False))
    if (stored := stored_path(path)) != path and _is_gzip(stored):
        return io.BufferedReader(_Unzipped(stored))
    if is_packed(stored) or stored != path:
        return io.BufferedReader(_Text(stored, is_packed=True))
    return path.open("rb")


def read_text(path: Path) -> bytes:
    """Return the whole text of a file in either form. Raises OSError."""
    with open_lines(path) as file:
        return file.read()


def text_size(path: Path) -> int:
    """Return the size of that text in bytes, without unpacking it. Raises OSError."""
    with open_lines(path) as file:
        return file.seek(0, os.SEEK_END)


def is_packed(path: Path) -> bool:
    """Whether this very file has blocks, unlike one that `gzip` has written. Raises OSError."""
    if path.is_file():
        with suppress(FileNotFoundError), path.open("rb") as file:
            return file.read(len(_MAGIC)) == _MAGIC
    return False


def _is_gzip(path: Path) -> bool:
    """Whether `gzip` has written this file: its header has no extra field, unlike a block's."""
    with path.open("rb") as file:
        head = file.read(4)
    return len(head) == 4 and head[:3] == _MAGIC[:3] and not head[3] & _MAGIC[3]


class _Reader(io.RawIOBase, Generic[_File]):
    """Reads from another file, and closes it."""

    _file: _File

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def close(self) -> None:
        if hasattr(self, "_file"):
            self._file.close()
        super().close()


class _Unzipped(_Reader[gzip.GzipFile]):
    """The text of a run's file that the user has compressed."""

    def __init__(self, path: Path) -> None:
        self.name = str(path)
        self._file = gzip.GzipFile(path)

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        with self._as_os_error():
            return self._file.seek(offset, whence)

    def readinto(self, buffer: Any) -> int:
        with self._as_os_error():
            return self._file.readinto(buffer)

    @contextmanager
    def _as_os_error(self) -> Iterator[None]:
        try:
            yield
        except (EOFError, zlib.error, gzip.BadGzipFile) as error:
            what = f"{Path(self.name).name} is damaged or cut off: {error}"
            raise OSError(errno.EINVAL, what, self.name) from None


class _Text(_Reader[io.FileIO]):
    """The text of a file that may grow, and may be compressed while it is open."""

    def __init__(self, path: Path, *, is_packed: bool) -> None:
        self.name = str(path)
        self._path = path
        self._position = 0
        self._file = io.FileIO(path)
        self._blocks = _Blocks(path, self._file.fileno()) if is_packed else None

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        if whence != os.SEEK_SET:
            offset += self._position if whence == os.SEEK_CUR else self._size()
        self._position = offset
        return offset

    def readinto(self, buffer: Any) -> int:
        text = self._read(len(buffer))
        buffer[: len(text)] = text
        return len(text)

    def readall(self) -> bytes:
        size = self._size()
        return b"".join(iter(lambda: self._read(max(0, size - self._position)), b""))

    def _read(self, size: int) -> bytes:
        text = b"" if self._blocks else os.pread(self._file.fileno(), size, self._position)
        if blocks := self._blocks_by_now():
            text = blocks.read(self._position, size)
        self._position += len(text)
        return text

    def _size(self) -> int:
        size = os.fstat(self._file.fileno()).st_size
        return blocks.size() if (blocks := self._blocks_by_now()) else size

    def _blocks_by_now(self) -> "_Blocks | None":
        """Call this after a look at the plain file, which ends in a notice once it is replaced."""
        if self._blocks is None and (stored := stored_path(self._path)) != self._path:
            self._file.close()
            self._file = io.FileIO(stored)
            self._blocks = _Blocks(stored, self._file.fileno())
        return self._blocks


class _Blocks:
    """A cursor in the blocks of a file, with the tail behind them."""

    def __init__(self, path: Path, fd: int) -> None:
        self._path = path
        self._fd = fd
        self._text: bytes
        """The text of the current block, once it has been read."""
        self._rewind()

    def read(self, position: int, size: int) -> bytes:
        """Return up to `size` bytes of the text; none at its end."""
        if (tail := self._find(position)) is not None:
            return tail[position - self._text_end :][:size]
        self._text = self._text or self._unpacked()
        return self._text[position - self._text_start :][:size]

    def size(self) -> int:
        """Return the size of the text."""
        tail = self._find(sys.maxsize) or b""
        return self._text_end + len(tail)

    def _rewind(self) -> None:
        self._start = self._end = self._text_start = self._text_end = 0
        self._text = b""
        self._is_last = False

    def _find(self, position: int) -> bytes | None:
        """Move to the block with this position. If there is none, return the text after them."""
        if position < self._text_start:
            self._rewind()
        while position >= self._text_end:
            if self._is_last:
                return b""
            if self._advance():
                continue
            if (tail := self._tail()) is not None:
                return tail
            if not self._advance():  # The writer adds blocks before it replaces the tail.
                name = tail_path(self._path).name
                raise self._error(f"is cut off, or {name} beside it is missing or damaged")
        return None

    def _advance(self) -> bool:
        """Move to the next block, if it is complete."""
        header = os.pread(self._fd, _HEADER_BYTES, self._end)
        if len(header) < _HEADER_BYTES:
            return False
        if not header.startswith(_MAGIC):
            raise self._error(f"is damaged at byte {self._end}, or labrys did not write it")
        if (version := header[len(_MAGIC)]) != VERSION:
            raise self._error(f"has format {version}, and this labrys reads format {VERSION}")
        size, text_bytes = _TWO_NUMBERS.unpack_from(header, len(OPENING))
        if not _HEADER_BYTES < size < 2 * BLOCK_BYTES or text_bytes > BLOCK_BYTES:
            raise self._error(f"is damaged at byte {self._end}")
        if (rest := os.fstat(self._fd).st_size - self._end - size) < 0:
            return False
        self._start, self._end = self._end, self._end + size
        self._text_start, self._text_end = self._text_end, self._text_end + text_bytes
        self._text, self._is_last = b"", not text_bytes
        if self._is_last and (self._unpacked() or rest):
            raise self._error(f"is damaged: it continues after its end at byte {self._end}")
        return True

    def _unpacked(self) -> bytes:
        block = os.pread(self._fd, self._end - self._start, self._start)
        member = zlib.decompressobj(zlib.MAX_WBITS | 16)
        with suppress(zlib.error):
            text = member.decompress(block, BLOCK_BYTES + 1)
            is_whole = member.eof and not member.unused_data
            if is_whole and len(text) == self._text_end - self._text_start:
                return text
        raise self._error(f"is damaged at byte {self._start}")

    def _tail(self) -> bytes | None:
        """Return the text after this block; None if the tail does not continue it."""
        if (path := tail_path(self._path)).is_file():
            with suppress(FileNotFoundError, ValueError), path.open("rb") as file:
                overlap = self._text_end - int(file.readline(_OFFSET_BYTES_MAX))
                if 0 <= overlap <= os.fstat(file.fileno()).st_size - file.tell():
                    file.seek(overlap, os.SEEK_CUR)
                    return file.read()
        return None

    def _error(self, what: str) -> OSError:
        return OSError(errno.EINVAL, f"{self._path.name} {what}", str(self._path))
